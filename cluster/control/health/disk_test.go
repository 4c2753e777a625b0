package health

import (
	"testing"

	"vipd/cluster/core/consensus"
	"vipd/cluster/internal/clustertest"
)

// Before returns what earlier processes reported, however far the current process's log has grown.
func TestLogEndHistory(t *testing.T) {
	sent := func(dataDirID, incarnation string, index uint64) Disk {
		return Disk{
			DataDirID: dataDirID, Incarnation: incarnation,
			End: consensus.LogPosition{Term: 3, Index: index, CurrentTerm: 4},
		}
	}
	var m LogEndHistory
	clustertest.Diff(t, "before any report", Disk{}, m.Before("first"))
	m = m.add(sent("i", "first", 20)).add(sent("i", "first", 10)) // The reports arrive out of order.
	clustertest.Diff(t, "for the next process", sent("i", "", 20), m.Before("second"))
	m = m.add(sent("i", "second", 5))
	clustertest.Diff(t, "for the next process, after it has reported", sent("i", "", 20), m.Before("second"))
	clustertest.Diff(t, "for the third process", sent("i", "", 20), m.Before("third"))
	m = m.add(sent("another disk", "fourth", 1))
	clustertest.Diff(t, "for another data directory", Disk{DataDirID: "another disk"}, m.Before("fourth"))
}
