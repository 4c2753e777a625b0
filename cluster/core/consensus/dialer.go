package consensus

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// peerWriteTimeout is added to the deadline of every call, because the peer writes to its disk before it responds.
const peerWriteTimeout = 10 * time.Second

// Stream accepts and opens Raft's connections.
type Stream interface {
	net.Listener
	// Dial connects to a node at an address. It must fail if a different node listens there, because Raft attributes
	// every response, including votes, to the node that it dialed.
	Dial(ctx context.Context, node, address string) (net.Conn, error)
	// AddressOf returns the address that a node currently advertises, or "" if unknown. entry is the node's entry in
	// the state, or nil. AddressOf must not block.
	AddressOf(node string, entry *state.Node) string
}

// dialer implements raft.StreamLayer. Raft's configuration keeps the address with which a node was added, so the dialer
// also tries the addresses to which the node may have moved.
type dialer struct {
	Stream
	ctx context.Context // closes all connections when it ends
	fsm *fsm

	mu    sync.Mutex
	peers map[string]*peerProcess
}

// peerProcess is the newest known incarnation of a peer.
type peerProcess struct {
	incarnation string
	ctx         context.Context // ends when a newer incarnation is seen
	cancel      context.CancelFunc
}

func newDialer(ctx context.Context, s Stream, fsm *fsm) *dialer {
	return &dialer{Stream: s, ctx: ctx, fsm: fsm, peers: map[string]*peerProcess{}}
}

// process returns the newest known process of a peer. A new, non-empty incarnation closes the connections to the
// previous one: a host that lost power never closed them, and Raft would keep waiting for responses.
func (d *dialer) process(peer, incarnation string) *peerProcess {
	d.mu.Lock()
	defer d.mu.Unlock()
	if known := d.peers[peer]; known != nil {
		if incarnation == "" || incarnation == known.incarnation {
			return known
		}
		known.cancel()
	}
	ctx, cancel := context.WithCancel(d.ctx)
	d.peers[peer] = &peerProcess{incarnation: incarnation, ctx: ctx, cancel: cancel}
	return d.peers[peer]
}

// dialTarget combines a node's name and configured address. Raft's transport passes the result to Dial and pools
// connections by it.
func dialTarget(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "@" + address
}

// Dial implements raft.StreamLayer for a target made by dialTarget. If the peer restarts meanwhile, Dial fails at once,
// so that Raft's next attempt reaches the new process.
func (d *dialer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	separator := strings.LastIndexByte(string(target), '@')
	node := string(target[:separator])
	configured := string(target[separator+1:])

	process := d.process(node, "")
	ctx, cancel := context.WithTimeout(process.ctx, timeout)
	defer cancel()
	conn, err := loop.FirstConn(ctx, d.addressesOf(node, configured), 0, func(ctx context.Context, address string) (net.Conn, error) {
		return d.Stream.Dial(ctx, node, address)
	})
	if err != nil {
		return nil, err
	}
	// Raft's shutdown waits for calls in progress, so the connection must end with the dialer too.
	stop := context.AfterFunc(process.ctx, func() { _ = conn.Close() })
	return peerConn{Conn: conn, stopWatching: stop}, nil
}

// addressesOf returns the distinct addresses at which a node may be listening.
func (d *dialer) addressesOf(node, configured string) []string {
	entry := d.fsm.view.Load().Nodes[node]
	addresses := []string{d.AddressOf(node, entry), configured}
	if entry != nil {
		addresses = append(addresses, entry.Address)
	}
	slices.Sort(addresses)
	return slices.DeleteFunc(slices.Compact(addresses), func(address string) bool { return address == "" })
}

// peerConn is an outgoing connection whose deadlines allow for the peer's disk.
type peerConn struct {
	net.Conn
	stopWatching func() bool // cancels the automatic close
}

// Close implements net.Conn.
func (c peerConn) Close() error {
	c.stopWatching()
	return c.Conn.Close()
}

// SetDeadline implements net.Conn.
func (c peerConn) SetDeadline(t time.Time) error { return c.Conn.SetDeadline(t.Add(peerWriteTimeout)) }
