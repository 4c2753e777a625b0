package vip

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/vip/internal/nstest"
)

// Gateways finds the gateways of IPv4 and IPv6 among other routes. A missing default route is not an error.
func TestGateways(t *testing.T) {
	h := openHost(t)
	wantGateways := func(want ...string) {
		t.Helper()
		got, err := h.Gateways()
		if err != nil {
			t.Fatal(err)
		}
		var texts []string
		for _, ip := range got {
			texts = append(texts, ip.String())
		}
		if diff := cmp.Diff(want, texts); diff != "" {
			t.Errorf("gateways (-want +got):\n%s", diff)
		}
	}
	wantGateways()
	nstest.IP(t, "addr add 10.0.0.11/24 dev eth0")
	nstest.IP(t, "addr add fd00::11/64 dev eth0 nodad")
	nstest.IP(t, "route add 198.51.100.0/24 via 10.0.0.2")
	wantGateways()
	nstest.IP(t, "route add default via 10.0.0.1")
	nstest.IP(t, "-6 route add default via fd00::1")
	wantGateways("10.0.0.1", "fd00::1")
	nstest.IP(t, "route replace unreachable default")
	wantGateways("fd00::1")
}
