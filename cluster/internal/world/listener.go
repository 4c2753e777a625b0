package world

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// backlog is the maximum number of connections that wait for Accept.
const backlog = 128

// listener is a listening TCP socket.
type listener struct {
	owner   *process
	at      netip.AddrPort
	changed *sync.Cond
	waiting []*stream
	closed  bool
}

// HasAddress implements platform.Network.
func (p *process) HasAddress(ip netip.Addr) (bool, error) {
	h := p.host
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	return h.world.network.hosts[ip] == h || slices.ContainsFunc(h.addresses, func(a hostAddress) bool { return a.Prefix.Addr() == ip }), nil
}

// DefaultAddress implements platform.Network.
func (p *process) DefaultAddress(func(netip.Addr) bool) (netip.Addr, error) { return p.host.ip, nil }

// LookUp implements platform.Network. This world has one name, that of the witness.
func (p *process) LookUp(context.Context, string) ([]netip.Addr, error) {
	p.host.world.mu.Lock()
	defer p.host.world.mu.Unlock()
	return []netip.Addr{p.host.world.network.witnessAddress}, nil
}

// WatchAddresses implements platform.Network. Addresses of hosts never change.
func (*process) WatchAddresses(ctx context.Context, _ func(netip.Addr, bool) bool, poll func() time.Duration) error {
	poll()
	<-ctx.Done()
	return ctx.Err()
}

// Listen implements platform.Network.
func (p *process) Listen(at netip.AddrPort) (net.Listener, error) {
	w := p.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case p.dead:
		return nil, errKilled
	case w.network.listeners[at] != nil:
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: syscall.EADDRINUSE}
	}
	l := &listener{owner: p, at: at, changed: sync.NewCond(&w.mu)}
	w.network.listeners[at] = l
	return l, nil
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	w := l.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	for !l.closed && (len(l.waiting) == 0 || l.owner.stopped) {
		l.changed.Wait()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	first := l.waiting[0]
	l.waiting = l.waiting[1:]
	return first, nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// Close implements net.Listener.
func (l *listener) Close() error {
	w := l.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	l.close()
	delete(w.network.listeners, l.at)
	return nil
}

func (l *listener) close() {
	l.closed = true
	for _, s := range l.waiting {
		s.close()
	}
	l.changed.Broadcast()
}

// Dial implements platform.Network.
func (p *process) Dial(ctx context.Context, from netip.Addr, to string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(to)
	if err != nil {
		return nil, err
	}
	backoff := time.Second
	for {
		conn, wait, err := p.dial(from, at)
		if conn != nil || err != nil {
			return conn, err
		}
		if wait == 0 { // The SYN was lost. Retransmit it with exponential backoff, like Linux.
			wait = backoff
			backoff *= 2
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: ctx.Err()}
		}
	}
}

// dial makes one attempt to connect. If it returns neither a connection nor an error, the caller must try again: after
// the returned duration, or after a retransmission timeout if that is 0.
func (p *process) dial(from netip.Addr, to netip.AddrPort) (net.Conn, time.Duration, error) {
	w := p.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.network
	to = n.translate(to)
	refused := &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: syscall.ECONNREFUSED}
	if p.dead {
		return nil, 0, errKilled
	}
	if p.stopped {
		return nil, time.Millisecond, nil
	}
	filtered := slices.ContainsFunc(w.hosts, func(h *Host) bool {
		return h.connectBlocked > 0 && h == n.hosts[to.Addr()] && h != p.host
	})
	if _, ok := n.roundTrip(from, to.Addr()); !ok || filtered {
		return nil, 0, nil
	}
	l := n.listeners[to]
	if l == nil || len(l.waiting) == backlog {
		return nil, 0, refused
	}
	here, there := n.pair(p, netip.AddrPortFrom(from, n.port()), l.owner, to)
	l.waiting = append(l.waiting, there)
	l.changed.Broadcast()
	return here, 0, nil
}
