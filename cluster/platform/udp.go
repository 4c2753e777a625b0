package platform

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Buffer sizes of a UDP socket, in bytes.
const (
	// receiveBuffer holds the packets that arrive while the process is stalled.
	receiveBuffer = 2 << 20
	// sendBuffer must be several times the kernel's queue for one unresolved neighbour (unres_qlen_bytes, 208 KiB by
	// default). The queue for a dead host stays full for seconds and counts against the socket.
	sendBuffer = 8 << 20
)

// udpSocket implements Packets.
type udpSocket struct {
	rawSocket
	conn *net.UDPConn
}

// listenUDP binds a socket to an address that the host need not have yet. Sending fails until it does.
func listenUDP(at netip.AddrPort) (*udpSocket, error) {
	packets, err := freebind().ListenPacket(context.Background(), "udp", at.String())
	if err != nil {
		return nil, err
	}
	conn := packets.(*net.UDPConn)
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &udpSocket{rawSocket{conn, raw}, conn}, nil
}

// enlargeBuffers sets the sizes of both buffers. Only with CAP_NET_ADMIN can they exceed the system's limit.
func (u *udpSocket) enlargeBuffers() error {
	var errs []error
	if setsockopt(u.raw, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer) != nil {
		errs = append(errs, u.conn.SetReadBuffer(receiveBuffer))
	}
	if setsockopt(u.raw, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, sendBuffer) != nil {
		errs = append(errs, u.conn.SetWriteBuffer(sendBuffer))
	}
	return errors.Join(errs...)
}

func (u *udpSocket) Port() int { return u.conn.LocalAddr().(*net.UDPAddr).Port }

func (u *udpSocket) Receive(buffer []byte) (n int, from netip.AddrPort, err error) {
	n, source, err := u.receive(buffer)
	switch s := source.(type) {
	case *unix.SockaddrInet4:
		from = netip.AddrPortFrom(netip.AddrFrom4(s.Addr), uint16(s.Port))
	case *unix.SockaddrInet6:
		from = netip.AddrPortFrom(netip.AddrFrom16(s.Addr).Unmap(), uint16(s.Port))
	}
	return n, from, err
}

func (u *udpSocket) AcceptOnly(tags []Tag) error {
	const payload = 8 // The filter of a UDP socket sees the UDP header first.
	return u.setFilter(tagFilter(payload, tags))
}

// Send ignores zones, because no node listens on a link-local address.
func (u *udpSocket) Send(packet []byte, to netip.AddrPort) error {
	if ip := to.Addr().Unmap(); ip.Is4() {
		return u.send(packet, &unix.SockaddrInet4{Addr: ip.As4(), Port: int(to.Port())})
	}
	return u.send(packet, &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())})
}
