package serving

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/vip"
	"vipd/vip/connections"
)

func TestWhichStreamsAreForgotten(t *testing.T) {
	const none = connections.Stale(99)
	for name, tt := range map[string]struct {
		change                  func(*state.Group)
		prepare, arrival, other connections.Stale
	}{
		"default":          {func(*state.Group) {}, connections.Untranslated, connections.Untranslated, connections.AllStreams},
		"prepare":          {func(g *state.Group) { g.Prepare = &state.Hook{Path: "/p"} }, connections.Untranslated, connections.Unanswered, connections.AllStreams},
		"keep_connections": {func(g *state.Group) { g.KeepConnections = true }, none, none, none},
		"guard: arp":       {func(g *state.Group) { g.Guard = state.GuardARP }, none, none, none},
	} {
		g := clustertest.Group("web", "192.0.2.10/24")
		tt.change(&g)
		view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(g))
		held := []vip.Address{vip.Address(g.Addresses[0])}
		got := map[netip.Addr]connections.Stale{}
		s := newStreams(Options{Log: slog.New(slog.DiscardHandler), ForgetStreams: func(_ context.Context, stale map[netip.Addr]connections.Stale) (int, error) {
			maps.Copy(got, stale)
			return 0, nil
		}})
		expect := func(when string, want connections.Stale, step func()) {
			t.Helper()
			got[g.IPs()[0]] = none
			step()
			s.forgetPending(t.Context())
			if got[g.IPs()[0]] != want {
				t.Errorf("%s, %s: got %v, want %v", name, when, got, want)
			}
		}
		expect("at the start", tt.other, func() { s.follow(view, nil, false) })
		expect("before prepare", tt.prepare, func() { s.beforePrepare(t.Context(), &g) })
		expect("on arrival", tt.arrival, func() { s.follow(view, held, false) })
		expect("while it stays", none, func() { s.follow(view, held, false) })
		expect("when it is restored", tt.arrival, func() { s.follow(view, held, true) })
		expect("when it is deleted", tt.other, func() { s.follow(clustertest.ClusterOf(t, "a"), nil, false) })
	}
}
