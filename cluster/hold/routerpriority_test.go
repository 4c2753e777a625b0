package hold

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// Adverts come from a member as long as its daemon runs. On the host of one that left or stopped, keepalived may run again.
func TestRankOfMembers(t *testing.T) {
	live, dead := &state.Node{Incarnation: "r"}, &state.Node{}
	for _, tt := range []struct {
		name         string
		node         *state.Node
		says         health.Report
		leased       vrrp.Rank
		withoutLease vrrp.Rank
		outranked    bool // also when it has been silent for long
	}{
		{"nobody", nil, health.Report{}, vrrp.ByPriority, vrrp.ByPriority, false},
		{"a member", live, health.Report{}, vrrp.Junior, vrrp.Senior, false},
		{"one that cannot read its interfaces", live, health.Report{Unfit: "no netlink"}, vrrp.Junior, vrrp.Senior, false},
		{"one that stopped", dead, health.Report{Stopping: true}, vrrp.Junior, vrrp.ByPriority, true},
		{"one beside another program", live, health.Report{OtherVRRP: true}, vrrp.Junior, vrrp.Senior, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			source, view := netip.MustParseAddr("10.0.0.2"), state.New()
			if tt.node != nil {
				view.Nodes = map[string]*state.Node{"b": tt.node}
			}
			b := parttest.Base(view)
			tt.says.Sources = []netip.Addr{source}
			parttest.Hear(t, b, "b", tt.says)
			m := routersOf(b)
			r := &router{machine: vrrp.NewMachine(vrrp.Config{Version: vrrp.V3, VRID: 7, Interval: time.Second})}
			clustertest.Diff(t, "with a lease", tt.leased, m.rank(r, vrrp.Packet{Src: source}))
			r.rival.source, r.rival.priority = source, 200
			clustertest.Diff(t, "outranks it", tt.outranked, m.outrank(r, 100) == 201)
			r.withoutLease = true
			clustertest.Diff(t, "without a lease", tt.withoutLease, m.rank(r, vrrp.Packet{Src: source}))
		})
	}
}
