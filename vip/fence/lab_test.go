package fence

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"vipd/e2e/need"
	"vipd/e2e/poll"
	"vipd/vip/clock"
	"vipd/vip/internal/nstest"
)

var (
	ownV4  = netip.MustParseAddr("192.0.2.1")
	ownV6  = netip.MustParseAddr("2001:db8::1")
	peerV4 = netip.MustParseAddr("192.0.2.2")
	peerV6 = netip.MustParseAddr("2001:db8::2")
	vipV4  = netip.MustParseAddr("192.0.2.10")
	vipV6  = netip.MustParseAddr("2001:db8::10")
	vip2V4 = netip.MustParseAddr("192.0.2.11")
	vip2V6 = netip.MustParseAddr("2001:db8::11")
	vips   = []netip.Addr{vipV4, vipV6}
	vips2  = []netip.Addr{vip2V4, vip2V6}
	farV4  = netip.MustParseAddr("198.51.100.2")
)

const waitTimeout = 20 * time.Second // how long a condition may take on a loaded machine; also the usual lease

// A lab is a host with its own addresses and virtual IPs, a peer on the same link, and a remote network behind the
// host. The test runs on the host. Other goroutines that use a fence must call nstest.Join.
type lab struct {
	host, peer, far netns.NsHandle
	peerIf          *net.Interface // in peer
	hostMAC         net.HardwareAddr
}

func newLab(tb testing.TB) *lab {
	tb.Helper()
	l := &lab{host: nstest.Enter(tb), peer: newNS(tb), far: newNS(tb)}
	l.wire(tb, "eth0", l.peer)
	l.wire(tb, "eth1", l.far)
	l.address(tb, l.host, "eth0", "192.0.2.1/24", "2001:db8::1/64", "fe80::1/64",
		"192.0.2.10/32", "192.0.2.11/32", "2001:db8::10/128", "2001:db8::11/128")
	l.address(tb, l.host, "eth1", "198.51.100.1/24", "2001:db8:1::1/64", "fe80::1/64")
	l.address(tb, l.peer, "eth0", "192.0.2.2/24", "2001:db8::2/64", "fe80::2/64")
	l.address(tb, l.far, "eth1", "198.51.100.2/24", "2001:db8:1::2/64", "fe80::2/64")
	l.addNeighbours(tb)
	return l
}

func newNS(tb testing.TB) netns.NsHandle {
	tb.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	check(tb, err)
	defer home.Close()
	ns, err := netns.New()
	check(tb, err)
	tb.Cleanup(func() { ns.Close() })
	check(tb, netns.Set(home))
	return ns
}

// in runs fn in a namespace. Sockets that fn opens stay in it.
func in(tb testing.TB, ns netns.NsHandle, fn func() error) {
	tb.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	check(tb, err)
	defer home.Close()
	check(tb, netns.Set(ns))
	err = fn()
	check(tb, netns.Set(home))
	check(tb, err)
}

func (l *lab) wire(tb testing.TB, name string, other netns.NsHandle) {
	tb.Helper()
	in(tb, l.host, func() error {
		veth := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name}, PeerName: name, PeerNamespace: netlink.NsFd(other)}
		return netlink.LinkAdd(veth)
	})
	for _, ns := range []netns.NsHandle{l.host, other} {
		in(tb, ns, func() error {
			// Generated link-local addresses would stay tentative for a second.
			if err := sysctl("ipv6/conf/"+name+"/addr_gen_mode", "1"); err != nil {
				return err
			}
			for _, link := range []string{"lo", name} {
				dev, err := netlink.LinkByName(link)
				if err != nil {
					return err
				}
				if err := netlink.LinkSetUp(dev); err != nil {
					return err
				}
			}
			return nil
		})
	}
	// Neither end has a carrier until both are up.
	for _, ns := range []netns.NsHandle{l.host, other} {
		in(tb, ns, func() error {
			nstest.AwaitCarrier(tb, name)
			return nil
		})
	}
}

func sysctl(name, value string) error {
	return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0)
}

