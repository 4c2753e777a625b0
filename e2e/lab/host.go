package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// clientNumber is the host number of the client; see [Host].
const clientNumber = 254

// Host is one machine in the lab.
//
// On the first network (eth0), host number N has 10.9.0.N/24, fd09::N/64 and the MAC address 02:00:00:09:00:N. On the
// second network (eth1), it has 10.10.0.N/24, fd0a::N/64 and 02:00:00:0a:00:N. N is hexadecimal in IPv6 and MAC
// addresses. node1 is number 1, and the client is number 254.
type Host struct {
	// Name is "node1", "client", ...
	Name string
	*Namespace
	// Port is the connection to the first network.
	*Port
	// Second is the connection to the second network, nil without
	// Options.SecondNetwork.
	Second *Port
	// Dir is an initially empty directory for the host's configuration, data and process logs.
	Dir string

	// ExtraPorts lists the ports created by AddPort.
	ExtraPorts []*Port

	lab *Lab
}

// Port is an interface of a host together with the cable to the switch.
type Port struct {
	// Interface is the name within the host.
	Interface string
	// IPv4 and IPv6 are the host's own addresses with their prefix lengths.
	IPv4, IPv6 netip.Prefix
	MAC        net.HardwareAddr

	lab    *Lab
	bridge *netlink.Bridge
	link   *netlink.Veth // the switch's end
	relay  *relay        // sits between link and the bridge, or is nil; guarded by the lab's mutex
}

// hostSysctls disable duplicate address detection, so that addresses are usable at once, and suppress background
// traffic such as router solicitations.
var hostSysctls = [][2]string{
	{"ipv6/conf/all/disable_ipv6", "0"},
	{"ipv6/conf/default/disable_ipv6", "0"},
	{"ipv6/conf/all/accept_dad", "0"},
	{"ipv6/conf/default/accept_dad", "0"},
	{"ipv6/conf/default/accept_ra", "0"},
	{"ipv6/conf/default/router_solicitations", "0"},
	{"ipv4/conf/all/rp_filter", "0"},
	{"ipv4/conf/default/rp_filter", "0"},
}

func (l *Lab) newHost(name string, number, networks int) (*Host, error) {
	dir, err := l.hostDir(name)
	if err != nil {
		return nil, err
	}
	ns, err := newNamespace(namespaceName(l.ID, name), hostSysctls)
	if err != nil {
		return nil, err
	}
	h := &Host{Name: name, Namespace: ns, Dir: dir, lab: l}
	for network := range networks {
		p, err := l.connect(h, number, network)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("connect %s to network %d: %w", name, network, err), ns.remove())
		}
		if network == 0 {
			h.Port = p
		} else {
			h.Second = p
		}
	}
	return h, nil
}

// connect cables a host to the bridge of a network and configures the host's addresses on that network.
func (l *Lab) connect(h *Host, number, network int) (*Port, error) {
	p := planPort(number, network)
	p.lab = l
	p.bridge = &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: fmt.Sprintf("br%d", network)}}
	bridge, err := l.Switch.nl.LinkByName(p.bridge.Name)
	if err != nil {
		return nil, err
	}
	p.bridge.Index = bridge.Attrs().Index

	name := h.Name
	if network > 0 {
		name += fmt.Sprintf("-%d", network+1)
	}
	if err := p.plug(h, name); err != nil {
		return nil, err
	}
	return p, h.Configure(p)
}

// AddPort adds another cable to the first network, for example as the second member of a bond. The new interface is
// down and has no address.
func (h *Host) AddPort(name string) (*Port, error) {
	mac := net.HardwareAddr{2, 0, 1, byte(len(h.ExtraPorts)), h.MAC[4], h.MAC[5]}
	p := &Port{Interface: name, MAC: mac, lab: h.lab, bridge: h.Port.bridge}
	if err := p.plug(h, h.Name+"-"+name); err != nil {
		return nil, fmt.Errorf("add port %s to %s: %w", name, h, err)
	}
	h.ExtraPorts = append(h.ExtraPorts, p)
	return p, nil
}

// plug creates the veth pair and attaches one end, with the given name, to the bridge.
func (p *Port) plug(h *Host, name string) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	attrs.MasterIndex = p.bridge.Index
	attrs.Flags = net.FlagUp
	p.link = netlink.NewVeth(attrs)
	p.link.PeerName = p.Interface
	p.link.PeerHardwareAddr = p.MAC
	p.link.PeerNamespace = netlink.NsFd(h.handle)
	return p.lab.Switch.nl.LinkAdd(p.link)
}

func planPort(number, network int) *Port {
	n, net := byte(number), byte(9+network)
	return &Port{
		Interface: fmt.Sprintf("eth%d", network),
		IPv4:      netip.PrefixFrom(netip.AddrFrom4([4]byte{10, net, 0, n}), 24),
		IPv6:      netip.PrefixFrom(netip.AddrFrom16([16]byte{0: 0xfd, 1: net, 15: n}), 64),
		MAC:       []byte{2, 0, 0, net, 0, n},
	}
}

// Configure adds the addresses of one of the host's ports to its interface, without duplicate address detection, and sets
// the interface up. It returns an error if the interface already has one of the addresses.
func (h *Host) Configure(p *Port) error {
	link, err := h.nl.LinkByName(p.Interface)
	if err != nil {
		return err
	}
	for _, prefix := range []netip.Prefix{p.IPv4, p.IPv6} {
		addr := &netlink.Addr{IPNet: &net.IPNet{
			IP:   prefix.Addr().AsSlice(),
			Mask: net.CIDRMask(prefix.Bits(), prefix.Addr().BitLen()),
		}}
		if prefix.Addr().Is6() {
			addr.Flags = unix.IFA_F_NODAD
		}
		if err := h.nl.AddrAdd(link, addr); err != nil {
			return fmt.Errorf("add %s: %w", prefix, err)
		}
	}
	return h.nl.LinkSetUp(link)
}

// ResetNetwork returns the host's network to its power-on state: interfaces are down, and addresses, nftables rules and
// sysctls are gone. It kills the host's processes and repairs its cables.
func (h *Host) ResetNetwork() error {
	ports := append([]*Port{h.Port}, h.ExtraPorts...)
	if h.Second != nil {
		ports = append(ports, h.Second)
	}
	for _, p := range ports {
		if err := p.Repair(); err != nil {
			return err
		}
		// The kernel frees a namespace asynchronously, so delete the veth pairs now to release their names.
		if err := h.lab.Switch.nl.LinkDel(p.link); err != nil {
			return fmt.Errorf("unplug %s: %w", p, err)
		}
	}
	if err := h.Namespace.remove(); err != nil {
		return err
	}
	ns, err := newNamespace(h.Namespace.Name, nil)
	if err != nil {
		return err
	}
	h.Namespace = ns
	for _, p := range ports {
		if err := p.plug(h, p.String()); err != nil {
			return fmt.Errorf("plug %s: %w", p, err)
		}
	}
	h.lab.mu.Lock()
	defer h.lab.mu.Unlock()
	return h.lab.applyFilter() // The filter refers to the ports by interface index, which has changed.
}

// HTTPClient returns a client that runs on the host and always connects to address, regardless of the URL.
func (h *Host) HTTPClient(address string, timeout time.Duration) *http.Client {
	dial := func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		err = h.Do(func() error {
			conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
	return &http.Client{Timeout: timeout, Transport: &http.Transport{DialContext: dial}}
}

// String returns the host's name.
func (h *Host) String() string { return h.Name }
