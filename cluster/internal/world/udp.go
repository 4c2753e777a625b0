package world

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"vipd/cluster/platform"
)

// receiveBuffer is the maximum number of packets that wait for a process.
const receiveBuffer = 4096

// maxUnfragmented is the longest datagram that fits into an Ethernet frame.
const maxUnfragmented = 1472

// packets is a UDP socket.
type packets struct {
	owner   *process
	at      netip.AddrPort
	changed *sync.Cond
	waiting []packet
	closed  bool
	tags    []platform.Tag // nil accepts all packets
}

type packet struct {
	data []byte
	from netip.AddrPort
}

// ListenPackets implements platform.Network.
func (p *process) ListenPackets(at netip.AddrPort) (platform.Packets, error) {
	socket, err := p.listenPackets(at)
	if err != nil {
		return nil, err
	}
	return socket, nil
}

func (p *process) listenPackets(at netip.AddrPort) (*packets, error) {
	w := p.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case p.dead:
		return nil, errKilled
	case w.network.packets[at] != nil:
		return nil, syscall.EADDRINUSE
	}
	s := &packets{owner: p, at: at, changed: sync.NewCond(&w.mu)}
	w.network.packets[at] = s
	return s, nil
}

func (s *packets) Port() int { return int(s.at.Port()) }

// Wait implements platform.Packets.
func (s *packets) Wait(readable func()) {
	for s.awaitPacket() {
		readable()
	}
}

// awaitPacket blocks until a packet is waiting and the process is running. It returns false once the socket is closed.
func (s *packets) awaitPacket() bool {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	for !s.closed && (len(s.waiting) == 0 || s.owner.stopped) {
		s.changed.Wait()
	}
	return !s.closed
}

// Receive implements platform.Packets.
func (s *packets) Receive(buffer []byte) (int, netip.AddrPort, error) {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case s.closed:
		return 0, netip.AddrPort{}, net.ErrClosed
	case len(s.waiting) == 0:
		return 0, netip.AddrPort{}, syscall.EAGAIN
	}
	first := s.waiting[0]
	s.waiting = s.waiting[1:]
	return copy(buffer, first.data), first.from, nil
}

// AcceptOnly implements platform.Packets.
func (s *packets) AcceptOnly(tags []platform.Tag) error {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	s.tags = tags
	return nil
}

// accepts reports whether a packet passes the socket's filter. The caller holds the world's mu.
func (s *packets) accepts(p packet) bool {
	return s.tags == nil || slices.ContainsFunc(s.tags, func(tag platform.Tag) bool { return bytes.HasPrefix(p.data, tag[:]) })
}

// Send implements platform.Packets.
func (s *packets) Send(data []byte, to netip.AddrPort) error {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	sent := packet{bytes.Clone(data), s.at}
	s.owner.act(func() { w.network.send(sent, w.network.translate(to)) })
	return nil
}

func (n *network) send(p packet, to netip.AddrPort) {
	copies := 1
	if n.rand.Float64() < n.quality.Duplication {
		copies = 2
	}
	for range copies {
		if delay, ok := n.delay(p.from.Addr(), to.Addr()); ok {
			time.AfterFunc(delay, func() { n.arrive(p, to) })
		}
	}
}

func (n *network) arrive(p packet, to netip.AddrPort) {
	n.world.mu.Lock()
	defer n.world.mu.Unlock()
	s := n.packets[to]
	if s == nil || !s.accepts(p) || len(s.waiting) >= receiveBuffer || s.owner.host.udpBlocked > 0 {
		return
	}
	isRemote := p.from.Addr() != to.Addr()
	if len(p.data) > maxUnfragmented && isRemote && s.owner.host.fragmentsBlocked > 0 {
		return
	}
	s.waiting = append(s.waiting, p)
	s.changed.Broadcast()
}

// Close implements platform.Packets.
func (s *packets) Close() error {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.close()
	delete(w.network.packets, s.at)
	return nil
}

func (s *packets) close() {
	s.closed = true
	s.changed.Broadcast()
}
