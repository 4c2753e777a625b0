package platform

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"vipd/vip"
)

// Network connects this node to the others.
type Network interface {
	// HasAddress reports whether this host has an address and can use it.
	HasAddress(netip.Addr) (bool, error)
	// DefaultAddress returns the source address of the default route, or the zero Addr if there is none. It skips
	// addresses for which isVirtual returns true.
	DefaultAddress(isVirtual func(netip.Addr) bool) (netip.Addr, error)
	// WatchAddresses calls check at once, again after the delay that check returns, and whenever an address for which
	// relevant returns true is added or removed. It returns ctx's error, or another error if watching fails.
	WatchAddresses(ctx context.Context, relevant func(ip netip.Addr, added bool) bool, check func() time.Duration) error
	// LookUp resolves a host name or a literal address to at least one address, IPv4 first.
	LookUp(ctx context.Context, name string) ([]netip.Addr, error)
	// Listen accepts TCP connections on an address that the host need not have yet.
	Listen(at netip.AddrPort) (net.Listener, error)
	// Dial connects to host:port. If from is zero, the kernel chooses the source address. See also SendTimeout.
	Dial(ctx context.Context, from netip.Addr, to string) (net.Conn, error)
	// ListenPackets binds a UDP socket to an address that the host need not have yet.
	ListenPackets(at netip.AddrPort) (Packets, error)
	// ListenFrames opens a socket for unicast Ethernet frames between members on an interface. It needs no address and no port, and
	// IP firewalls do not see its frames.
	ListenFrames(iface string) (Frames, error)
	// RouteTo returns the route to an address, and which of this node's own addresses lies on it. It returns the zero Way if there
	// is none.
	RouteTo(remote netip.Addr, own []netip.Addr) vip.Way
}

// Packets is a bound UDP socket.
type Packets interface {
	Socket[netip.AddrPort]
	Port() int
}

// Frames is a socket whose addresses are MAC addresses.
type Frames = Socket[[6]byte]

// Socket sends and receives packets. It never blocks, except in Wait, and is safe for concurrent use.
type Socket[Address comparable] interface {
	// Wait calls drain at once and whenever packets arrive, until the socket is closed. drain must receive all queued
	// packets.
	Wait(drain func())
	// Receive returns a queued packet. It fails with EAGAIN if there is none, and with net.ErrClosed after Close. Any
	// other error is about the interface, or about a packet that was sent earlier.
	Receive(buffer []byte) (n int, from Address, err error)
	// Send sends a packet. It fails if the send buffer is full.
	Send(packet []byte, to Address) error
	// AcceptOnly makes the kernel drop all packets that do not begin with one of the tags, before it queues them.
	AcceptOnly(tags []Tag) error
	Close() error
}

// Tag is the first bytes of a packet.
type Tag [8]byte

// SendTimeout is how long data on a dialed connection may stay unacknowledged before the connection fails
// (TCP_USER_TIMEOUT). TCP would otherwise back off exponentially, and a peer that returns would get nothing for
// seconds.
const SendTimeout = 2 * time.Second

// HostNetwork returns the real network of this host.
func HostNetwork(log *slog.Logger) Network { return hostNetwork{log} }

type hostNetwork struct{ log *slog.Logger }

func (hostNetwork) HasAddress(ip netip.Addr) (bool, error) { return vip.HasAddress(ip) }

func (hostNetwork) DefaultAddress(isVirtual func(netip.Addr) bool) (netip.Addr, error) {
	return vip.DefaultAddress(isVirtual)
}

func (hostNetwork) WatchAddresses(
	ctx context.Context, relevant func(ip netip.Addr, added bool) bool, check func() time.Duration,
) error {
	return vip.WatchAddresses(ctx, relevant, check)
}

func (hostNetwork) LookUp(ctx context.Context, name string) ([]netip.Addr, error) {
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	for i := range ips {
		ips[i] = ips[i].Unmap()
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	return ips, err
}

func (hostNetwork) Listen(at netip.AddrPort) (net.Listener, error) {
	listener, err := freebind().Listen(context.Background(), "tcp", at.String())
	if err != nil {
		return nil, err
	}
	return tcpListener{listener}, nil
}

func (hostNetwork) Dial(ctx context.Context, from netip.Addr, to string) (net.Conn, error) {
	var dialer net.Dialer
	if from.IsValid() {
		dialer.LocalAddr = &net.TCPAddr{IP: from.AsSlice(), Zone: from.Zone()}
	}
	conn, err := dialer.DialContext(ctx, "tcp", to)
	if err != nil {
		return nil, err
	}
	tcp := newTCPConn(conn)
	// Set before connecting, the option would limit the handshake too.
	if err := setsockopt(tcp.raw, unix.SOL_TCP, unix.TCP_USER_TIMEOUT, int(SendTimeout.Milliseconds())); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return tcp, nil
}

func (n hostNetwork) ListenPackets(at netip.AddrPort) (Packets, error) {
	socket, err := listenUDP(at)
	if err != nil {
		return nil, err
	}
	if err := socket.enlargeBuffers(); err != nil {
		n.log.Warn("cannot enlarge the buffers of a UDP socket", "error", err)
	}
	return socket, nil
}

func (hostNetwork) ListenFrames(iface string) (Frames, error) {
	socket, err := listenFrames(iface)
	if err != nil {
		return nil, err // A nil *frameSocket would not be a nil Frames.
	}
	return socket, nil
}

func (n hostNetwork) RouteTo(remote netip.Addr, own []netip.Addr) vip.Way {
	way, err := vip.WayTo(remote, own)
	if err != nil {
		n.log.Debug("cannot look up a route", "error", err)
	}
	return way
}
