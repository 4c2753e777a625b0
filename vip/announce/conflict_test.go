package announce

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"vipd/vip/internal/nstest"
)

var otherHost = source{mac: net.HardwareAddr{2, 0, 0, 0, 0, 99}}

// Two hosts that both defend an address must not flood the link.
func TestDefenceIsImmediateAndThenRateLimited(t *testing.T) {
	c := conflictTable{}
	start := time.Unix(1000, 0)
	claim := func(after time.Duration, mac net.HardwareAddr) Conflict {
		return Conflict{target("10.0.0.1"), mac, start.Add(after)}
	}
	other := net.HardwareAddr{2, 0, 0, 0, 0, 98}
	for _, step := range []struct {
		after         time.Duration
		mac           net.HardwareAddr
		defend, isNew bool
	}{
		{0, otherHost.mac, true, true},
		{time.Millisecond, otherHost.mac, false, false},
		{9 * time.Second, other, false, false},
		{10 * time.Second, other, true, true},
		{19 * time.Second, other, false, false},
		{2 * time.Minute, other, true, true},
	} {
		defend, isNew := c.add(claim(step.after, step.mac))
		if defend != step.defend || isNew != step.isNew {
			t.Errorf("add() after %v = %t, %t; want %t, %t", step.after, defend, isNew, step.defend, step.isNew)
		}
	}
	if got := c.recent(start.Add(2 * time.Minute)); len(got) != 1 || !slices.Equal(got[0].MAC, other) {
		t.Errorf("recent conflicts = %v, want one with %v", got, other)
	}
	if got := c.recent(start.Add(4 * time.Minute)); len(got) != 0 {
		t.Errorf("expired conflicts are still reported: %v", got)
	}
}

// The filter accepts packets about every watched address. It is exact unless that would take too many instructions.
func TestConflictFilter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		numbers := rapid.SliceOfN(rapid.Uint32Range(0, 1000), 0, 2*maxFiltered).Draw(t, "numbers")
		var addrs []netip.Addr
		for _, n := range numbers {
			addrs = append(addrs, netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}))
		}
		program := conflictFilter(addrs, false)
		if len(program) > 2*maxFiltered+3 {
			t.Fatalf("the filter is too long: %d instructions", len(program))
		}
		filter, err := bpf.NewVM(program)
		if err != nil {
			t.Fatal(err)
		}
		for n := range uint32(1001) {
			packet := make([]byte, 42)
			copy(packet[28:], []byte{10, 0, byte(n >> 8), byte(n)})
			length, err := filter.Run(packet)
			if err != nil {
				t.Fatal(err)
			}
			claimed := slices.Contains(numbers, n)
			missed := claimed && length == 0
			spurious := !claimed && length > 0 && len(numbers) <= maxFiltered
			if missed || spurious {
				t.Fatalf("10.0.%d.%d: the filter accepts %d bytes; watched: %v", n>>8, byte(n), length, numbers)
			}
		}
	})
}

