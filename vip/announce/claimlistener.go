package announce

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/mdlayher/ndp"
	"golang.org/x/net/bpf"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// listener receives claims to addresses on all interfaces: ARP through a packet socket, or neighbour advertisements
// through a raw one. A BPF program rejects nearly all irrelevant packets, so they do not wake an idle host.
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
	socket, err := open(0, unix.ETH_P_ARP, claimFilter(nil, ipv6))
	if err != nil {
		return nil, err
	}
	l := &listener{file: os.NewFile(uintptr(socket), "claims"), ipv6: ipv6}
	if l.raw, err = l.file.SyscallConn(); err != nil {
		return nil, errors.Join(err, l.file.Close())
	}
	return l, nil
}

func openICMPv6(_ int, _ uint16, program []bpf.Instruction) (int, error) {
	socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_ICMPV6)
	if err != nil {
		return 0, fmt.Errorf("open a socket: %w", err)
	}
	if err := errors.Join(vip.SetFilter(socket, program), unix.SetsockoptInt(socket, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1)); err != nil {
		return 0, errors.Join(err, unix.Close(socket))
	}
	return socket, nil
}

// setAddresses sets the addresses whose claims the listener receives.
func (l *listener) setAddresses(addrs []netip.Addr) (err error) {
	return errors.Join(l.raw.Control(func(fd uintptr) { err = vip.SetFilter(int(fd), claimFilter(addrs, l.ipv6)) }), err)
}

// received is a claim to an address.
type received struct {
	ip    netip.Addr
	by    net.HardwareAddr
	index int // of the interface
	at    time.Time
}

// next waits for a claim. After an error the listener cannot be used any more.
func (l *listener) next() (c received, err error) {
	for b, control := make([]byte, 256), make([]byte, 64); c.by == nil; {
		var n, size int
		var from unix.Sockaddr
		waitErr := l.raw.Read(func(fd uintptr) bool {
			n, size, _, from, err = unix.Recvmsg(int(fd), b, control, 0)
			return !errors.Is(err, unix.EAGAIN)
		})
		if err = errors.Join(waitErr, err); err != nil {
			return c, err
		}
		if at, is := from.(*unix.SockaddrLinklayer); is {
			c.index = at.Ifindex
			c.ip, c.by = parseARP(b[:n])
			continue
		}
		var m ipv6.ControlMessage
		if err := m.Parse(control[:size]); err != nil {
			return c, err
		}
		c.index = m.IfIndex
		c.ip, c.by = parseAdvertisement(b[:n])
	}
	c.at = time.Now()
	return c, nil
}

// parseARP returns the sender of an ARP packet in an Ethernet frame.
func parseARP(b []byte) (netip.Addr, net.HardwareAddr) {
	if len(b) < 42 {
		return netip.Addr{}, nil
	}
	return netip.AddrFrom4([4]byte(b[28:32])), slices.Clone(b[22:28])
}

// parseAdvertisement returns the target of a neighbour advertisement and its hardware address. The latter is nil if it
// is missing.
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

// claimFilter returns a filter that accepts claims to these addresses, by their last 32 bits. For very many addresses it accepts
// all claims.
func claimFilter(addrs []netip.Addr, ipv6 bool) []bpf.Instruction {
	const network = 0xfff00000 // SKF_NET_OFF: offsets are relative to the IP header
	program := []bpf.Instruction{bpf.LoadAbsolute{Off: 28, Size: 4}}
	if ipv6 {
		program = []bpf.Instruction{
			bpf.LoadAbsolute{Off: network + 40, Size: 1},
			bpf.JumpIf{Cond: bpf.JumpEqual, Val: neighbourAdvertisement, SkipTrue: 1},
			bpf.RetConstant{Val: 0},
			bpf.LoadAbsolute{Off: network + 40 + 8 + 12, Size: 4},
		}
	}
	if len(addrs) > maxFiltered {
		return append(program, accept)
	}
	ends := make([]uint32, len(addrs))
	for i, ip := range addrs {
		b := ip.AsSlice()
		ends[i] = binary.BigEndian.Uint32(b[len(b)-4:])
	}
	slices.Sort(ends)
	return append(program, among(ends)...)
}

var accept = bpf.RetConstant{Val: 256}

// among returns instructions that accept a packet if the loaded value is one of these, which are sorted. They halve the list until few
// are left: most packets are about the addresses of other hosts, and each costs only some steps.
func among(values []uint32) (program []bpf.Instruction) {
	if half := len(values) / 2; half > 4 {
		lower := among(values[:half])
		program = append(program, bpf.JumpIf{Cond: bpf.JumpLessThan, Val: values[half], SkipTrue: 1}, bpf.Jump{Skip: uint32(len(lower))})
		return append(append(program, lower...), among(values[half:])...)
	}
	for i, v := range values {
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: v, SkipTrue: uint8(len(values) - i)})
	}
	return append(program, bpf.RetConstant{Val: 0}, accept)
}

// listen opens the sockets that receive claims, one for each address family, and sends what they receive to claims. After
// ctx has ended, stop closes them.
func (a *Announcer) listen(ctx context.Context, claims chan<- received) (listeners []*listener, stop func()) {
	var readers sync.WaitGroup
	for _, ipv6 := range []bool{false, true} {
		l, err := openListener(ipv6)
		if errors.Is(err, unix.EAFNOSUPPORT) {
			continue // this host has no IPv6
		}
		if err != nil {
			a.Logger.Warn("cannot detect other hosts that claim virtual addresses", "error", err)
			continue
		}
		listeners = append(listeners, l)
		readers.Go(func() {
			for c, err := l.next(); err == nil && ctx.Err() == nil; c, err = l.next() {
				select {
				case claims <- c:
				case <-ctx.Done():
				}
			}
		})
	}
	return listeners, func() {
		for _, l := range listeners {
			_ = l.file.Close()
		}
		readers.Wait()
	}
}

// updateListeners tells the listeners which addresses are announced, if that has changed.
func (a *Announcer) updateListeners(listeners []*listener) {
	a.mu.Lock()
	var announced []netip.Addr
	stale := a.listenersStale
	if a.listenersStale = false; stale {
		announced = slices.Collect(maps.Keys(a.schedule.entries))
	}
	a.mu.Unlock()
	if !stale {
		return
	}
	for _, l := range listeners {
		others := func(ip netip.Addr) bool { return ip.Is6() != l.ipv6 }
		if err := l.setAddresses(slices.DeleteFunc(slices.Clone(announced), others)); err != nil {
			a.Logger.Warn("cannot detect other hosts that claim virtual addresses", "error", err)
		}
	}
}
