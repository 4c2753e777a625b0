package announce

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"vipd/vip/internal/nstest"
)

// Resolve returns the MAC addresses as soon as all replies have arrived.
func TestResolve(t *testing.T) {
	nstest.Enter(t)
	nstest.Veth(t, "eth0", "eth1") // this host is at both ends, and replies on eth1
	nstest.IP(t, "address add 10.0.0.5/24 dev eth1")
	nstest.IP(t, "address add 10.0.0.6/24 dev eth1")
	eth1, err := net.InterfaceByName("eth1")
	if err != nil {
		t.Fatal(err)
	}
	known := []netip.Addr{netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("10.0.0.6")}
	found, err := Resolve(t.Context(), "eth0", known, nil, time.Minute)
	if err != nil || len(found) != 2 || found[known[0]].String() != eth1.HardwareAddr.String() {
		t.Errorf("Resolve() = %v, %v; want eth1's MAC address for both", found, err)
	}
	// No host has the third address, so Resolve times out. It must still return the replies that are already queued.
	found = nil
	withUnknown := append(known, netip.MustParseAddr("10.0.0.7"))
	for deadline := time.Now().Add(waitTimeout); len(found) != 2; {
		found, err = Resolve(t.Context(), "eth0", withUnknown, nil, 1)
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("Resolve() with an unused address = %v, %v; want the other two", found, err)
		}
	}
}

// A request updates the neighbours' caches with its sender, so it must never be sent from a virtual IP.
func TestResolveNeverSendsFromAVirtualIP(t *testing.T) {
	nstest.Enter(t)
	nstest.Veth(t, "eth0", "eth1")
	wantSenders := func(want ...string) {
		t.Helper()
		own, err := nonVirtualAddresses("eth0", map[netip.Addr]bool{netip.MustParseAddr("10.9.0.3"): true})
		if err != nil {
			t.Fatal(err)
		}
		if from := sendersOf(own, netip.MustParseAddr("10.9.0.1")); fmt.Sprint(from) != fmt.Sprint(want) {
			t.Errorf("senders = %v, want %v", from, want)
		}
	}
	wantSenders("0.0.0.0")
	nstest.IP(t, "address add 10.9.0.3/24 dev eth0")
	wantSenders("0.0.0.0")
	nstest.IP(t, "address add 192.0.2.9/24 dev eth0")
	wantSenders("192.0.2.9", "0.0.0.0")
	nstest.IP(t, "address add 10.9.0.4/24 dev eth0")
	wantSenders("10.9.0.4")
}
