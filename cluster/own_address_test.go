package cluster

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
)

// A node keeps its address as long as the host has it. Once the address is gone, the node waits for it if it comes
// from the node file, and follows the default route otherwise.
func TestOwnAddress(t *testing.T) {
	a := netip.MustParseAddr("10.0.0.1")
	b := netip.MustParseAddr("10.0.0.2")
	none := netip.Addr{}
	for _, tt := range []struct {
		name        string
		before      address
		present     bool
		byRoute     netip.Addr
		wantMove    netip.Addr
		wantWaiting string
	}{
		{"configured and present", address{configured: true, at: a}, true, b, none, ""},
		{"configured and back", address{configured: true, at: a, missingSince: clustertest.At}, true, b, none, ""},
		{
			"configured and gone", address{configured: true, at: a}, false, b, none,
			"the address 10.0.0.1 (listen): no interface has it; if it is wrong, correct the node file and restart vipd",
		},
		{"detected and present", address{at: a}, true, b, none, ""},
		{"detected and replaced", address{at: a}, false, b, b, ""},
		{
			"detected and gone", address{at: a}, false, none, none,
			"the address 10.0.0.1, or another one with a default route: no interface has one",
		},
		{
			"no address yet", address{}, false, none, none,
			"an address with a default route; or set `listen` in the node file",
		},
		{"first address", address{missingSince: clustertest.At}, false, b, b, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			addr := tt.before
			now := clustertest.At.Add(time.Hour)
			if got := addr.observe(now, tt.present, tt.byRoute); got != tt.wantMove {
				t.Errorf("observe() = %v, want %v", got, tt.wantMove)
			}
			w := addr.waiting()
			if w == nil && tt.wantWaiting == "" {
				return
			}
			if w == nil || w.For != tt.wantWaiting || !w.Since.Equal(now) {
				t.Errorf("waiting() = %+v, want %q since %v", w, tt.wantWaiting, now)
			}
			addr.observe(now.Add(time.Hour), tt.present, tt.byRoute)
			if later := addr.waiting(); !later.Since.Equal(now) {
				t.Errorf("an hour later, Since = %v, want %v", later.Since, now)
			}
		})
	}
}
