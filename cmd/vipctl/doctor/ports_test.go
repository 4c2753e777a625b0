package doctor

import (
	"net/netip"
	"testing"
)

// A stopped daemon cannot say that it would wait for its address.
func TestListenAddressIsMissing(t *testing.T) {
	for address, wantFindings := range map[string]int{"127.0.0.1": 0, "203.0.113.99": 1} {
		var h Host
		h.File.Listen = netip.MustParseAddr(address)
		if found := h.checkListen(t.Context()); len(found) != wantFindings {
			t.Errorf("listen: %s: got %+v, want %d findings", address, found, wantFindings)
		}
	}
}
