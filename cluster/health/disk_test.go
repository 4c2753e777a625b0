package health

import (
	"testing"

	"vipd/cluster/consensus"
	"vipd/cluster/internal/clustertest"
)

// Before returns what earlier processes reported, however far the current process's log has grown.
func TestLogEndHistory(t *testing.T) {
	sent := func(instance, run string, index uint64) Disk {
		return Disk{
			DataDirID: instance, Incarnation: run, End: consensus.LogPosition{Term: 3, Index: index, CurrentTerm: 4},
		}
	}
	var m LogEndHistory
	clustertest.Diff(t, "a node of which nothing was heard", Disk{}, m.Before("first"))
	m = m.add(sent("i", "first", 20)).add(sent("i", "first", 10)) // the older came later
	clustertest.Diff(t, "to the next run", sent("i", "", 20), m.Before("second"))
	m = m.add(sent("i", "second", 5))
	clustertest.Diff(t, "to the next run, after it was heard", sent("i", "", 20), m.Before("second"))
	clustertest.Diff(t, "to the one after that", sent("i", "", 20), m.Before("third"))
	m = m.add(sent("another disk", "fourth", 1))
	clustertest.Diff(t, "of another disk", Disk{DataDirID: "another disk"}, m.Before("fourth"))
}
