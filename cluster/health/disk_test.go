package health

import (
	"testing"

	"vipd/cluster/consensus"
	"vipd/cluster/internal/clustertest"
)

// What a disk once had is what earlier processes reported, however far the log has grown in the present one.
func TestDiskIsRemembered(t *testing.T) {
	said := func(instance, run string, index uint64) Disk {
		return Disk{DataDirID: instance, Incarnation: run, End: consensus.LogPosition{Term: 3, Index: index, CurrentTerm: 4}}
	}
	var m LogEndHistory
	clustertest.Diff(t, "a node of which nothing was heard", Disk{}, m.Before("first"))
	m = m.add(said("i", "first", 20)).add(said("i", "first", 10)) // the older came later
	clustertest.Diff(t, "to the next run", said("i", "", 20), m.Before("second"))
	m = m.add(said("i", "second", 5))
	clustertest.Diff(t, "to the next run, after it was heard", said("i", "", 20), m.Before("second"))
	clustertest.Diff(t, "to the one after that", said("i", "", 20), m.Before("third"))
	m = m.add(said("another disk", "fourth", 1))
	clustertest.Diff(t, "of another disk", Disk{DataDirID: "another disk"}, m.Before("fourth"))
}
