package cluster

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
)

// A node keeps its address as long as the host has it. After that it waits for the address that the node file names, or else
// follows the default route.
func TestOwnAddress(t *testing.T) {
	a, b, none := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.Addr{}
	for _, tt := range []struct {
		name     string
		is       address
		has      bool
		byRoute  netip.Addr
		moves    netip.Addr
		waitsFor string
	}{
		{"there", address{named: true, at: a}, true, b, none, ""},
		{"there again", address{named: true, at: a, missing: clustertest.At}, true, b, none, ""},
		{"named and gone", address{named: true, at: a}, false, b, none, "the address 10.0.0.1 (listen): no interface has it"},
		{"by the route, and still there", address{at: a}, true, b, none, ""},
		{"by the route, another one", address{at: a}, false, b, b, ""},
		{"by the route, none", address{at: a}, false, none, none, "the address 10.0.0.1, or another one with a default route: no interface has one"},
		{"never had one", address{}, false, none, none, "an address with a default route; or set `listen` in the node file"},
		{"the first one", address{missing: clustertest.At}, false, b, b, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			is, now := tt.is, clustertest.At.Add(time.Hour)
			if moves := is.observe(now, tt.has, tt.byRoute); moves != tt.moves {
				t.Errorf("moves to %v, want %v", moves, tt.moves)
			}
			w := is.waiting()
			if w == nil && tt.waitsFor == "" {
				return
			}
			if w == nil || w.For != tt.waitsFor || !w.Since.Equal(now) {
				t.Errorf("waits for %+v, want %q since now", w, tt.waitsFor)
			}
			is.observe(now.Add(time.Hour), tt.has, tt.byRoute)
			if later := is.waiting(); !later.Since.Equal(now) {
				t.Errorf("says an hour later that it waits since %v", later.Since)
			}
		})
	}
}
