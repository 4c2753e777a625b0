package lease

import (
	"net/netip"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/storage"
)

func TestNextGuard(t *testing.T) {
	web := clustertest.Group("web", "10.0.0.1/24")
	web.Guard = state.GuardARP
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(web))
	firstIP := netip.MustParseAddr("10.0.0.1")
	secondIP := netip.MustParseAddr("10.0.0.2")
	first := []netip.Addr{firstIP}
	second := []netip.Addr{secondIP}
	both := []netip.Addr{firstIP, secondIP}
	for _, tt := range []struct {
		name        string
		savedAt     uint64 // the index of the current guard, which has the second address
		isMember    bool
		onHost      []netip.Addr
		all, shared []netip.Addr
		final       bool
	}{
		{"a current state replaces the guard", view.Index, true, nil, first, first, true},
		{"an address on the host stays", view.Index, true, second, both, first, false},
		{"an old state removes nothing", view.Index + 1, true, nil, both, both, false},
		{"a state from before the node joined removes nothing", 0, false, nil, both, both, false},
	} {
		current := storage.Guard{Index: tt.savedAt, Addresses: second, Shared: second}
		next, final := nextGuard(current, view, tt.isMember, tt.onHost)
		want := storage.Guard{Index: max(view.Index, tt.savedAt), Addresses: tt.all, Shared: tt.shared}
		clustertest.Diff(t, tt.name, []any{want, tt.final}, []any{next, final})
	}
}
