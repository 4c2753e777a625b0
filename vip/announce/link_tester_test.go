package announce

import (
	"net/netip"
	"strings"
	"testing"

	"vipd/e2e/poll"
	"vipd/vip/internal/nstest"
)

// A switch port has a carrier at once, but starts to forward seconds later. Frames from the switch itself do not count.
func TestLinkTestWaitsForAForwardingPort(t *testing.T) {
	nstest.Enter(t)
	nstest.IP(t, "link add br0 type bridge stp_state 1 forward_delay 200 hello_time 100")
	nstest.IP(t, "link set br0 up")
	for _, host := range []string{"0", "1"} {
		nstest.Veth(t, "eth"+host, "port"+host)
		nstest.IP(t, "link set port"+host+" master br0")
	}
	neighbour4 := netip.MustParseAddr("10.0.0.5")
	neighbour6 := netip.MustParseAddr("fd00::5")
	nstest.IP(t, "address add 10.0.0.5/24 dev eth1")
	nstest.IP(t, "address add fd00::5/64 dev eth1 nodad")

	for _, neighbour := range []netip.Addr{neighbour4, neighbour6} {
		test, err := OpenLinkTest("eth0")
		if err != nil {
			t.Fatal(err)
		}
		defer test.Close()
		poll.Until(t, neighbour.String()+" replies", func() bool {
			if err := test.SendProbes([]netip.Addr{neighbour}); err != nil {
				t.Fatal(err)
			}
			return test.Received()
		})
		if !forwarding(t, "port0") { // the bridge is a host in this test, and replies as well
			t.Error("the link test passed before the port was forwarding")
		}
	}
}

// forwarding reports whether a port of a bridge forwards.
func forwarding(t *testing.T, port string) bool {
	t.Helper()
	return strings.Contains(nstest.IP(t, "-d link show "+port), " state forwarding ")
}
