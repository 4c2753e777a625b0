package announce

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netns"

	"vipd/vip/internal/nstest"
)

var sameIP = cmp.Options{cmp.Comparer(func(a, b netip.Addr) bool { return a == b }), cmp.AllowUnexported(announcement{})}

const (
	waitTimeout = 10 * time.Second
	quietPeriod = 50 * time.Millisecond // how long to wait for a frame that must not arrive
)

func open(t testing.TB, opts Options) *Announcer {
	t.Helper()
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Permit == nil {
		opts.Permit = func(netip.Addr) bool { return true }
	}
	if opts.Shared == nil {
		opts.Shared = func(netip.Addr) bool { return false }
	}
	a := New(opts)
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return a
}

// run calls Run in the namespace until the test ends.
func run(t *testing.T, a *Announcer, ns netns.NsHandle) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		if err := nstest.Join(ns); err != nil {
			done <- err
			return
		}
		if _, err := pin(); err != nil {
			done <- err
			return
		}
		done <- a.Run(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("run: %v", err)
		}
	})
}

func expectAnnouncements(t *testing.T, p tap, want ...announcement) {
	t.Helper()
	for i, w := range want {
		got, ok := p.next(t, waitTimeout)
		if !ok {
			t.Fatalf("received %d of %d announcements; %v is missing", i, len(want), w)
		}
		if diff := cmp.Diff(w, got, sameIP); diff != "" {
			t.Fatalf("announcement %d (-want +got):\n%s", i, diff)
		}
	}
}

func expectNothing(t *testing.T, p tap) {
	t.Helper()
	if got, ok := p.next(t, quietPeriod); ok {
		t.Errorf("unexpected announcement %v", got)
	}
}

func TestFirstRoundIsSentAtOnceAndInOrder(t *testing.T) {
	p, _ := newTap(t)
	a := open(t, Options{repeats: []time.Duration{}})
	nine := target("10.0.0.9")
	six := target("fd00::1")
	one := target("10.0.0.1")
	a.Announce([]Target{nine, six, one}) // without Run
	expectAnnouncements(t, p, announcement{"request", nine.Addr}, announcement{"advertisement", six.Addr},
		announcement{"request", one.Addr})
	expectNothing(t, p)
}

func TestOnce(t *testing.T) {
	p, _ := newTap(t)
	one := target("10.0.0.1")
	six := target("fd00::1")
	if err := Once("eth0", []netip.Addr{one.Addr, six.Addr}); err != nil {
		t.Fatal(err)
	}
	expectAnnouncements(t, p, announcement{"request", one.Addr}, announcement{"advertisement", six.Addr})
	expectNothing(t, p)
	if err := Once("eth7", []netip.Addr{one.Addr}); err == nil {
		t.Error("no error for an interface that does not exist")
	}
}

func TestRepeats(t *testing.T) {
	p, ns := newTap(t)
	a := open(t, Options{repeats: []time.Duration{time.Millisecond, 2 * time.Millisecond}})
	run(t, a, ns)
	one := target("10.0.0.1")
	a.Announce([]Target{one})
	expectAnnouncements(t, p, announcement{"request", one.Addr}, announcement{"reply", one.Addr},
		announcement{"request", one.Addr})
	expectNothing(t, p)
}

func TestForwardingHostSetsTheRouterFlag(t *testing.T) {
	p, _ := newTap(t)
	a := open(t, Options{})
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/eth0/forwarding", []byte("1"), 0); err != nil {
		t.Fatal(err)
	}
	six := target("fd00::1")
	a.Announce([]Target{six})
	expectAnnouncements(t, p, announcement{"router's advertisement", six.Addr})
}

func TestStop(t *testing.T) {
	p, ns := newTap(t)
	var repeats []time.Duration
	for i := range 100 {
		repeats = append(repeats, time.Duration(i)*time.Millisecond)
	}
	a := open(t, Options{repeats: repeats})
	run(t, a, ns)
	one := target("10.0.0.1")
	two := target("10.0.0.2")
	after := target("10.0.0.3")
	a.Announce([]Target{one, two})
	a.Stop([]netip.Addr{one.Addr, two.Addr})
	a.Announce([]Target{after})
	for stopped := false; !stopped; {
		got, ok := p.next(t, waitTimeout)
		if !ok {
			t.Fatal("the announcement after Stop did not arrive")
		}
		stopped = got.ip == after.Addr
	}
	for got, ok := p.next(t, quietPeriod); ok; got, ok = p.next(t, quietPeriod) {
		if got.ip != after.Addr {
			t.Fatalf("received %v after Stop", got)
		}
	}
}

