package vrrp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// ErrNoSource means that an interface has no address to send adverts from.
var ErrNoSource = errors.New("no address to send adverts from")

// SourceAddress returns the address to send adverts from: an interface's primary IPv4 address, or its link-local IPv6
// address (RFC 9568 sections 5.1.1.1 and 5.1.2.1). It never returns one of except, which should list the virtual
// addresses.
func SourceAddress(iface string, ipv6 bool, except []netip.Addr) (netip.Addr, error) {
	link, err := netlink.LinkByName(iface)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("find interface %s: %w", iface, err)
	}
	family := netlink.FAMILY_V4
	wanted := "an IPv4 address of its own"
	if ipv6 {
		family = netlink.FAMILY_V6
		wanted = "a link-local IPv6 address"
	}
	list, err := vip.ConsistentList(func() ([]netlink.Addr, error) { return netlink.AddrList(link, family) })
	if err != nil {
		return netip.Addr{}, fmt.Errorf("list addresses of %s: %w", iface, err)
	}
	for _, a := range list {
		ip, ok := netip.AddrFromSlice(a.IP)
		ip = ip.Unmap()
		if ok && usable(a, ip) && !slices.Contains(except, ip) {
			return ip, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("%w: %s needs %s", ErrNoSource, iface, wanted)
}

// usable reports whether adverts may be sent from an address.
func usable(a netlink.Addr, ip netip.Addr) bool {
	if ip.Is6() {
		return ip.IsLinkLocalUnicast() && a.Flags&(unix.IFA_F_TENTATIVE|unix.IFA_F_DADFAILED) == 0
	}
	return a.Flags&unix.IFA_F_SECONDARY == 0 && !ip.IsLoopback()
}

// ConnConfig configures a Conn.
type ConnConfig struct {
	Interface string
	VRID      uint8 // adverts for other VRIDs are not received
	// Source is the address that adverts are sent from; see SourceAddress. It determines the family.
	Source netip.Addr
	// Borrowed means that Source belongs to another interface, as with a virtual MAC.
	Borrowed bool
}

// Conn sends and receives the adverts of a virtual router. Send and Receive may be called concurrently. A Conn does not
// receive the multicast adverts of its own host.
type Conn struct {
	cfg    ConnConfig
	index  int // of the interface
	socket *net.IPConn
}

// Listen opens the raw socket in the caller's network namespace. It needs CAP_NET_RAW.
func Listen(cfg ConnConfig) (*Conn, error) {
	c := &Conn{cfg: cfg}
	if err := c.listen(); err != nil {
		return nil, fmt.Errorf("listen for VRRP on %s: %w", cfg.Interface, err)
	}
	return c, nil
}

func (c *Conn) listen() error {
	ifi, err := vip.InterfaceByName(c.cfg.Interface)
	if err != nil {
		return err
	}
	c.index = ifi.Index
	network := "ip4:112"
	wildcard := "0.0.0.0"
	if c.cfg.Source.Is6() {
		network = "ip6:112"
		wildcard = "::"
	}
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error
		failed := raw.Control(func(fd uintptr) { err = c.configure(int(fd)) })
		return errors.Join(failed, err)
	}}
	socket, err := config.ListenPacket(context.Background(), network, wildcard)
	if err != nil {
		return err
	}
	c.socket = socket.(*net.IPConn)
	return nil
}

// tos is the type of service of adverts: internetwork control, as keepalived and hardware routers use.
const tos = 0xc0

// configure binds the socket to the interface, because other interfaces belong to other virtual routers, and joins the
// multicast group there.
func (c *Conn) configure(fd int) error {
	if err := unix.BindToDevice(fd, c.cfg.Interface); err != nil {
		return fmt.Errorf("bind to %s: %w", c.cfg.Interface, err)
	}
	level, options := c.socketOptions()
	for name, value := range options {
		if err := unix.SetsockoptInt(fd, level, name, value); err != nil {
			return fmt.Errorf("set socket option %d: %w", name, err)
		}
	}
	if err := c.filterByVRID(fd); err != nil {
		return fmt.Errorf("filter adverts: %w", err)
	}
	if err := c.joinGroup(fd); err != nil {
		return fmt.Errorf("join the multicast group: %w", err)
	}
	return nil
}

