package membership

import (
	"testing"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/storage"
)

// A daemon that is killed after saving the new identity completes the recovery at its next start, also repeatedly.
func TestInterruptedRecoveryResumes(t *testing.T) {
	dir, err := storage.Open(t.TempDir())
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, dir.Close()) })
	d := RecoveryDisk{Dir: dir, Address: "127.0.0.1:7957", Log: clustertest.Quiet()}
	// withStores calls do with Raft's stores open, and returns the end of the log afterwards.
	withStores := func(do func(consensus.Options)) (end consensus.LogPosition) {
		t.Helper()
		stores, err := dir.OpenRaft(consensus.Logger(clustertest.Quiet()))
		clustertest.Check(t, err)
		o := consensus.Options{
			Name: "a", Address: d.Address, Logger: d.Log, Logs: stores.Logs, Stable: stores.Stable,
			Snapshots: stores.Snapshots,
		}
		do(o)
		end, err = consensus.ReadLastPosition(o)
		clustertest.Check(t, err)
		clustertest.Check(t, stores.Close())
		return end
	}
	begun := storage.Identity{Node: "a", ClusterID: "test-g2-00", Secret: []byte("secret"), Recovers: "a"}
	if err := d.Resume(begun); err == nil {
		t.Error("Resume succeeded with an empty log")
	}
	withStores(func(o consensus.Options) { clustertest.Check(t, consensus.Bootstrap(o, clustertest.InitCommand("a"))) })
	for i := range uint64(2) {
		clustertest.Check(t, dir.SaveIdentity(begun))
		clustertest.Check(t, d.Resume(begun))
		id, _, err := dir.Identity()
		clustertest.Check(t, err)
		clustertest.Diff(t, "pending recovery", "", id.Recovers)
		clustertest.Diff(t, "cluster", "test-g2-00", id.ClusterID)
		got := withStores(func(consensus.Options) {})
		clustertest.Diff(t, "end of the log", consensus.LogPosition{Term: 2 + i, Index: 4 + 2*i, CurrentTerm: 2 + i}, got)
	}
	s := clustertest.Grow(t, state.New(), clustertest.InitCommand("a"), state.Command{
		Join: &state.Join{Node: clustertest.NodeNamed("b")},
	})
	recovery := state.Command{Recover: &state.Recover{Cluster: "test-g2-00", Node: "a"}}
	again := clustertest.Grow(t, s, recovery, recovery)
	clustertest.Diff(t, "b is leaving", true, again.Nodes["b"].Leaving)
	clustertest.Diff(t, "a is leaving", false, again.Nodes["a"].Leaving)
}
