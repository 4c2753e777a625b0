package membership

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"vipd/cluster/consensus"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/machine"
	"vipd/cluster/mesh"
	"vipd/cluster/state"
	"vipd/cluster/trust"
	"vipd/storage"
)

// A node that was killed before it wrote a member down finds it in its log.
func TestMembersInLogAreKnown(t *testing.T) {
	raft, _ := clustertest.RaftNode(t, "a", true, func(o *consensus.Options) { o.DataDirID = "other" })
	clustertest.Eventually(t, "a leads", raft.Leads)
	_, err := raft.Propose(t.Context(), clustertest.Founding("a"))
	clustertest.Check(t, err)
	_, err = raft.Propose(t.Context(), state.Command{At: clustertest.At, Join: &state.Join{Node: clustertest.NodeNamed("b")}})
	clustertest.Check(t, err)
	log := clustertest.Quiet()
	g, err := mesh.NewGossip(mesh.GossipOptions{Node: "a", Listen: netip.MustParseAddr("127.0.0.1"), Key: make([]byte, 32), Logger: log, Network: machine.HostNetwork(log)})
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, g.Close()) })
	m := &Verifier{Self: state.Identity{Node: "a"}, Log: log, Raft: raft, Peers: mesh.NewPeers(mesh.PeersOptions{Self: state.Node{Name: "a"}, Log: log, Gossip: g}, nil)}
	for range 2 {
		m.findMembersInLog()
		clustertest.Diff(t, "known", []storage.Peer{{Name: "b", Gossip: clustertest.NodeNamed("b").Gossip, Address: clustertest.NodeNamed("b").Address}}, m.Peers.List())
	}
	clustertest.Diff(t, "it may promise though another data directory has its name in the log", false, raft.MayPromise())
}

// A majority that this node was part of has members among those that answered, whichever it was.
func TestEnoughAnswered(t *testing.T) {
	for _, tt := range []struct{ voters, silent, enough string }{
		{"a", "", "yes"}, {"a", "x", "yes"}, {"ab", "", "yes"}, {"ab", "b", "no"}, {"abc", "", "yes"}, {"abc", "c", "no"},
		{"abcd", "d", "yes"}, {"abcd", "cd", "no"}, {"abcde", "e", "yes"}, {"abcde", "ex", "yes"}, {"abcde", "de", "no"},
	} {
		var silent []storage.Peer
		for _, name := range strings.Split(tt.silent, "") {
			silent = append(silent, storage.Peer{Name: name})
		}
		if got := enoughAnswered(strings.Split(tt.voters, ""), "a", silent); got != (tt.enough == "yes") {
			t.Errorf("%s of the voters %s are silent: %t", tt.silent, tt.voters, got)
		}
	}
}

// Who answers at its new address is not silent because nobody answers at its former one.
func TestMovedMemberAnswers(t *testing.T) {
	secret := trust.NewSecret()
	here := clustertest.Callee(t, secret, trust.HandleCall(func(context.Context, presenceCall) (presence, error) { return presence{Present: true}, nil }))
	m := &Verifier{Log: clustertest.Quiet(), Reports: parttest.Base(state.New()).Reports, Raft: clustertest.IdleRaft(t), Calls: clustertest.CallerOf(t, secret)}
	const nowhere = "127.0.0.1:1"
	_, silent := m.askAll(t.Context(), clustertest.Limit, []storage.Peer{{Name: "b", Address: nowhere}, {Name: "b", Address: here}, {Name: "c", Address: nowhere}})
	clustertest.Diff(t, "silent", []storage.Peer{{Name: "c", Address: nowhere}}, silent)
}
