package mesh

import (
	"net/netip"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
	"vipd/storage"
)

// Raft dials a member at its gossiped address, but never another host that merely has the member's name.
func TestAddressNow(t *testing.T) {
	member := &state.Node{Name: "b", DataDirID: "i-b", Address: "b:2"}
	for name, c := range map[string]struct {
		meta   MemberMeta
		member *state.Node
		want   string
	}{
		"the member": {
			MemberMeta{Address: "new:2", DataDirID: "i-b", Known: true}, member, "new:2",
		},
		"the member, newly admitted": {MemberMeta{Address: "new:2", DataDirID: "i-b"}, member, "new:2"},
		"another host with its name": {MemberMeta{Address: "new:2", DataDirID: "i-x", Known: true}, member, ""},
		"a member missing from a stale state": {
			MemberMeta{Address: "new:2", DataDirID: "i-b", Known: true}, nil, "new:2",
		},
		"a node that is not admitted yet": {MemberMeta{Address: "new:2", DataDirID: "i-x"}, nil, ""},
		"unreadable metadata":             {MemberMeta{}, member, ""},
	} {
		if got := addressNow(Peer{Name: "b", State: Alive, Meta: c.meta}, c.member); got != c.want {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

// The members' addresses are saved to disk. A node whose saved entry has another address knows that it has moved.
func TestPeersAreSaved(t *testing.T) {
	log := clustertest.Quiet()
	g, err := NewGossip(GossipOptions{
		Node: "a", Listen: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Clock: platform.HostClock(),
		Key: make([]byte, 32), Logger: log,
		Network: platform.HostNetwork(log),
	})
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, g.Close()) })
	view := clustertest.ClusterOf(t, "a", "b")
	dir, err := storage.Open(t.TempDir())
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, dir.Close()) })
	clustertest.Check(t, dir.SaveIdentity(storage.Identity{Node: "a", ClusterID: "c", Secret: []byte("s")}))
	p := NewPeers(PeersOptions{Self: *view.Nodes["a"], Log: log, Gossip: g, Dir: dir}, nil)
	p.Add([]storage.Peer{{Gossip: "token:1", Address: "token:2"}})
	clustertest.Diff(t, "peer addresses", "token:2", p.String())
	p.Remember(view)
	id, _, err := dir.Identity()
	clustertest.Check(t, err)
	clustertest.Diff(t, "saved peers", 2, len(id.Peers))
	clustertest.Diff(t, "peer addresses", view.Nodes["b"].Address, p.String())
	clustertest.Diff(t, "moved", false, p.SelfMoved())
	moved := NewPeers(PeersOptions{Self: state.Node{Name: "a", Gossip: "new:1", Address: "new:2"}}, id.Peers)
	clustertest.Diff(t, "moved", true, moved.SelfMoved())
}
