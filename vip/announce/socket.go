package announce

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"unsafe"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// packetSocket sends and receives Ethernet frames on one interface. It never waits.
type packetSocket struct {
	fd     int
	index  int // of the interface
	source source
}

// listenOn opens a socket on an interface in this process's network namespace. It receives the frames of a protocol that
// a BPF program accepts; nil: all. errNoNeighbours means that the interface is not an Ethernet.
func listenOn(name string, protocol uint16, program []bpf.Instruction) (s packetSocket, err error) {
	if s.index, s.source, err = describe(name); err == nil {
		s.fd, err = openSocket(s.index, protocol, program)
	}
	if err != nil {
		return s, fmt.Errorf("listen on %s: %w", name, err)
	}
	return s, nil
}

// describe returns the index and hardware address of an interface in the network namespace of the calling thread.
// errNoNeighbours means that hosts there do not use ARP, or that it is not an Ethernet.
func describe(name string) (index int, s source, err error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return 0, s, fmt.Errorf("look at interface %s: %w", name, err)
	}
	a := link.Attrs()
	if a.RawFlags&(unix.IFF_NOARP|unix.IFF_LOOPBACK) != 0 || len(a.HardwareAddr) != 6 {
		return 0, s, errNoNeighbours
	}
	return a.Index, source{mac: a.HardwareAddr, router: forwards(a.Name)}, nil
}

// Ask sends a probe for each address, as a host does before it starts to use one (RFC 5227 section 2.1.1, RFC 4862
// section 5.4.2). The hosts that have the addresses answer, and no neighbour updates its cache.
func (s packetSocket) SendProbes(ips []netip.Addr) error {
	for _, ip := range ips {
		b, err := s.source.request(unspecified(ip), ip)
		if err != nil {
			return err
		}
		if _, err := s.transfer(unix.SYS_SENDTO, b); err != nil {
			return fmt.Errorf("ask who has %s: %w", ip, err)
		}
	}
	return nil
}

// receive returns the start of a frame that has arrived, in b; nil if there is none.
func (s packetSocket) receive(b []byte) []byte {
	n, err := s.transfer(unix.SYS_RECVFROM, b)
	if err != nil {
		return nil
	}
	return b[:n]
}

// transfer sends or receives a frame. The call never waits, so Go's scheduler need not know of it: that would wake a further thread.
func (s packetSocket) transfer(call uintptr, frame []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(call, uintptr(s.fd), uintptr(unsafe.Pointer(&frame[0])), uintptr(len(frame)), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func (s packetSocket) Close() error { return unix.Close(s.fd) }

// openSocket opens a packet socket that receives the frames of a protocol; 0: none.
func openSocket(index int, protocol uint16, program []bpf.Instruction) (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, fmt.Errorf("open a packet socket: %w", err)
	}
	if program != nil {
		err = vip.SetFilter(fd, program)
	}
	network := binary.BigEndian.AppendUint16(nil, protocol)
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: index, Protocol: binary.NativeEndian.Uint16(network)})
	}
	if err != nil {
		return 0, errors.Join(fmt.Errorf("bind a packet socket: %w", err), unix.Close(fd))
	}
	return fd, nil
}
