package connections

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

const (
	ticklesPerBurst = 32

	// sendBuffer has room for the segments that wait for neighbour discovery, which takes seconds if a peer is gone.
	sendBuffer = 4 << 20

	tcpHeaderSize = 20
	flagSYN       = 0x02
	flagACK       = 0x10
)

// Tickle sends a tickle to the peer of each connection in a list. The local address must be on the named interface. The
// segments pass the host's packet filter like any others. Tickle needs CAP_NET_RAW and CAP_NET_ADMIN.
//
// A peer gets an ACK and a SYN+ACK. Its stateful firewall drops most bare ACKs with a wrong sequence number, and it may limit its
// replies to SYNs (RFC 5961, section 7). If this host tracks connections, it is first told that the connection is established, so that
// its own firewall passes the exchange and its NAT rules leave it alone.
//
// A translated connection gets only the SYN+ACK, which conntrack ignores. The reply therefore follows the NAT rules to a server, and
// that resets the connection only if it does not know it.
//
// A segment that cannot be sent is not an error, because a peer may be unreachable. Any segment can get lost, and Linux
// answers only one per connection in 500 ms, so the caller should repeat the call after a longer pause.
func Tickle(ctx context.Context, interfaceName string, list List) error {
	link, err := netlink.LinkByName(interfaceName)
	if err != nil {
		return fmt.Errorf("find interface %s: %w", interfaceName, err)
	}
	fd, err := openSender(list.Local, link)
	if err != nil {
		return fmt.Errorf("open a raw socket on %s: %w", list.Local, err)
	}
	defer unix.Close(fd)
	if err := awaitLocalRoute(ctx, list.Local, link.Attrs().Index); err != nil {
		return err
	}

	admit := func(_, _ netip.AddrPort) {}
	if usesConntrack() {
		conntrack, err := openSession(unix.NETLINK_NETFILTER)
		if err != nil {
			return fmt.Errorf("open a conntrack socket: %w", err)
		}
		defer conntrack.close()
		// The request fails if the connection has an entry, as from conntrackd. Without one, most firewalls pass the tickle too.
		admit = func(peer, local netip.AddrPort) { _ = conntrack.execute(admitRequest(peer, local, list.Zone)) }
	}

	pace := pacer{perBurst: ticklesPerBurst}
	untranslated := list.Len() - list.Translated
	for port, peer := range list.All() {
		local, to := netip.AddrPortFrom(list.Local, port), socketAddress(peer.Addr(), link)
		if untranslated > 0 {
			untranslated--
			admit(peer, local)
			_ = unix.Sendto(fd, segment(local, peer, flagACK), unix.MSG_DONTWAIT, to)
		}
		_ = unix.Sendto(fd, segment(local, peer, flagSYN|flagACK), unix.MSG_DONTWAIT, to)
		if err := pace.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// openSender opens a raw TCP socket that sends from a local address and receives nothing.
func openSender(local netip.Addr, link netlink.Link) (int, error) {
	family := unix.AF_INET6
	if local.Is4() {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err != nil {
		return 0, err
	}
	if err := configureSender(fd, local, link); err != nil {
		unix.Close(fd)
		return 0, err
	}
	return fd, nil
}

func configureSender(fd int, local netip.Addr, link netlink.Link) error {
	if err := vip.SetFilter(fd, []bpf.Instruction{bpf.RetConstant{Val: 0}}); err != nil {
		return err
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, sendBuffer) // A user namespace may not do this.
	if vrf := vrfOf(link); vrf != nil {
		if err := unix.BindToDevice(fd, vrf.Name); err != nil {
			return err
		}
	}
	return unix.Bind(fd, socketAddress(local, link))
}

// vrfOf returns the VRF that an interface is or belongs to, or nil.
func vrfOf(link netlink.Link) *netlink.Vrf {
	if index := link.Attrs().MasterIndex; index != 0 {
		if master, err := netlink.LinkByIndex(index); err == nil {
			link = master
		}
	}
	vrf, _ := link.(*netlink.Vrf)
	return vrf
}

// socketAddress converts an IP address. The kernel uses the interface only for link-local IPv6 addresses.
func socketAddress(ip netip.Addr, link netlink.Link) unix.Sockaddr {
	if ip.Is4() {
		return &unix.SockaddrInet4{Addr: ip.As4()}
	}
	return &unix.SockaddrInet6{Addr: ip.As16(), ZoneId: uint32(link.Attrs().Index)}
}

// segment returns a TCP header whose sequence and acknowledgement numbers are zero (RFC 9293, section 3.1).
func segment(from, to netip.AddrPort, flags byte) []byte {
	header := make([]byte, tcpHeaderSize)
	binary.BigEndian.PutUint16(header[0:], from.Port())
	binary.BigEndian.PutUint16(header[2:], to.Port())
	header[12] = tcpHeaderSize / 4 << 4
	header[13] = flags
	binary.BigEndian.PutUint16(header[14:], 0xffff) // the window

	// The pseudo-headers of IPv4 and IPv6 differ only in fields of zeros, which do not change the sum.
	protocolAndLength := []byte{0, unix.IPPROTO_TCP, 0, tcpHeaderSize}
	summed := slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), protocolAndLength, header)
	binary.BigEndian.PutUint16(header[16:], checksum(summed))
	return header
}

// checksum returns the Internet checksum of an even number of bytes (RFC 1071).
func checksum(data []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(data, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
