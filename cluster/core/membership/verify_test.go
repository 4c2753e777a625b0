package membership

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
	"vipd/e2e/poll"
	"vipd/storage"
)

// A node that was killed before it saved a new member finds that member in its log.
func TestMembersInLogAreKnown(t *testing.T) {
	raft, _ := clustertest.RaftNode(t, "a", true, func(o *consensus.Options) { o.DataDirID = "other" })
	poll.Until(t, "a leads", raft.Leads)
	_, err := raft.Propose(t.Context(), clustertest.InitCommand("a"))
	clustertest.Check(t, err)
	_, err = raft.Propose(t.Context(), state.Command{
		At: clustertest.At, Join: &state.Join{Node: clustertest.NodeNamed("b")},
	})
	clustertest.Check(t, err)
	log := clustertest.Quiet()
	g, err := mesh.NewGossip(mesh.GossipOptions{
		Node: "a", Listen: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Clock: platform.HostClock(),
		Key: make([]byte, 32), Logger: log,
		Network: platform.HostNetwork(log),
	})
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, g.Close()) })
	m := &Verifier{
		Self: state.Identity{Node: "a"}, Log: log, Raft: raft,
		Peers: mesh.NewPeers(mesh.PeersOptions{Self: state.Node{Name: "a"}, Log: log, Gossip: g}, nil),
	}
	for range 2 {
		m.findMembersInLog()
		clustertest.Diff(t, "known",
			[]storage.Peer{{
				Name: "b", Gossip: clustertest.NodeNamed("b").Gossip, Address: clustertest.NodeNamed("b").Address,
			}}, m.Peers.List())
	}
	clustertest.Diff(t, "MayPromise, with another data directory in the log", false, raft.MayPromise())
}

func TestEnoughResponded(t *testing.T) {
	// Each letter is a node, and this node is a.
	for _, tt := range []struct {
		voters, pending string
		want            bool
	}{
		{"a", "", true},
		{"a", "x", true},
		{"ab", "", true},
		{"ab", "b", false},
		{"abc", "", true},
		{"abc", "c", false},
		{"abcd", "d", true},
		{"abcd", "cd", false},
		{"abcde", "e", true},
		{"abcde", "ex", true},
		{"abcde", "de", false},
	} {
		var pending []storage.Peer
		for name := range strings.SplitSeq(tt.pending, "") {
			pending = append(pending, storage.Peer{Name: name})
		}
		if got := enoughResponded(strings.Split(tt.voters, ""), "a", pending); got != tt.want {
			t.Errorf("voters %q, pending %q: got %t, want %t", tt.voters, tt.pending, got, tt.want)
		}
	}
}

// A member that responds at its new address is not pending, although its old address is dead.
func TestMovedMemberResponds(t *testing.T) {
	secret := trust.NewSecret()
	here := clustertest.Callee(t, secret,
		trust.HandleCall(func(context.Context, Query) (QueryResponse, error) {
			return QueryResponse{Present: true}, nil
		}))
	m := &Verifier{
		Log: clustertest.Quiet(), Raft: clustertest.IdleRaft(t),
		Calls: clustertest.CallerOf(t, secret),
	}
	const nowhere = "127.0.0.1:1"
	_, pending := m.query(t.Context(), clustertest.Limit, []storage.Peer{
		{Name: "b", Address: nowhere}, {Name: "b", Address: here}, {Name: "c", Address: nowhere},
	})
	clustertest.Diff(t, "pending", []storage.Peer{{Name: "c", Address: nowhere}}, pending)
}
