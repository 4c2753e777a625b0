package machine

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

// Network is the connection to other nodes.
type Network interface {
	// HasAddress reports whether this host has an address and can use it.
	HasAddress(netip.Addr) (bool, error)
	// DefaultAddress returns the address that this host uses on its default route, or the zero Addr if there is none. It
	// ignores addresses for which virtual returns true.
	DefaultAddress(virtual func(netip.Addr) bool) (netip.Addr, error)
	// WatchAddresses calls look at once, again after the duration that look returned, and whenever an address is added or
	// removed for which concerns returns true. It returns ctx's error when ctx ends, or another error if it cannot watch.
	WatchAddresses(ctx context.Context, concerns func(ip netip.Addr, came bool) bool, look func() (again time.Duration)) error
	// LookUp returns the addresses that a name stands for, at least one. An address stands for itself.
	LookUp(ctx context.Context, name string) ([]netip.Addr, error)
	// Listen accepts TCP connections at an address that the host may get later. The caller closes the listener.
	Listen(at netip.AddrPort) (net.Listener, error)
	// Dial connects to host:port. If from is zero, the kernel chooses the source address. See also SendLimit.
	Dial(ctx context.Context, from netip.Addr, to string) (net.Conn, error)
	// ListenPackets binds a UDP socket to an address that the host may get later. The caller closes it.
	ListenPackets(at netip.AddrPort) (Packets, error)
}

// Packets is a bound UDP socket. Its methods may be called concurrently.
type Packets interface {
	Port() int
	// Wait calls take at once and each time packets have arrived, until the socket is closed. take must receive all
	// waiting packets.
	Wait(take func())
	// Receive returns a waiting packet. It returns EAGAIN if there is none, and net.ErrClosed after Close. Other errors
	// concern packets that were sent.
	Receive(buffer []byte) (n int, from netip.AddrPort, err error)
	// Send sends a packet. It returns an error at once if the buffer is full.
	Send(packet []byte, to netip.AddrPort) error
	Close() error
}

// SendLimit is how long data on a dialed connection may wait for the peer's kernel. Then the connection fails. TCP would try again after ever
// longer pauses, so that a peer which is back would get nothing for seconds.
const SendTimeout = 2 * time.Second

// HostNetwork returns this host's network.
func HostNetwork(log *slog.Logger) Network { return hostNetwork{log} }

type hostNetwork struct{ log *slog.Logger }

func (hostNetwork) HasAddress(ip netip.Addr) (bool, error) { return vip.HasAddress(ip) }

func (hostNetwork) DefaultAddress(virtual func(netip.Addr) bool) (netip.Addr, error) {
	return vip.DefaultAddress(virtual)
}

func (hostNetwork) WatchAddresses(ctx context.Context, concerns func(ip netip.Addr, came bool) bool, look func() time.Duration) error {
	return vip.WatchAddresses(ctx, concerns, look)
}

func (hostNetwork) LookUp(ctx context.Context, name string) ([]netip.Addr, error) {
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	for i := range ips {
		ips[i] = ips[i].Unmap()
	}
	slices.SortFunc(ips, netip.Addr.Compare) // IPv4 first
	return ips, err
}

func (hostNetwork) Listen(at netip.AddrPort) (net.Listener, error) {
	listener, err := listenTCP(at)
	if err != nil {
		return nil, err
	}
	return quietListener{listener}, nil
}

func (hostNetwork) Dial(ctx context.Context, from netip.Addr, to string) (net.Conn, error) {
	var d net.Dialer
	if from.IsValid() {
		d.LocalAddr = &net.TCPAddr{IP: from.AsSlice(), Zone: from.Zone()}
	}
	conn, err := quiet(d.DialContext(ctx, "tcp", to))
	if err != nil {
		return nil, err
	}
	controlErr := conn.(quietConn).calls.Control(func(fd uintptr) { // only now, or it would limit the connecting, too
		err = unix.SetsockoptInt(int(fd), unix.SOL_TCP, unix.TCP_USER_TIMEOUT, int(SendTimeout.Milliseconds()))
	})
	if err = errors.Join(err, controlErr); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func (n hostNetwork) ListenPackets(at netip.AddrPort) (Packets, error) {
	packets, err := listenUDP(at)
	if err != nil {
		return nil, err
	}
	enlarge(packets, n.log)
	return packets, nil
}

// Sizes of the buffers of a UDP socket, in bytes.
const (
	// receiveBuffer holds packets that arrive while the process is delayed.
	receiveBuffer = 2 << 20
	// sendBuffer must be several times the size of the kernel's queue for one host whose link-layer address is unknown,
	// 208 KiB by default (net.ipv4.neigh.*.unres_qlen_bytes). If a host is dead, that queue stays full for seconds, and
	// it counts against the socket.
	sendBuffer = 8 << 20
)

// enlarge sets the sizes of both buffers. With CAP_NET_ADMIN they may exceed the system's limit.
func enlarge(packets *UDP, log *slog.Logger) {
	set := func(forced, modest, size int) {
		var err error
		controlErr := packets.Control(func(fd uintptr) {
			if err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, forced, size); err != nil {
				err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, modest, size)
			}
		})
		if err := errors.Join(err, controlErr); err != nil {
			log.Warn("cannot enlarge the buffers of a UDP socket", "error", err)
		}
	}
	set(unix.SO_RCVBUFFORCE, unix.SO_RCVBUF, receiveBuffer)
	set(unix.SO_SNDBUFFORCE, unix.SO_SNDBUF, sendBuffer)
}