// A host was stopped between calling Permit and sending. When it continues, it announces an address that another host
// has taken over. The other host detects that and corrects it.
func TestHolderDefendsItsAddress(t *testing.T) {
	p, ns := newTap(t)
	shared := netip.MustParseAddr("10.0.0.7")
	a := open(t, Options{repeats: []time.Duration{}, Shared: func(ip netip.Addr) bool { return ip == shared }})
	run(t, a, ns)
	four := target("10.0.0.1")
	six := target("fd00::1")
	nstest.IP(t, "address add fd00::1/64 dev eth0 nodad") // a raw socket receives only what the host itself accepts
	a.Announce([]Target{four, six, {Addr: shared, Interface: "eth0"}})
	expectAnnouncements(t, p, announcement{"request", four.Addr}, announcement{"advertisement", six.Addr},
		announcement{"request", shared})

	claim := func(ip netip.Addr) {
		t.Helper()
		frame, err := otherHost.frame(ip, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.conn.WriteTo(frame, &packet.Addr{HardwareAddr: net.HardwareAddr(frame[:6])}); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		target Target
		form   string
	}{{four, "request"}, {six, "advertisement"}} {
		for deadline := time.Now().Add(waitTimeout); ; { // until Run has opened its sockets
			claim(c.target.Addr)
			if time.Now().After(deadline) {
				t.Fatalf("%s is not defended", c.target.Addr)
			}
			if got, ok := p.next(t, quietPeriod); ok {
				if got.ip != c.target.Addr || got.form != c.form {
					t.Fatalf("unexpected announcement %v", got)
				}
				break
			}
		}
		claim(c.target.Addr)
	}
	claim(shared)
	claim(netip.MustParseAddr("10.0.0.2"))
	expectNothing(t, p)
	got := a.Conflicts()
	if len(got) != 2 || got[0].Addr != four.Addr || got[1].Addr != six.Addr || !slices.Equal(got[0].MAC, otherHost.mac) {
		t.Errorf("Conflicts = %v, want one for each unshared address", got)
	}

	a.Stop([]netip.Addr{four.Addr})
	claim(four.Addr)
	expectNothing(t, p)
	if got := a.Conflicts(); len(got) != 1 {
		t.Errorf("Conflicts after Stop = %v, want one", got)
	}
}

// A router lowers the hop limit, so an attacker behind one cannot claim an address (RFC 4861 section 7.1.2).
func TestAdvertisementFromBehindARouterIsIgnored(t *testing.T) {
	p, _ := newTap(t)
	claimed, control := netip.MustParseAddr("fd00::1"), netip.MustParseAddr("fd00::2")
	nstest.IP(t, "address add fd00::9/64 dev eth0 nodad")
	conflicts, err := openListener(true)
	if err != nil {
		t.Fatal(err)
	}
	defer conflicts.file.Close()
	probes, err := listenOn("eth0", unix.ETH_P_ALL, resolutionFilter)
	if err := errors.Join(err, conflicts.setAddresses([]netip.Addr{claimed, control})); err != nil {
		t.Fatal(err)
	}
	defer probes.Close()

	const hopLimitAt = 14 + 7
	for _, ip := range []netip.Addr{claimed, control} {
		frame, err := otherHost.frame(ip, 0)
		if err != nil {
			t.Fatal(err)
		}
		if ip == claimed {
			frame[hopLimitAt]--
		}
		if _, err := p.conn.WriteTo(frame, &packet.Addr{HardwareAddr: net.HardwareAddr(frame[:6])}); err != nil {
			t.Fatal(err)
		}
	}
	_ = conflicts.file.SetReadDeadline(time.Now().Add(waitTimeout))
	if first, err := conflicts.next(); first.ip != control {
		t.Errorf("the first conflict is about %v (error %v), want %v", first.ip, err, control)
	}
	for frame := range probes.queued() {
		if ip, _, _ := parseAddressUse(frame); ip == claimed {
			t.Errorf("a probe takes %v for used", ip)
		}
	}
}

// An address moves away and back before this host has processed the other holder's announcement.
func TestFormerHolderIsNoConflict(t *testing.T) {
	newTap(t)
	a := open(t, Options{Shared: func(netip.Addr) bool { return false }})
	eth0, err := net.InterfaceByName("eth0")
	if err != nil {
		t.Fatal(err)
	}
	four := target("10.0.0.1")
	claim := received{ip: four.Addr, mac: otherHost.mac, index: eth0.Index, at: time.Now()}
	a.Announce([]Target{four})
	a.handleConflict(claim)
	if got := a.Conflicts(); len(got) != 0 {
		t.Errorf("Conflicts after a stale packet = %v, want none", got)
	}
	claim.at = time.Now()
	a.handleConflict(claim)
	if got := a.Conflicts(); len(got) != 1 {
		t.Errorf("Conflicts after a fresh packet = %v, want one", got)
	}
}
