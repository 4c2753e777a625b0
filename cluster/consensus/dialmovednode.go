package consensus

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/state"
)

// Stream connects to other nodes.
type Stream interface {
	net.Listener
	// Dial connects to a node at an address. It must return an error if another node answers there: Raft treats each
	// reply, votes included, as that of the requested node.
	Dial(ctx context.Context, node, address string) (net.Conn, error)
	// AddressOf returns the address that a node announces now; "" if that is unknown. is has the node's entry in the state; nil: it has
	// none. It must not block.
	AddressOf(node string, is *state.Node) string
}

// dialer finds a node that has left the address in Raft's configuration, which is the one with which it was added.
type dialer struct {
	Stream
	closing context.Context // ends all connections
	fsm     *fsm

	mu    sync.Mutex
	peers map[string]*peerProcess
}

func newDialer(closing context.Context, s Stream, fsm *fsm) *dialer {
	return &dialer{Stream: s, closing: closing, fsm: fsm, peers: map[string]*peerProcess{}}
}

// PeerStarted says which process a peer has now. run identifies it.
func (n *Node) PeerStarted(peer, run string) {
	n.transport.dialer.process(peer, run)
	n.transport.follower(raft.ServerID(peer)).forget() // it knows no leader yet
}

// peerProcess is the newest process of a peer, as far as is known.
type peerProcess struct {
	run   string
	ended context.Context
	end   context.CancelFunc
}

// process returns the newest process of a peer. If run names a process that is not known yet, the connections to the former
// process are closed: after a loss of power, nobody else closes them, and Raft would wait for answers.
func (d *dialer) process(peer, run string) *peerProcess {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peers[peer]
	if p == nil || run != "" && p.run != run {
		if p != nil {
			p.end()
		}
		p = &peerProcess{run: run}
		p.ended, p.end = context.WithCancel(d.closing)
		d.peers[peer] = p
	}
	return p
}

// dialTarget combines a node's name and configured address. Raft's transport passes the result to Dial, and uses it as the key
// of connections.
func dialTarget(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "@" + address
}

// Dial implements raft.StreamLayer for targets created by dialTarget.
func (d *dialer) Dial(target raft.ServerAddress, limit time.Duration) (net.Conn, error) {
	sign := strings.LastIndexByte(string(target), '@') // no address has one
	node, configured := string(target[:sign]), string(target[sign+1:])
	ctx, cancel := context.WithTimeout(d.process(node, "").ended, limit) // a new process answers the next attempt at once
	defer cancel()
	is := d.fsm.view.Load().Nodes[node]
	addresses := []string{d.AddressOf(node, is), configured}
	if is != nil {
		addresses = append(addresses, is.Address)
	}
	var at []string
	for _, address := range addresses {
		if address != "" && !slices.Contains(at, address) {
			at = append(at, address)
		}
	}
	return d.dialAny(ctx, node, at)
}

// dialAny connects to a node at one of several addresses, which it tries at the same time. When ctx ends, it closes
// connections that came too late.
func (d *dialer) dialAny(ctx context.Context, node string, at []string) (net.Conn, error) {
	process, connected, failed := d.process(node, ""), make(chan net.Conn), make(chan error, len(at))
	for _, address := range at {
		go func() {
			conn, err := d.Stream.Dial(ctx, node, address)
			if err != nil {
				failed <- err
				return
			}
			select {
			case connected <- conn:
			case <-ctx.Done():
				failed <- errors.Join(ctx.Err(), conn.Close())
			}
		}()
	}
	var err error
	for range at {
		select {
		case conn := <-connected:
			// Raft waits for calls under way when it stops.
			return slowConn{conn, context.AfterFunc(process.ended, func() { _ = conn.Close() })}, nil
		case e := <-failed:
			err = errors.Join(err, e)
		}
	}
	return nil, err
}
