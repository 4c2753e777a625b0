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
	used4, used6 := netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("fd00::5")
	free4, free6 := netip.MustParseAddr("10.0.0.6"), netip.MustParseAddr("fd00::6")
	nstest.IP(t, "address add 10.0.0.5/24 dev eth1")
	nstest.IP(t, "address add fd00::5/64 dev eth1 nodad")
	used, err := Probe(t.Context(), "eth0", []netip.Addr{used4, free4, used6, free6}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(used) != 2 || used[used4] == nil || used[used6] == nil {
		t.Errorf("in use: %v", used)
	}
	if used, err := Probe(t.Context(), "lo", []netip.Addr{free4}, nil); err != nil || len(used) > 0 {
		t.Errorf("on lo: %v, %v", used, err)
	}
	bothAsk := func(friends []net.HardwareAddr) (a, b int) {
		both := make(chan int)
		for _, name := range []string{"eth0", "eth1"} {
			go func() {
				if err := nstest.Join(ns); err != nil {
					t.Error(err)
				}
				used, err := Probe(t.Context(), name, []netip.Addr{free4, free6}, friends)
				if err != nil {
					t.Error(err)
				}
				both <- len(used)
			}()
		}
		return <-both, <-both
	}
	a, b := bothAsk(nil)
	for late := time.Now().Add(long); a+b == 0 && time.Now().Before(late); { // one was done before the other began
		a, b = bothAsk(nil)
	}
	if a+b != 2 || a == 1 {
		t.Errorf("two hosts probe for two addresses and find %d and %d in use; want one host to get both", a, b)
	}
	var friends []net.HardwareAddr
	for _, name := range []string{"eth0", "eth1"} {
		link, err := net.InterfaceByName(name)
		if err != nil {
			t.Fatal(err)
		}
		friends = append(friends, link.HardwareAddr)
	}
	if a, b := bothAsk(friends); a+b != 0 {
		t.Errorf("two members probe for two free addresses and find %d and %d in use", a, b)
	}
}