func (c *Conn) socketOptions() (level int, options map[int]int) {
	if c.cfg.Source.Is4() {
		return unix.IPPROTO_IP, map[int]int{
			unix.IP_TOS:            tos,
			unix.IP_TTL:            TTL,
			unix.IP_MULTICAST_TTL:  TTL,
			unix.IP_MULTICAST_LOOP: 0,
			unix.IP_MTU_DISCOVER:   unix.IP_PMTUDISC_DONT, // keepalived does not set DF either
		}
	}
	options = map[int]int{
		unix.IPV6_TCLASS:         tos,
		unix.IPV6_UNICAST_HOPS:   TTL,
		unix.IPV6_MULTICAST_HOPS: TTL,
		unix.IPV6_MULTICAST_LOOP: 0,
		unix.IPV6_RECVHOPLIMIT:   1,
		unix.IPV6_RECVPKTINFO:    1,
	}
	if c.cfg.Borrowed {
		options[unix.IPV6_FREEBIND] = 1 // otherwise a link-local source address must be on this interface
	}
	return unix.IPPROTO_IPV6, options
}

func (c *Conn) joinGroup(fd int) error {
	if c.cfg.Source.Is6() {
		request := &unix.IPv6Mreq{Multiaddr: Group6.As16(), Interface: uint32(c.index)}
		return unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, unix.IPV6_JOIN_GROUP, request)
	}
	request := &unix.IPMreqn{Multiaddr: Group4.As4(), Ifindex: int32(c.index)}
	return unix.SetsockoptIPMreqn(fd, unix.IPPROTO_IP, unix.IP_ADD_MEMBERSHIP, request)
}

// filterByVRID makes the kernel drop the adverts of other virtual routers, of which a network may have hundreds.
func (c *Conn) filterByVRID(fd int) error {
	// On a raw socket, an IPv4 packet begins with its IP header, and an IPv6 packet with its payload (raw(7)).
	var loadAdvertOffset bpf.Instruction = bpf.LoadMemShift{Off: 0}
	if c.cfg.Source.Is6() {
		loadAdvertOffset = bpf.LoadConstant{Dst: bpf.RegX, Val: 0}
	}
	return vip.SetFilter(fd, []bpf.Instruction{
		loadAdvertOffset,
		bpf.LoadIndirect{Off: 1, Size: 1}, // the VRID
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(c.cfg.VRID), SkipFalse: 1},
		bpf.RetConstant{Val: 1 << 16},
		bpf.RetConstant{Val: 0},
	})
}

// IsLost reports whether the interface has been deleted, even if a new one has the same name.
func (c *Conn) IsLost() bool {
	ifi, err := vip.InterfaceByName(c.cfg.Interface)
	return err != nil || ifi.Index != c.index
}

// Send sends one advert.
func (c *Conn) Send(a Advert) error {
	var from []byte
	if c.cfg.Source.Is6() {
		from = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: c.cfg.Source.As16(), Ifindex: uint32(c.index)})
	} else {
		from = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: c.cfg.Source.As4(), Ifindex: int32(c.index)})
	}
	if _, _, err := c.socket.WriteMsgIP(a.Payload, from, &net.IPAddr{IP: a.Dst.AsSlice()}); err != nil {
		return fmt.Errorf("send advert to %v on %s: %w", a.Dst, c.cfg.Interface, err)
	}
	return nil
}

// Receive waits for a packet of protocol 112. After Close, the error wraps net.ErrClosed. Other errors are temporary,
// for example if an interface is down.
func (c *Conn) Receive() (Packet, error) {
	b := make([]byte, 2048) // room for 255 IPv4 addresses, and for the longest IPv6 advert that fits into a frame
	control := make([]byte, 128)
	n, size, _, from, err := c.socket.ReadMsgIP(b, control)
	if err != nil {
		return Packet{}, fmt.Errorf("receive adverts on %s: %w", c.cfg.Interface, err)
	}
	src, _ := netip.AddrFromSlice(from.IP)
	if src.Is4() { // the packet begins with its header (raw(7))
		header := int(b[0]&0x0f) * 4
		return Packet{Src: src, Dst: netip.AddrFrom4([4]byte(b[16:20])), TTL: b[8], Payload: b[header:n]}, nil
	}
	var m ipv6.ControlMessage
	if err := m.Parse(control[:size]); err != nil {
		return Packet{}, fmt.Errorf("receive adverts on %s: %w", c.cfg.Interface, err)
	}
	dst, _ := netip.AddrFromSlice(m.Dst)
	return Packet{Src: src, Dst: dst, TTL: uint8(m.HopLimit), Payload: b[:n]}, nil
}

// Close closes the socket and ends a waiting Receive.
func (c *Conn) Close() error { return c.socket.Close() }