func (l *lab) address(tb testing.TB, ns netns.NsHandle, link string, addrs ...string) {
	tb.Helper()
	in(tb, ns, func() error {
		dev, err := netlink.LinkByName(link)
		if err != nil {
			return err
		}
		for _, s := range addrs {
			a, err := netlink.ParseAddr(s)
			if err != nil {
				return err
			}
			a.Flags = unix.IFA_F_NODAD
			if err := netlink.AddrAdd(dev, a); err != nil {
				return fmt.Errorf("add %s: %w", s, err)
			}
			awaitReachable(tb, a.IP)
		}
		return nil
	})
}

// awaitReachable waits until the kernel delivers packets to an address. For IPv6 that is later than it lists the
// address.
func awaitReachable(tb testing.TB, ip net.IP) {
	tb.Helper()
	poll.Until(tb, "a local route to "+ip.String(), func() bool {
		filter := &netlink.Route{Table: unix.RT_TABLE_LOCAL, Dst: netlink.NewIPNet(ip)}
		routes, err := netlink.RouteListFiltered(nl.GetIPFamily(ip), filter, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_DST)
		return err == nil && len(routes) > 0
	})
}

// addNeighbours adds permanent neighbour entries for host and peer, so that IP can be tested without ARP and neighbour
// discovery, and enables forwarding on the host.
func (l *lab) addNeighbours(tb testing.TB) {
	tb.Helper()
	var hostIf *net.Interface
	in(tb, l.host, func() (err error) {
		if err := errors.Join(sysctl("ipv4/ip_forward", "1"), sysctl("ipv6/conf/all/forwarding", "1")); err != nil {
			return err
		}
		hostIf, err = net.InterfaceByName("eth0")
		return err
	})
	l.hostMAC = hostIf.HardwareAddr
	in(tb, l.peer, func() (err error) {
		if l.peerIf, err = net.InterfaceByName("eth0"); err != nil {
			return err
		}
		if err := addDefaultRoutes(ownV4.String(), ownV6.String()); err != nil {
			return err
		}
		return neighbours(l.peerIf, l.hostMAC, ownV4, ownV6, vipV4, vip2V4, vipV6, vip2V6)
	})
	in(tb, l.host, func() error { return neighbours(hostIf, l.peerIf.HardwareAddr, peerV4, peerV6) })
	in(tb, l.far, func() error { return addDefaultRoutes("198.51.100.1", "2001:db8:1::1") })
}

func addDefaultRoutes(gateways ...string) error {
	for _, gateway := range gateways {
		if err := netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(gateway)}); err != nil {
			return fmt.Errorf("add a default route via %s: %w", gateway, err)
		}
	}
	return nil
}

func neighbours(ifi *net.Interface, mac net.HardwareAddr, addrs ...netip.Addr) error {
	for _, a := range addrs {
		n := &netlink.Neigh{LinkIndex: ifi.Index, State: netlink.NUD_PERMANENT, IP: a.AsSlice(), HardwareAddr: mac}
		if err := netlink.NeighSet(n); err != nil {
			return fmt.Errorf("add neighbour %s: %w", a, err)
		}
	}
	return nil
}

// nft runs the nft program in a namespace.
func nft(tb testing.TB, ns netns.NsHandle, input string) string {
	tb.Helper()
	need.Tools(tb, "nft")
	var out []byte
	in(tb, ns, func() (err error) {
		cmd := exec.Command("nft", "-f", "-")
		cmd.Stdin = strings.NewReader(input)
		if out, err = cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("nft %q: %w: %s", input, err, out)
		}
		return nil
	})
	return string(out)
}

func run(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

// create creates a fence on the lab's host.
func (l *lab) create(tb testing.TB, opts Options) *Fence {
	tb.Helper()
	f, err := Create(opts)
	check(tb, err)
	tb.Cleanup(f.Detach)
	return f
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// inTime calls try with the deadline of a lease. If this machine was so slow that the lease expired before try was
// done, it tries again with a longer lease.
func inTime(tb testing.TB, lease time.Duration, try func(end int64) error) {
	tb.Helper()
	err := try(after(lease))
	for errors.Is(err, ErrShut) || errors.Is(err, ErrStalled) {
		lease *= 2 // until it is longer than a fence accepts
		err = try(after(lease))
	}
	check(tb, err)
}

// after returns the time d from now.
func after(d time.Duration) int64 { return clock.Now() + int64(d) }
