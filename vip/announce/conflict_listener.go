package announce

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/mdlayher/ndp"
	"golang.org/x/net/bpf"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"vipd/vip"
)

// A listener receives packets in which other hosts use an address, on all interfaces: ARP through a packet socket, or
// neighbour advertisements through a raw socket. A BPF filter keeps irrelevant packets from waking an idle host.
type listener struct {
	file *os.File
	raw  syscall.RawConn
	ipv6 bool
}

func openListener(ipv6 bool) (*listener, error) {
	open := openSocket
	if ipv6 {
		open = openICMPv6
	}
	socket, err := open(0, unix.ETH_P_ARP, conflictFilter(nil, ipv6))
	if err != nil {
		return nil, err
	}
	l := &listener{file: os.NewFile(uintptr(socket), "conflicts"), ipv6: ipv6}
	l.raw, err = l.file.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, l.file.Close())
	}
	return l, nil
}

func openICMPv6(_ int, _ uint16, program []bpf.Instruction) (int, error) {
	socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_ICMPV6)
	if err != nil {
		return 0, fmt.Errorf("open a socket: %w", err)
	}
	err = errors.Join(
		vip.SetFilter(socket, program),
		unix.SetsockoptInt(socket, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1),
	)
	if err != nil {
		return 0, errors.Join(err, unix.Close(socket))
	}
	return socket, nil
}

// setAddresses sets the addresses that the listener watches.
func (l *listener) setAddresses(addrs []netip.Addr) error {
	var filterErr error
	err := l.raw.Control(func(fd uintptr) { filterErr = vip.SetFilter(int(fd), conflictFilter(addrs, l.ipv6)) })
	return errors.Join(err, filterErr)
}

// received describes a packet in which a host uses an address.
type received struct {
	ip    netip.Addr
	mac   net.HardwareAddr
	index int // of the interface
	at    time.Time
}

// Anyone on the link can send ARP packets and neighbour advertisements, so their cost is limited. Both rates are per
// second, and allow bursts of packetBurst.
const (
	// packetRate limits what a listener reads. The kernel drops the rest.
	packetRate = 2000
	// checkRate limits the packets that are checked for a conflict, which takes several netlink requests.
	checkRate   = 100
	packetBurst = 1024
)

// forward passes the received packets to conflicts until ctx is done or the listener is closed.
func (l *listener) forward(ctx context.Context, conflicts chan<- received) {
	limiter := rate.NewLimiter(packetRate, packetBurst)
	for limiter.Wait(ctx) == nil {
		c, err := l.next()
		if err != nil {
			return
		}
		if c.mac == nil {
			continue
		}
		select {
		case conflicts <- c:
		case <-ctx.Done():
		}
	}
}

// next waits for a packet. The result has no MAC address if the packet is malformed. After an error the listener is
// unusable.
func (l *listener) next() (c received, err error) {
	b := make([]byte, 256)
	control := make([]byte, 64)
	var n, size int
	var from unix.Sockaddr
	waitErr := l.raw.Read(func(fd uintptr) bool {
		n, size, _, from, err = unix.Recvmsg(int(fd), b, control, 0)
		return !errors.Is(err, unix.EAGAIN)
	})
	if err = errors.Join(waitErr, err); err != nil {
		return c, err
	}
	c.at = time.Now()
	if link, ok := from.(*unix.SockaddrLinklayer); ok {
		c.index = link.Ifindex
		c.ip, c.mac = parseARP(b[:n])
		return c, nil
	}
	var m ipv6.ControlMessage
	if err := m.Parse(control[:size]); err != nil {
		return c, err
	}
	c.index = m.IfIndex
	c.ip, c.mac = parseAdvertisement(b[:n])
	return c, nil
}

// parseARP returns the sender of an ARP packet in an Ethernet frame.
func parseARP(b []byte) (netip.Addr, net.HardwareAddr) {
	if len(b) < 42 {
		return netip.Addr{}, nil
	}
	return netip.AddrFrom4([4]byte(b[28:32])), slices.Clone(b[22:28])
}

// parseAdvertisement returns the target of a neighbour advertisement and its MAC address. The MAC address is nil if the
// advertisement has none.
func parseAdvertisement(b []byte) (netip.Addr, net.HardwareAddr) {
	m, _ := ndp.ParseMessage(b)
	if advertisement, ok := m.(*ndp.NeighborAdvertisement); ok {
		for _, o := range advertisement.Options {
			if link, ok := o.(*ndp.LinkLayerAddress); ok && link.Direction == ndp.Target {
				return advertisement.TargetAddress, link.Addr
			}
		}
	}
	return netip.Addr{}, nil
}

// maxFiltered limits the length of a filter. Linux before 6.8 has room for about 2500 instructions.
const maxFiltered = 512

// conflictFilter returns a filter that accepts packets about these addresses, comparing their last 32 bits. With more
// than maxFiltered addresses it accepts packets about any address.
func conflictFilter(addrs []netip.Addr, ipv6 bool) []bpf.Instruction {
	const network = 0xfff00000 // SKF_NET_OFF: offsets are relative to the IP header
	program := []bpf.Instruction{bpf.LoadAbsolute{Off: 28, Size: 4}}
	if ipv6 {
		program = []bpf.Instruction{
			bpf.LoadAbsolute{Off: network + 6, Size: 2}, // the next header and the hop limit
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_ICMPV6<<8 | onLinkHopLimit, SkipTrue: 2},
			bpf.LoadAbsolute{Off: network + 40, Size: 2}, // the type and the code
			bpf.JumpIf{Cond: bpf.JumpEqual, Val: neighbourAdvertisement << 8, SkipTrue: 1},
			bpf.RetConstant{Val: 0},
			bpf.LoadAbsolute{Off: network + 40 + 8 + 12, Size: 4},
		}
	}
	if len(addrs) > maxFiltered {
		return append(program, accept)
	}
	suffixes := make([]uint32, len(addrs))
	for i, ip := range addrs {
		b := ip.AsSlice()
		suffixes[i] = binary.BigEndian.Uint32(b[len(b)-4:])
	}
	slices.Sort(suffixes)
	return append(program, binarySearch(suffixes)...)
}

var accept = bpf.RetConstant{Val: 256}

// binarySearch returns instructions that accept a packet if the loaded value is among the sorted values. Most packets
// are about other hosts' addresses, so rejecting one must take few steps.
func binarySearch(values []uint32) (program []bpf.Instruction) {
	if half := len(values) / 2; half > 4 {
		lower := binarySearch(values[:half])
		program = append(program,
			bpf.JumpIf{Cond: bpf.JumpLessThan, Val: values[half], SkipTrue: 1},
			bpf.Jump{Skip: uint32(len(lower))})
		return append(append(program, lower...), binarySearch(values[half:])...)
	}
	for i, v := range values {
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: v, SkipTrue: uint8(len(values) - i)})
	}
	return append(program, bpf.RetConstant{Val: 0}, accept)
}
