package announce

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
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

// listenOn opens a socket on an interface that receives the frames of an EtherType. program filters them unless it is
// nil. The error wraps errNoNeighbours if the interface is not an Ethernet.
func listenOn(name string, protocol uint16, program []bpf.Instruction) (packetSocket, error) {
	index, source, err := describe(name)
	if err != nil {
		return packetSocket{}, fmt.Errorf("listen on %s: %w", name, err)
	}
	fd, err := openSocket(index, protocol, program)
	if err != nil {
		return packetSocket{}, fmt.Errorf("listen on %s: %w", name, err)
	}
	return packetSocket{fd: fd, index: index, source: source}, nil
}

// describe looks up an interface in the network namespace of the calling thread.
func describe(name string) (index int, s source, err error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return 0, s, fmt.Errorf("look up interface %s: %w", name, err)
	}
	a := link.Attrs()
	if a.RawFlags&(unix.IFF_NOARP|unix.IFF_LOOPBACK) != 0 || len(a.HardwareAddr) != 6 {
		return 0, s, errNoNeighbours
	}
	return a.Index, source{mac: a.HardwareAddr, router: forwards(a.Name)}, nil
}

// SendProbes sends an ARP probe or a duplicate address detection request for each address (RFC 5227 section 2.1.1,
// RFC 4862 section 5.4.2). Hosts that use the addresses reply, and no neighbour updates its cache.
func (s packetSocket) SendProbes(ips []netip.Addr) error {
	for _, ip := range ips {
		b, err := s.source.request(unspecified(ip), ip)
		if err != nil {
			return err
		}
		if _, err := s.transfer(unix.SYS_SENDTO, b); err != nil {
			return fmt.Errorf("send a probe for %s: %w", ip, err)
		}
	}
	return nil
}

// maxQueuedFrames is how many frames queued returns at most. It is more than a socket buffer of the default size
// holds. During a flood the buffer never becomes empty, so a reader without a limit would never finish.
const maxQueuedFrames = 1024

// queued returns the frames that have arrived, truncated to 256 bytes. It does not wait. Each frame is valid only until
// the next one is read.
func (s packetSocket) queued() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		buffer := make([]byte, 256)
		for range maxQueuedFrames {
			n, err := s.transfer(unix.SYS_RECVFROM, buffer)
			if err != nil || !yield(buffer[:n]) {
				return
			}
		}
	}
}

// transfer sends or receives a frame. The system call never blocks, so it bypasses Go's scheduler, which would wake
// another thread.
func (s packetSocket) transfer(call uintptr, frame []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(call, uintptr(s.fd),
		uintptr(unsafe.Pointer(&frame[0])), uintptr(len(frame)), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func (s packetSocket) Close() error { return unix.Close(s.fd) }

// openSocket opens a packet socket that receives the frames of an EtherType. With protocol 0 it only sends.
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
