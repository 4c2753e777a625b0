package platform

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"unsafe"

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
	var source unix.RawSockaddrInet6
	if n, err = receiveFrom(u.rawSocket, buffer, &source); err != nil {
		return 0, from, err
	}
	ip := netip.AddrFrom16(source.Addr).Unmap()
	if source.Family == unix.AF_INET {
		ip = netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(&source)).Addr)
	}
	return n, netip.AddrPortFrom(ip, swapped(source.Port)), nil
}

func (u *udpSocket) AcceptOnly(tags []Tag) error {
	const payload = 8 // The filter of a UDP socket sees the UDP header first.
	return u.setFilter(tagFilter(payload, tags))
}

// Send ignores zones, because no node listens on a link-local address.
func (u *udpSocket) Send(packet []byte, to netip.AddrPort) error {
	if ip := to.Addr().Unmap(); ip.Is4() {
		return sendTo(u.rawSocket, packet, &unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: ip.As4(), Port: swapped(to.Port())})
	}
	return sendTo(u.rawSocket, packet, &unix.RawSockaddrInet6{Family: unix.AF_INET6, Addr: to.Addr().As16(), Port: swapped(to.Port())})
}
