package announce

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"vipd/vip/internal/nstest"
)

// Probe finds hosts that use an address, and hosts that probe for it at the same time.
func TestProbe(t *testing.T) {
	ns := nstest.Enter(t)
	nstest.Veth(t, "eth0", "eth1") // this host is at both ends, and replies on eth1
	used4 := netip.MustParseAddr("10.0.0.5")
	used6 := netip.MustParseAddr("fd00::5")
	free4 := netip.MustParseAddr("10.0.0.6")
	free6 := netip.MustParseAddr("fd00::6")
	nstest.IP(t, "address add 10.0.0.5/24 dev eth1")
	nstest.IP(t, "address add fd00::5/64 dev eth1 nodad")
	used, err := Probe(t.Context(), "eth0", []netip.Addr{used4, free4, used6, free6}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(used) != 2 || used[used4] == nil || used[used6] == nil {
		t.Errorf("Probe() = %v, want %v and %v", used, used4, used6)
	}
	if used, err := Probe(t.Context(), "lo", []netip.Addr{free4}, nil); err != nil || len(used) > 0 {
		t.Errorf("Probe(lo) = %v, %v; want nothing", used, err)
	}
	probeFromBoth := func(members []net.HardwareAddr) (a, b int) {
		counts := make(chan int)
		for _, name := range []string{"eth0", "eth1"} {
			go func() {
				if err := nstest.Join(ns); err != nil {
					t.Error(err)
				}
				used, err := Probe(t.Context(), name, []netip.Addr{free4, free6}, members)
				if err != nil {
					t.Error(err)
				}
				counts <- len(used)
			}()
		}
		return <-counts, <-counts
	}
	a, b := probeFromBoth(nil)
	// Retry if one host finished before the other began.
	for deadline := time.Now().Add(waitTimeout); a+b == 0 && time.Now().Before(deadline); {
		a, b = probeFromBoth(nil)
	}
	if a+b != 2 || a == 1 {
		t.Errorf("two hosts probe for two addresses and find %d and %d in use; want one host to get both", a, b)
	}
	var members []net.HardwareAddr
	for _, name := range []string{"eth0", "eth1"} {
		link, err := net.InterfaceByName(name)
		if err != nil {
			t.Fatal(err)
		}
		members = append(members, link.HardwareAddr)
	}
	if a, b := probeFromBoth(members); a+b != 0 {
		t.Errorf("two members probe for two free addresses and find %d and %d in use", a, b)
	}
}