func TestPermit(t *testing.T) {
	p, ns := newTap(t)
	one := target("10.0.0.1")
	two := target("10.0.0.2")
	a := open(t, Options{
		repeats: []time.Duration{time.Millisecond},
		Permit:  func(ip netip.Addr) bool { return ip != one.Addr },
	})
	run(t, a, ns)
	a.Announce([]Target{one, two})
	expectAnnouncements(t, p, announcement{"request", two.Addr}, announcement{"reply", two.Addr})
	expectNothing(t, p)
}

func TestChangedMACIsAnnounced(t *testing.T) {
	p, _ := newTap(t)
	a := open(t, Options{})
	one := target("10.0.0.1")
	a.Announce([]Target{one})
	expectAnnouncements(t, p, announcement{"request", one.Addr})
	nstest.IP(t, "link set eth0 address 02:00:00:00:00:42")
	p.mac = net.HardwareAddr{2, 0, 0, 0, 0, 0x42}
	a.Announce([]Target{one})
	expectAnnouncements(t, p, announcement{"request", one.Addr})
}

func TestInterfaceDisappearsAndReturns(t *testing.T) {
	p, _ := newTap(t)
	var log bytes.Buffer
	a := open(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), repeats: []time.Duration{}})
	one := target("10.0.0.1")
	two := target("10.0.0.2")
	a.Announce([]Target{one, two})
	expectAnnouncements(t, p, announcement{"request", one.Addr}, announcement{"request", two.Addr})

	nstest.IP(t, "link set eth0 down")
	a.Announce([]Target{one, two})
	nstest.IP(t, "link set eth0 up")
	nstest.AwaitCarrier(t, "eth0")
	a.Announce([]Target{one})
	expectAnnouncements(t, p, announcement{"request", one.Addr})

	nstest.IP(t, "link delete eth0")
	a.Announce([]Target{one, two})
	p = addTap(t)
	a.Announce([]Target{one})
	expectAnnouncements(t, p, announcement{"request", one.Addr})

	nstest.IP(t, "link delete eth0") // and add it again before the Announcer notices
	p = addTap(t)
	a.Announce([]Target{one})
	expectAnnouncements(t, p, announcement{"request", one.Addr})
	if lines := strings.Count(log.String(), "\n"); lines != 4 {
		t.Errorf("logged %d lines, want one for each of down, up, gone, back:\n%s", lines, log.String())
	}
}

func TestInterfacesWithoutNeighboursAreSkipped(t *testing.T) {
	p, _ := newTap(t)
	var log bytes.Buffer
	a := open(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	nstest.IP(t, "link set eth0 arp off")
	a.Announce([]Target{target("10.0.0.1"), {Addr: netip.MustParseAddr("10.0.0.2"), Interface: "lo"}})
	expectNothing(t, p)
	if log.Len() > 0 {
		t.Errorf("unexpected log output: %s", log.String())
	}
}

func TestLargeBurst(t *testing.T) {
	p, ns := newTap(t)
	a := open(t, Options{repeats: []time.Duration{20 * time.Millisecond}})
	run(t, a, ns)
	var targets []Target
	for ip := netip.MustParseAddr("10.1.0.1"); len(targets) < 2000; ip = ip.Next() {
		targets = append(targets, Target{Addr: ip, Interface: "eth0"})
	}
	start := time.Now()
	a.Announce(targets)
	t.Logf("announced %d in %v", len(targets), time.Since(start))
	rounds := map[string][]netip.Addr{}
	for range 2 * len(targets) {
		got, ok := p.next(t, waitTimeout)
		if !ok {
			break
		}
		rounds[got.form] = append(rounds[got.form], got.ip)
	}
	for _, form := range []string{"request", "reply"} {
		if len(rounds[form]) != len(targets) {
			t.Fatalf("received %d of %d announcements of type %s", len(rounds[form]), len(targets), form)
		}
		for i, ip := range rounds[form] {
			if ip != targets[i].Addr {
				t.Fatalf("%s %d is for %s, want %s", form, i, ip, targets[i].Addr)
			}
		}
	}
}
