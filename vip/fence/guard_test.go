package fence

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"vipd/e2e/poll"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// ip runs the ip program on the lab's host.
func (l *lab) ip(tb testing.TB, args string) {
	tb.Helper()
	in(tb, l.host, func() error { return run("ip", strings.Fields(args)...) })
}

// An administrator saves the rules of a running host with nft and loads them at the next boot.
func TestSavedRulesetLoads(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{Guard: vips2})
	check(t, f.Guard(vips2, vips2))
	check(t, f.Open(after(waitTimeout/2)))
	check(t, f.Pass(vips))
	check(t, f.Extend(after(waitTimeout))) // longer than the first timeout
	routing := NewRouting(slog.New(slog.DiscardHandler))
	check(t, routing.Pass(waitTimeout/2, waitTimeout/2))
	check(t, routing.Pass(waitTimeout, waitTimeout))
	defer routing.renewer.close()
	saved := nft(t, l.host, "list ruleset")
	nft(t, l.host, "flush ruleset")
	nft(t, l.host, saved)
	expires := regexp.MustCompile(` expires \w+`)
	loaded := nft(t, l.host, "list ruleset")
	if diff := cmp.Diff(expires.ReplaceAllString(saved, ""), expires.ReplaceAllString(loaded, "")); diff != "" {
		t.Errorf("the ruleset (-saved +loaded):\n%s", diff)
	}
	f = l.create(t, Options{})
	check(t, f.Verify())
	wantReplies(t, p, "replaced by the daemon", nil, slices.Concat(vips, vips2)...)
}

// Guarding does not depend on the interface of an address, nor on the program that added it.
func TestGuardIsIndependentOfInterface(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.30")
	for name, put := range map[string]string{
		"on loopback":          "address add 192.0.2.30/32 dev lo",
		"on another interface": "address add 192.0.2.30/32 dev eth1",
		"on the usual one":     "address add 192.0.2.30/24 dev eth0",
		"by a local route":     "route add local 192.0.2.30 dev lo",
		"by proxy ARP":         "route add 192.0.2.30 via 198.51.100.2",
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			p := l.prober(t)
			in(t, l.host, func() error {
				return errors.Join(sysctl("ipv4/conf/eth0/proxy_arp", "1"), sysctl("ipv4/neigh/eth0/proxy_delay", "0"))
			})
			in(t, l.peer, func() error { return neighbours(l.peerIf, l.hostMAC, addr) })
			l.ip(t, put)
			f := l.create(t, Options{})
			if before := p.replies(addr); len(before) == 0 {
				t.Fatal("no reply although the address is not guarded")
			}
			check(t, f.Guard([]netip.Addr{addr}, nil))
			wantReplies(t, p, "guarded", nil, addr)
		})
	}
}

// For a shared address, as behind a load balancer, only ARP and neighbour discovery are guarded.
func TestSharedAddress(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{Guard: vips})
	check(t, f.Guard(vips, vips))
	wantReplies(t, p, "not held", []string{"echo 192.0.2.10", "echo 2001:db8::10"}, vips...)
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	wantReplies(t, p, "held", all(vips...), vips...)
	check(t, f.Block(vips))
	check(t, f.Guard(vips, nil))
	wantReplies(t, p, "no longer shared", nil, vips...)
}

// The host is itself a client of a virtual IP, so it must receive the gratuitous ARP when the address moves.
func TestGratuitousARPIsReceived(t *testing.T) {
	peerVIP := netip.MustParseAddr("192.0.2.40")
	l := newLab(t)
	l.create(t, Options{Guard: []netip.Addr{peerVIP}})
	l.address(t, l.peer, "eth0", peerVIP.String()+"/24")
	receive := l.listen(t, l.peer, peerVIP)
	check(t, l.sendFrom(t, ownV4, peerVIP))
	if from := receive(waitTimeout); from != ownV4 {
		t.Fatalf("the peer receives from %v, want %v", from, ownV4)
	}
	moved := net.HardwareAddr{2, 0, 0, 0, 0, 9}
	in(t, l.peer, func() error {
		if err := sysctl("ipv4/conf/eth0/arp_notify", "1"); err != nil {
			return err
		}
		dev, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return netlink.LinkSetHardwareAddr(dev, moved)
	})
	poll.Until(t, "the host knows the new location of the address", func() (knows bool) {
		in(t, l.host, func() error {
			list, err := netlink.NeighList(0, unix.AF_INET)
			knows = slices.ContainsFunc(list, func(n netlink.Neigh) bool {
				return n.IP.String() == peerVIP.String() && n.HardwareAddr.String() == moved.String()
			})
			return err
		})
		return knows
	})
}

// An IPv6 connection continues to send from an address that was removed.
func TestSendsNothingFromAnAddressThatWasRemoved(t *testing.T) {
	l := newLab(t)
	f := l.create(t, Options{Guard: vips})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	receive := l.listen(t, l.peer, peerV6)
	var c *net.UDPConn
	in(t, l.host, func() (err error) {
		c, err = net.DialUDP("udp", &net.UDPAddr{IP: vipV6.AsSlice()}, &net.UDPAddr{IP: peerV6.AsSlice(), Port: 9})
		return err
	})
	defer c.Close()
	_, err := c.Write([]byte("x"))
	check(t, err)
	if from := receive(waitTimeout); from != vipV6 {
		t.Fatalf("the peer receives from %v, want %v", from, vipV6)
	}
	check(t, f.Block(vips))
	l.ip(t, "address delete 2001:db8::10/128 dev eth0")
	if _, err := c.Write([]byte("x")); !errors.Is(err, unix.EPERM) {
		t.Errorf("send on the old connection: %v, want EPERM", err)
	}
}
