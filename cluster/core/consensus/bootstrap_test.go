package consensus

import (
	"testing"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/poll"
)

// offlineOptions returns the options for a stopped node with the given stores.
func offlineOptions(t *testing.T, from *raft.InmemStore, snapshots raft.SnapshotStore, name string) Options {
	t.Helper()
	return Options{
		Name: name, Address: "127.0.0.1:1", Logs: from, Stable: from, Snapshots: snapshots,
		Logger: quiet(), Disk: healthyDisk{}, Fatal: loop.NewFatal(),
	}
}

// One of three nodes continues alone with its whole log, committed or not.
func TestRecover(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		store := raft.NewInmemStore()
		snapshots := raft.NewInmemSnapshotStore()
		three := raft.Configuration{Servers: []raft.Server{
			{ID: "a", Address: "127.0.0.1:1"}, {ID: "b", Address: "127.0.0.1:2"}, {ID: "c", Address: "127.0.0.1:3"},
		}}
		check(t, store.SetUint64(keyTerm, 7))
		logs := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(three)}}
		for i, cmd := range []state.Command{initCommand("a"), joinCommand("b"), startedCommand("b")} {
			logs = append(logs, &raft.Log{Index: uint64(i + 2), Term: 3, Type: raft.LogCommand, Data: encode(t, cmd)})
		}
		check(t, store.StoreLogs(logs))
		o := offlineOptions(t, store, snapshots, "a")
		end, err := ReadLastPosition(o)
		check(t, err)
		diff(t, "end", LogPosition{Term: 3, Index: 4, CurrentTerm: 7}, end)
		check(t, Bootstrap(o, state.Command{Recover: &state.Recover{Cluster: "test-g2-00", Node: "a"}}))
		end, err = ReadLastPosition(o)
		check(t, err)
		diff(t, "end", LogPosition{Term: 8, Index: 6, CurrentTerm: 8}, end)

		_, transport := raft.NewInmemTransport("127.0.0.1:1")
		f := newFSM(o.Fatal)
		n := &Node{options: o}
		r, err := raft.NewRaft(n.config(), f, store, store, snapshots, transport)
		check(t, err)
		t.Cleanup(func() { check(t, r.Shutdown().Error()) })
		poll.Until(t, "a leads and has applied its log", func() bool {
			return r.State() == raft.Leader && f.view.Load().Index == 6
		})
		view := f.view.Load()
		diff(t, "voters", state.Voters{Index: 5, Names: []string{"a"}}, view.Voters)
		diff(t, "cluster", "test-g2-00", view.Cluster)
		diff(t, "b is leaving", true, view.Nodes["b"].Leaving)
		diff(t, "b is live", true, view.Nodes["b"].Live())
	})
}

func TestReplayIncludesUncommittedEntries(t *testing.T) {
	store := raft.NewInmemStore()
	o := offlineOptions(t, store, raft.NewInmemSnapshotStore(), "a")
	two := raft.Configuration{
		Servers: []raft.Server{{ID: "a", Address: "127.0.0.1:1"}, {ID: "b", Address: "127.0.0.1:2"}},
	}
	check(t, store.StoreLogs([]*raft.Log{
		{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(two)},
		{Index: 2, Term: 1, Type: raft.LogCommand, Data: encode(t, initCommand("a"))},
		{Index: 3, Term: 1, Type: raft.LogNoop},
		{Index: 4, Term: 1, Type: raft.LogCommand, Data: encode(t, joinCommand("b"))},
	}))
	atEnd, _, err := ReplayStores(o)
	check(t, err)
	diff(t, "voters", state.Voters{Index: 1, Names: []string{"a", "b"}}, atEnd.Voters)
	diff(t, "members", 2, len(atEnd.Nodes))
	diff(t, "index", 4, atEnd.Index)

	check(t, store.DeleteRange(1, 2))
	again, _, err := replay(atEnd, store, 4, false)
	check(t, err)
	diff(t, "state of a compacted log", atEnd, again)
}

// The log of a new cluster contains its first commands before Raft starts, so the state is never empty.
func TestBootstrapWithCommands(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		store := raft.NewInmemStore()
		o := offlineOptions(t, store, raft.NewInmemSnapshotStore(), "a")
		check(t, Bootstrap(o, initCommand("a"), joinCommand("b")))
		_, transport := raft.NewInmemTransport("127.0.0.1:1")
		f := newFSM(o.Fatal)
		n := &Node{options: o}
		r, err := raft.NewRaft(n.config(), f, store, store, o.Snapshots, transport)
		check(t, err)
		t.Cleanup(func() { check(t, r.Shutdown().Error()) })
		poll.Until(t, "a leads and has applied its log", func() bool {
			return r.State() == raft.Leader && f.view.Load().Index == 3
		})
		view := f.view.Load()
		diff(t, "voters", state.Voters{Index: 1, Names: []string{"a"}}, view.Voters)
		diff(t, "cluster", "test", view.Cluster)
		diff(t, "b is a member", true, view.Nodes["b"] != nil)
	})
}
