package storage

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// memberDir creates the data directory of a node that has joined a cluster and taken part in Raft.
func memberDir(t *testing.T) string {
	t.Helper()
	path := t.TempDir()
	d := open(t, path)
	r := openStores(t, d)
	check(t, d.SaveIdentity(exampleIdentity()))
	check(t, r.Voter.SetMaxLease(time.Second))
	check(t, r.Stable.SetUint64([]byte("CurrentTerm"), 3))
	check(t, r.Close())
	check(t, d.Close())
	return path
}

func requireForgotten(t *testing.T, d *Dir, old string) {
	t.Helper()
	if _, ok, err := d.Identity(); ok || err != nil {
		t.Errorf("identity: %v, %v", ok, err)
	}
	r := openStores(t, d)
	if r.HasState() {
		t.Error("Raft has state")
	}
	diff(t, "MaxLease", time.Duration(0), r.Voter.MaxLease())
	if d.DataDirID() == old {
		t.Error("DataDirID has not changed")
	}
}

func TestForgetCluster(t *testing.T) {
	d := open(t, memberDir(t))
	old := d.DataDirID()
	check(t, d.ForgetCluster())
	requireForgotten(t, d, old)
}

// A crash may interrupt ForgetCluster after it has removed any subset of the files.
func TestInterruptedForgetCluster(t *testing.T) {
	victims := []string{"identity", "raft", "voter", "instance"}
	for removed := range 1 << len(victims) {
		path := memberDir(t)
		d := open(t, path)
		old := d.DataDirID()
		check(t, d.Close())
		check(t, os.WriteFile(filepath.Join(path, "forgetting"), nil, 0o600))
		for i, name := range victims {
			if removed&(1<<i) != 0 {
				check(t, os.RemoveAll(filepath.Join(path, name)))
			}
		}
		d = open(t, path)
		requireForgotten(t, d, old)
	}
}

// Leaving a cluster needs no free space.
func TestForgetClusterOnFullDisk(t *testing.T) {
	disk := smallDisk(t, "2m")
	d := open(t, disk)
	old := d.DataDirID()
	check(t, d.SaveIdentity(exampleIdentity()))
	undo := fill(t, disk)
	check(t, d.ForgetCluster())
	undo()
	requireForgotten(t, d, old)
}
