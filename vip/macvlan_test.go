package vip

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/vip/internal/nstest"
)

// The addresses on a macvlan belong to a network that the host also reaches through the parent interface. The host's
// own connections keep using the parent, also after its own address was removed and added again.
func TestVirtualMACKeepsParentRoutes(t *testing.T) {
	for _, c := range []struct{ family, own, virtual, neighbour string }{
		{"-4", "10.0.0.1/24", "10.0.0.5/24", "10.0.0.9"},
		{"-6", "fd00::1/64", "fd00::5/64", "fd00::9"},
	} {
		t.Run(c.family, func(t *testing.T) {
			h := openHost(t)
			nstest.IP(t, "link add vrrp.7 link eth0 address 00:00:5e:00:01:07 type macvlan mode private")
			nstest.IP(t, "link set vrrp.7 addrgenmode none")
			nstest.IP(t, "link set vrrp.7 up")
			own := c.own
			if c.family == "-6" {
				own += " nodad"
			}
			nstest.IP(t, "address add dev eth0 "+own)
			before := nstest.IP(t, c.family+" route show")
			virtual := addrOn(c.virtual, "vrrp.7")
			set(t, h, virtual)
			for _, when := range []string{"initially", "after restoring the host's address"} {
				if route := nstest.IP(t, "route get "+c.neighbour); !strings.Contains(route, " dev eth0 ") {
					t.Errorf("%s, connections are routed through the virtual MAC: %s", when, route)
				}
				nstest.IP(t, "address del "+c.own+" dev eth0")
				set(t, h, virtual)
				if route := nstest.IP(t, "route get "+c.neighbour); !strings.Contains(route, " dev vrrp.7 ") {
					t.Errorf("no route through the macvlan while the parent has no address: %s", route)
				}
				nstest.IP(t, "address add dev eth0 "+own)
			}
			set(t, h)
			if diff := cmp.Diff(before, nstest.IP(t, c.family+" route show")); diff != "" {
				t.Errorf("the host's own routes changed (-before +after):\n%s", diff)
			}
		})
	}
}
