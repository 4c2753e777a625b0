package mesh

import (
	"net/netip"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/machine"
	"vipd/cluster/state"
	"vipd/storage"
)

// Raft looks for a member where gossip says it is, and for nobody who only has its name.
func TestAddressNow(t *testing.T) {
	is := &state.Node{Name: "b", DataDirID: "i-b", Address: "b:2"}
	for name, c := range map[string]struct {
		meta MemberMeta
		is   *state.Node
		want string
	}{
		"the member":                           {MemberMeta{Address: "new:2", DataDirID: "i-b", Known: true}, is, "new:2"},
		"the member, since it was let in":      {MemberMeta{Address: "new:2", DataDirID: "i-b"}, is, "new:2"},
		"another host by its name":             {MemberMeta{Address: "new:2", DataDirID: "i-x", Known: true}, is, ""},
		"one unknown to a state that lags":     {MemberMeta{Address: "new:2", DataDirID: "i-b", Known: true}, nil, "new:2"},
		"one that has yet to be let in":        {MemberMeta{Address: "new:2", DataDirID: "i-x"}, nil, ""},
		"one that says nothing one could read": {MemberMeta{}, is, ""},
	} {
		if got := addressNow(Peer{Name: "b", State: Alive, Meta: c.meta}, c.is); got != c.want {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

// What the state says is written down, and a node whose own entry has another address knows that it has moved.
func TestMembersAreWrittenDown(t *testing.T) {
	log := clustertest.Quiet()
	g, err := NewGossip(GossipOptions{Node: "a", Listen: netip.MustParseAddr("127.0.0.1"), Key: make([]byte, 32), Logger: log, Network: machine.HostNetwork(log)})
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, g.Close()) })
	view := clustertest.ClusterOf(t, "a", "b")
	dir, err := storage.Open(t.TempDir())
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, dir.Close()) })
	clustertest.Check(t, dir.SaveIdentity(storage.Identity{Node: "a", ClusterID: "c", Secret: []byte("s")}))
	p := NewPeers(PeersOptions{Self: *view.Nodes["a"], Log: log, Gossip: g, Dir: dir}, nil)
	p.Add([]storage.Peer{{Gossip: "token:1", Address: "token:2"}})
	clustertest.Diff(t, "to look for", "token:2", p.String())
	p.Remember(view)
	id, _, err := dir.Identity()
	clustertest.Check(t, err)
	clustertest.Diff(t, "members that are written down", 2, len(id.Peers))
	clustertest.Diff(t, "to look for", view.Nodes["b"].Address, p.String())
	clustertest.Diff(t, "moved", false, p.SelfMoved())
	moved := NewPeers(PeersOptions{Self: state.Node{Name: "a", Gossip: "new:1", Address: "new:2"}}, id.Peers)
	clustertest.Diff(t, "moved", true, moved.SelfMoved())
}
