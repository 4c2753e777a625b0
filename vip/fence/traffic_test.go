package fence

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"vipd/e2e/poll"
	"vipd/vip/internal/nstest"
)

// sendFrom sends a datagram from an address of the host to the peer.
func (l *lab) sendFrom(tb testing.TB, from, to netip.Addr) (err error) {
	tb.Helper()
	in(tb, l.host, func() error {
		err = sendUDP(from, to)
		return nil
	})
	return err
}

// sendUDP sends a datagram to the discard port, in the namespace of the calling thread.
func sendUDP(from, to netip.Addr) error {
	d := net.Dialer{}
	if from.IsValid() {
		d.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	c, err := d.Dial("udp", netip.AddrPortFrom(to, 9).String())
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Write([]byte("x"))
	return err
}

func TestNothingLeavesFromAShutAddress(t *testing.T) {
	l := newLab(t)
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	pairs := map[netip.Addr]netip.Addr{vipV4: peerV4, vipV6: peerV6}
	for from, to := range pairs {
		check(t, l.sendFrom(t, from, to))
	}
	check(t, f.Shut())
	for from, to := range pairs {
		if err := l.sendFrom(t, from, to); !errors.Is(err, unix.EPERM) {
			t.Errorf("send from %s while shut: %v, want EPERM", from, err)
		}
	}
	check(t, l.sendFrom(t, ownV4, peerV4))
	check(t, l.sendFrom(t, ownV6, peerV6))
	c, err := f.Counters()
	check(t, err)
	if diff := cmp.Diff(Counters{IPv4Out: 1, IPv6Out: 1}, c); diff != "" {
		t.Errorf("counters (-want +got):\n%s", diff)
	}
}

// With these sysctls, the kernel itself announces the addresses of an interface whose MAC address changes.
func TestKernelAnnouncementOfAShutAddress(t *testing.T) {
	l := newLab(t)
	f := l.create(t, Options{})
	check(t, f.Pass(vips))
	in(t, l.host, func() error {
		err := errors.Join(sysctl("ipv4/conf/eth0/arp_notify", "1"), sysctl("ipv6/conf/eth0/ndisc_notify", "1"))
		if err != nil {
			return err
		}
		dev, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return netlink.LinkSetHardwareAddr(dev, net.HardwareAddr{2, 0, 0, 0, 0, 9})
	})
	poll.Until(t, "announcements are dropped", func() bool {
		c, err := f.Counters()
		check(t, err)
		return c.ARPOut == 1 && c.IPv6Out == 1
	})
}

// A renewal must not drop a packet that is traversing the rules at the same time.
func TestExtendDropsNothing(t *testing.T) {
	l := newLab(t)
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	stop := make(chan struct{})
	extended := make(chan error)
	go func() {
		if err := nstest.Join(l.host); err != nil {
			extended <- err
			return
		}
		for {
			select {
			case <-stop:
				extended <- nil
				return
			default:
			}
			if err := f.Extend(after(waitTimeout)); err != nil {
				extended <- err
				return
			}
		}
	}()
	in(t, l.host, func() error {
		d := net.Dialer{LocalAddr: net.UDPAddrFromAddrPort(netip.AddrPortFrom(vipV4, 0))}
		c, err := d.Dial("udp", netip.AddrPortFrom(farV4, 9).String())
		if err != nil {
			return err
		}
		defer c.Close()
		for range 100_000 {
			if _, err := c.Write([]byte("x")); errors.Is(err, unix.EPERM) {
				break // the counter shows it
			}
		}
		return nil
	})
	close(stop)
	check(t, <-extended)
	c, err := f.Counters()
	check(t, err)
	if diff := cmp.Diff(Counters{}, c); diff != "" {
		t.Errorf("counters (-want +got):\n%s", diff)
	}
}

// Closing a connection waits for the nftables lock, and monitoring reads the counters all the time.
func TestCountersReuseTheConnection(t *testing.T) {
	f := newLab(t).create(t, Options{})
	_, err := f.Counters()
	check(t, err)
	first := f.reader.conn
	_, err = f.Counters()
	check(t, err)
	if first == nil || f.reader.conn != first {
		t.Error("the second call opened a new connection")
	}
}

func TestCounters(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{Guard: vips})
	wantReplies(t, p, "shut", nil, vips...)
	c, err := f.Counters()
	check(t, err)
	// The echo requests are dropped on their way in, and the ARP reply and neighbour advertisement on their way out.
	if diff := cmp.Diff(Counters{ARPOut: 1, IPv4In: 1, IPv6In: 1, IPv6Out: 1}, c); diff != "" {
		t.Errorf("counters (-want +got):\n%s", diff)
	}
}

func TestForwardedTrafficPasses(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{})
	check(t, f.Pass(vips))
	got := p.query("echo", []netip.Addr{vipV4}, farV4, p.sendEcho4, p.readEcho4)
	if diff := cmp.Diff([]string(nil), got); diff != "" {
		t.Errorf("replies before the far host's (-want +got):\n%s", diff)
	}
	wantReplies(t, p, "shut", nil, vips...)
}

// listen returns a function that waits for a datagram and returns its source address.
func (l *lab) listen(tb testing.TB, ns netns.NsHandle, addr netip.Addr) func(time.Duration) netip.Addr {
	tb.Helper()
	var c *net.UDPConn
	in(tb, ns, func() (err error) {
		c, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 9)))
		return err
	})
	tb.Cleanup(func() { c.Close() })
	return func(wait time.Duration) netip.Addr {
		c.SetReadDeadline(time.Now().Add(wait))
		_, from, _ := c.ReadFromUDPAddrPort(make([]byte, 9))
		return from.Addr()
	}
}
