package probe

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

const (
	connectTimeout = time.Second
	// tcpFailureThreshold is how many attempts in a row must fail before a peer is reported. One attempt may fail
	// because the peer's daemon is restarting.
	tcpFailureThreshold = 2
	// tcpTicks is the usual number of ticks between two attempts.
	tcpTicks = 3
)

// TCPOptions configure a TCP probe.
type TCPOptions struct {
	Self    state.Identity
	Replica consensus.Replica
	// Dial connects to the cluster port of a peer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Returned lists the members that are running although the log does not say so yet.
	Returned func() []string
	// OnChange is called when the result of TCP.Unreachable has changed. It must not block.
	OnChange func()
}

// TCP finds the live peers that this node cannot connect to. Leases are renewed over UDP, so a firewall that drops only
// TCP would otherwise go unnoticed until a leader election fails.
type TCP struct {
	opts TCPOptions

	mu       sync.Mutex
	failures map[string]int // consecutive failed attempts, for each peer whose last attempt failed
	// Two round robins alternate: one over all peers, and one over the unreachable ones.
	lastTried   string
	lastRetried string
	retrying    bool // the last attempt came from the second round robin
}

// NewTCP returns a TCP probe that opens no connections until Run is called.
func NewTCP(opts TCPOptions) *TCP {
	return &TCP{opts: opts, failures: map[string]int{}}
}

// Unreachable returns the live peers that this node cannot connect to, sorted.
func (p *TCP) Unreachable() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var peers []string
	for _, peer := range slices.Sorted(maps.Keys(p.failures)) {
		if p.failures[peer] >= tcpFailureThreshold {
			peers = append(peers, peer)
		}
	}
	return peers
}

// Reset forgives all failures so far, and schedules the affected peers for an immediate retry.
func (p *TCP) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer := range p.failures {
		p.failures[peer] = 0
	}
}

// Run tries one peer every few seconds until ctx ends.
func (p *TCP) Run(ctx context.Context) error {
	for tick := 0; loop.Sleep(ctx, loop.UntilTick()); tick++ {
		view := p.opts.Replica.View()
		if tick%tcpTicks != 0 && !p.isUrgent(view) {
			continue
		}
		peer := p.next(view)
		if peer == nil {
			continue
		}
		err := p.connect(ctx, peer.Address)
		if ctx.Err() == nil {
			p.record(peer.Name, err)
		}
	}
	return nil
}

// connect opens a new connection and closes it. An existing one proves nothing, because a stateful firewall keeps
// passing it. The TLS handshake is skipped to save CPU time.
func (p *TCP) connect(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := p.opts.Dial(ctx, address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// isUrgent reports whether the probe should make an attempt on every tick.
func (p *TCP) isUrgent(view *state.State) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unconfirmed() != "" || p.isUnregistered(view)
}

// unconfirmed returns a peer that has failed too rarely to be reported, or "". The caller holds mu.
func (p *TCP) unconfirmed() string {
	for _, peer := range slices.Sorted(maps.Keys(p.failures)) {
		if p.failures[peer] < tcpFailureThreshold {
			return peer
		}
	}
	return ""
}

// isUnregistered reports whether the log does not name this process yet, possibly because it cannot reach the leader.
func (p *TCP) isUnregistered(view *state.State) bool {
	me := view.Nodes[p.opts.Self.Node]
	return me != nil && me.Incarnation != p.opts.Self.Incarnation
}

// next returns the peer to try, or nil if there is none. An unconfirmed failure comes first. Unreachable peers get
// every other attempt, so that a repair is noticed soon however many peers there are.
func (p *TCP) next(view *state.State) *state.Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	peers := p.peers(view)
	maps.DeleteFunc(p.failures, func(peer string, _ int) bool { return !slices.Contains(peers, peer) })
	if len(peers) == 0 {
		return nil
	}
	if peer := p.unconfirmed(); peer != "" {
		return view.Nodes[peer]
	}
	p.retrying = !p.retrying && len(p.failures) > 0
	if p.retrying {
		p.lastRetried = nameAfter(p.lastRetried, slices.Sorted(maps.Keys(p.failures)))
		return view.Nodes[p.lastRetried]
	}
	p.lastTried = nameAfter(p.lastTried, peers)
	return view.Nodes[p.lastTried]
}

// peers returns the nodes that this one may have to connect to, sorted. A voter may become the leader, which connects
// to everyone. Any other node connects only to the leader.
func (p *TCP) peers(view *state.State) []string {
	self := p.opts.Self.Node
	mayLead := view.Votes(self) && !p.isUnregistered(view)
	returned := p.opts.Returned()
	var peers []string
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if (isTarget(view, self, name) || slices.Contains(returned, name)) && (mayLead || view.Votes(name)) {
			peers = append(peers, name)
		}
	}
	return peers
}

// nameAfter returns the successor of last in a sorted list, wrapping around at the end.
func nameAfter(last string, names []string) string {
	i := slices.IndexFunc(names, func(name string) bool { return name > last })
	return names[max(i, 0)]
}

// record counts the result of an attempt.
func (p *TCP) record(peer string, err error) {
	before := p.Unreachable()
	if err == nil && slices.Contains(before, peer) {
		p.Reset() // the same repair may have helped the other peers
	}
	p.mu.Lock()
	if err == nil {
		delete(p.failures, peer)
	} else {
		p.failures[peer]++
	}
	p.mu.Unlock()
	if !slices.Equal(before, p.Unreachable()) {
		p.opts.OnChange()
	}
}
