package doctor

import (
	"net/netip"
	"slices"
	"testing"
)

// A stopped daemon cannot say that it would wait for its address, and no daemon can know whether other hosts will join it.
func TestListenAddress(t *testing.T) {
	for _, c := range []struct {
		listen, advertise string
		want              []Severity
	}{
		{"127.0.0.1", "192.0.2.1", nil},
		{"127.0.0.1", "", []Severity{Note}},
		{"203.0.113.99", "", []Severity{Problem}},
	} {
		var h Host
		h.File.Listen = []netip.Addr{netip.MustParseAddr(c.listen)}
		h.File.Advertise = c.advertise
		var got []Severity
		for _, finding := range h.checkListen(t.Context()) {
			got = append(got, finding.Severity)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("listen: %s, advertise: %q: got %v, want %v", c.listen, c.advertise, got, c.want)
		}
	}
}
