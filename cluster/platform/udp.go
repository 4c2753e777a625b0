package platform

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// Buffer sizes of a UDP socket, in bytes.
const (
	// receiveBuffer holds the packets that arrive while the process is stalled.
	receiveBuffer = 2 << 20
	// sendBuffer must be several times the kernel's queue for one unresolved neighbour (unres_qlen_bytes, 208 KiB by
	// default). The queue for a dead host stays full for seconds and counts against the socket.
	sendBuffer = 8 << 20
)

// udpSocket implements Packets. It reads and writes through the RawConn of a net.UDPConn, because the ordinary methods
// always block: Send must not wait behind a dead host, and Receive must tell when the queue is empty.
type udpSocket struct {
	conn *net.UDPConn
	raw  syscall.RawConn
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
	return &udpSocket{conn: conn, raw: raw}, nil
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

func (u *udpSocket) Close() error { return u.conn.Close() }

func (u *udpSocket) Wait(drain func()) {
	_ = u.raw.Read(func(uintptr) bool { // fails only when the socket is closed
		drain()
		return false
	})
}

func (u *udpSocket) Receive(buffer []byte) (n int, from netip.AddrPort, err error) {
	var source unix.Sockaddr
	if u.raw.Control(func(fd uintptr) { n, source, err = unix.Recvfrom(int(fd), buffer, 0) }) != nil {
		return 0, from, net.ErrClosed
	}
	switch s := source.(type) {
	case *unix.SockaddrInet4:
		from = netip.AddrPortFrom(netip.AddrFrom4(s.Addr), uint16(s.Port))
	case *unix.SockaddrInet6:
		from = netip.AddrPortFrom(netip.AddrFrom16(s.Addr).Unmap(), uint16(s.Port))
	}
	return max(n, 0), from, err
}

func (u *udpSocket) AcceptOnly(tags []Tag) error {
	const payload = 8 // The filter of a UDP socket sees the UDP header first.
	var program []bpf.Instruction
	for _, tag := range tags {
		program = append(program,
			bpf.LoadAbsolute{Off: payload, Size: 4},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(tag[:4]), SkipTrue: 3},
			bpf.LoadAbsolute{Off: payload + 4, Size: 4},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(tag[4:]), SkipTrue: 1},
			bpf.RetConstant{Val: math.MaxUint32},
		)
	}
	program = append(program, bpf.RetConstant{Val: 0})
	var err error
	controlErr := u.raw.Control(func(fd uintptr) { err = vip.SetFilter(int(fd), program) })
	return errors.Join(controlErr, err)
}

// Send ignores zones, because no node listens on a link-local address.
func (u *udpSocket) Send(packet []byte, to netip.AddrPort) (err error) {
	var target unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if ip := to.Addr().Unmap(); ip.Is4() {
		target = &unix.SockaddrInet4{Addr: ip.As4(), Port: int(to.Port())}
	}
	if u.raw.Control(func(fd uintptr) { err = unix.Sendto(int(fd), packet, 0, target) }) != nil {
		return net.ErrClosed
	}
	return err
}
