package mesh

import (
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/hashicorp/memberlist"

	"vipd/cluster/loop"
)

// delegate receives memberlist's events. It keeps its own list of members, because memberlist forgets those that are
// gone, and because the nodes that it passes may be read only during the callback.
type delegate struct {
	options GossipOptions
	changed loop.Topic

	mu      sync.Mutex
	members map[string]Peer
}

var (
	_ memberlist.Delegate      = (*delegate)(nil)
	_ memberlist.EventDelegate = (*delegate)(nil)
)

// NodeMeta implements memberlist.Delegate.
func (d *delegate) NodeMeta(limit int) []byte {
	meta, err := json.Marshal(d.options.Meta)
	if err != nil || len(meta) > limit {
		return nil
	}
	return meta
}

// NotifyMsg implements memberlist.Delegate. Nodes do not use memberlist for messages.
func (d *delegate) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate. Only membership is gossiped.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate. Members exchange only membership.
func (d *delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements memberlist.EventDelegate.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.update(n, Alive) }

// NotifyLeave implements memberlist.EventDelegate. The member has failed or left.
func (d *delegate) NotifyLeave(n *memberlist.Node) { d.update(n, Gone) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.update(n, Alive) }

// update stores a copy of memberlist's information about a node.
func (d *delegate) update(n *memberlist.Node, s MemberState) {
	m := Peer{Name: n.Name, Addr: net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port))), State: s}
	if err := json.Unmarshal(n.Meta, &m.Meta); err != nil {
		m.Meta = MemberMeta{} // a newer version may encode it differently
	}
	d.mu.Lock()
	d.members[n.Name] = m
	d.mu.Unlock()
	d.changed.Notify()
}

func (d *delegate) all() []Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Values(d.members))
}

// hasOther reports whether another member is alive.
func (d *delegate) hasOther() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, m := range d.members {
		if name != d.options.Node && m.State == Alive {
			return true
		}
	}
	return false
}

func (d *delegate) find(name string) (Peer, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.members[name]
	return m, known && m.State == Alive
}
