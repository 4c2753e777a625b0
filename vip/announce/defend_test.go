package announce

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"pgregory.net/rapid"

	"vipd/vip/internal/nstest"
)

var stranger = source{mac: net.HardwareAddr{2, 0, 0, 0, 0, 99}}

// Two hosts that answer each other's announcements must stop at some point.
func TestClaimsAreAnsweredAtOnceAndThenSeldom(t *testing.T) {
	c, start := claims{}, time.Unix(1000, 0)
	claim := func(after time.Duration, by net.HardwareAddr) Conflict {
		return Conflict{target("10.0.0.1"), by, start.Add(after)}
	}
	other := net.HardwareAddr{2, 0, 0, 0, 0, 98}
	for _, step := range []struct {
		after        time.Duration
		by           net.HardwareAddr
		answer, news bool
	}{
		{0, stranger.mac, true, true},
		{time.Millisecond, stranger.mac, false, false},
		{9 * time.Second, other, false, true},
		{10 * time.Second, other, true, false},
		{19 * time.Second, other, false, false},
		{2 * time.Minute, other, true, true},
	} {
		if answer, news := c.add(claim(step.after, step.by)); answer != step.answer || news != step.news {
			t.Errorf("after %v: answer %v, news %v", step.after, answer, news)
		}
	}
	if told := c.recent(start.Add(2 * time.Minute)); len(told) != 1 || !slices.Equal(told[0].MAC, other) {
		t.Errorf("tells of %v", told)
	}
	if told := c.recent(start.Add(4 * time.Minute)); len(told) != 0 {
		t.Errorf("still tells of %v", told)
	}
}

// A filter accepts claims to all addresses. It is exact, unless that would take too many instructions.
func TestClaimFilter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		numbers := rapid.SliceOfN(rapid.Uint32Range(0, 1000), 0, 2*maxFiltered).Draw(t, "numbers")
		var addrs []netip.Addr
		for _, n := range numbers {
			addrs = append(addrs, netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}))
		}
		program := claimFilter(addrs, false)
		if len(program) > 2*maxFiltered+3 {
			t.Fatalf("%d instructions", len(program))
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
			if claimed && length == 0 || !claimed && length > 0 && len(numbers) <= maxFiltered {
				t.Fatalf("10.0.%d.%d: accepts %d bytes, with %v", n>>8, byte(n), length, numbers)
			}
		}
	})
}

// A host was stopped between calling Permit and sending. When it continues, it announces an address that another host
// has taken over. The other host detects that and corrects it.
func TestHolderAnswersAClaim(t *testing.T) {
	p, ns := cable(t)
	shared := netip.MustParseAddr("10.0.0.7")
	a := open(t, Options{repeats: []time.Duration{}, Shared: func(ip netip.Addr) bool { return ip == shared }})
	run(t, a, ns)
	four, six := target("10.0.0.1"), target("fd00::1")
	nstest.IP(t, "address add fd00::1/64 dev eth0 nodad") // a raw socket receives only what the host itself accepts
	a.Announce([]Target{four, six, {Addr: shared, Interface: "eth0"}})
	expectHeard(t, p, heard{"request", four.Addr}, heard{"advertisement", six.Addr}, heard{"request", shared})

	claim := func(ip netip.Addr) {
		t.Helper()
		frame, err := stranger.frame(ip, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.conn.WriteTo(frame, &packet.Addr{HardwareAddr: net.HardwareAddr(frame[:6])}); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		of   Target
		form string
	}{{four, "request"}, {six, "advertisement"}} {
		for deadline := time.Now().Add(long); ; { // until Run has opened its sockets
			if claim(c.of.Addr); time.Now().After(deadline) {
				t.Fatalf("a claim of %s is not answered", c.of.Addr)
			}
			if got, ok := p.next(t, short); ok {
				if got.ip != c.of.Addr || got.form != c.form {
					t.Fatalf("heard %v", got)
				}
				break
			}
		}
		claim(c.of.Addr)
	}
	claim(shared)
	claim(netip.MustParseAddr("10.0.0.2"))
	expectSilence(t, p)
	told := a.Conflicts()
	if len(told) != 2 || told[0].Addr != four.Addr || told[1].Addr != six.Addr || !slices.Equal(told[0].MAC, stranger.mac) {
		t.Errorf("tells of %v", told)
	}

	a.Stop([]netip.Addr{four.Addr})
	claim(four.Addr)
	expectSilence(t, p)
	if told := a.Conflicts(); len(told) != 1 {
		t.Errorf("after one is held no more it tells of %v", told)
	}
}

// An address went to another host and came back, before this one had time for what it had received.
func TestFormerHolderIsNoClaimant(t *testing.T) {
	cable(t)
	a := open(t, Options{Shared: func(netip.Addr) bool { return false }})
	eth0, err := net.InterfaceByName("eth0")
	if err != nil {
		t.Fatal(err)
	}
	four := target("10.0.0.1")
	claim := received{ip: four.Addr, by: stranger.mac, index: eth0.Index, at: time.Now()}
	a.Announce([]Target{four})
	if a.handleClaim(claim); len(a.Conflicts()) != 0 {
		t.Errorf("tells of %v", a.Conflicts())
	}
	claim.at = time.Now()
	if a.handleClaim(claim); len(a.Conflicts()) != 1 {
		t.Errorf("tells of %v after a new claim", a.Conflicts())
	}
}
