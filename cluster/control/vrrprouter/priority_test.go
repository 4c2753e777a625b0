package vrrprouter

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/vrrp"
)

func TestAdvertPriority(t *testing.T) {
	view := state.New()
	view.Nodes = map[string]*state.Node{
		"a": {Name: "a"},
		"b": {Name: "b", Incarnation: "r-b"},
		"w": {Name: "w", Wanted: state.Witness},
	}
	for _, tt := range []struct {
		name       string
		priority   int
		priorities map[string]int
		explicit   int // in the vrrp section
		adjustment int
		want       uint8
	}{
		{"the default", 100, nil, 0, 0, 100},
		{"the best node, although it has failed", 100, map[string]int{"a": 150, "b": 90}, 0, 0, 150},
		{"a witness does not count", 100, map[string]int{"w": 200}, 0, 0, 100},
		{"an unknown node does not count", 100, map[string]int{"z": 200}, 0, 0, 100},
		{"an explicit priority", 100, map[string]int{"a": 150}, 80, 0, 80},
		{"a failing check", 100, map[string]int{"a": 150}, 0, -20, 130},
		{"at least 1", 10, nil, 0, -200, 1},
		{"below the owner's", 250, nil, 0, 50, 254},
		{"an owner stays one", 100, nil, 255, -20, 255},
	} {
		g := &state.Group{Priority: tt.priority, Priorities: tt.priorities, VRRP: &state.VRRP{Priority: tt.explicit}}
		clustertest.Diff(t, tt.name, tt.want, AdvertPriority(view, g, tt.adjustment))
	}
}

// Adverts from a member's host come from vipd while its daemon runs. After it has stopped, keepalived may run there.
func TestRankOfMembers(t *testing.T) {
	live := &state.Node{Incarnation: "r"}
	for _, tt := range []struct {
		name         string
		node         *state.Node
		report       health.Report
		withLease    vrrp.Rank
		withoutLease vrrp.Rank
		outranked    bool // even long after its last advert
	}{
		{"an external router", nil, health.Report{}, vrrp.ByPriority, vrrp.ByPriority, false},
		{"a member", live, health.Report{}, vrrp.Junior, vrrp.Senior, false},
		{"an unfit member", live, health.Report{Unfit: "no netlink"}, vrrp.Junior, vrrp.Senior, false},
		{"a stopped member", &state.Node{}, health.Report{Stopping: true}, vrrp.Junior, vrrp.ByPriority, true},
		{"a member beside keepalived", live, health.Report{OtherVRRP: true}, vrrp.Junior, vrrp.Senior, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			source := netip.MustParseAddr("10.0.0.2")
			view := state.New()
			if tt.node != nil {
				view.Nodes = map[string]*state.Node{"b": tt.node}
			}
			s := newScene(t, view)
			tt.report.Sources = []netip.Addr{source}
			s.receive("b", tt.report)
			r := &router{machine: vrrp.NewMachine(vrrp.Config{Version: vrrp.V3, VRID: 7, Interval: time.Second})}
			clustertest.Diff(t, "with a lease", tt.withLease, s.rank(s.opts.Health.Cluster(), r, vrrp.Packet{Src: source}))
			r.challenger = challenger{source: source, priority: 200}
			clustertest.Diff(t, "outranked", tt.outranked, outrank(s.opts.Health.Cluster(), r, 100) == 201)
			r.withoutLease = true
			clustertest.Diff(t, "without a lease", tt.withoutLease, s.rank(s.opts.Health.Cluster(), r, vrrp.Packet{Src: source}))
		})
	}
}

// VRRP routers know a peer by the addresses in its report. A node that has left is no longer a peer.
func TestMemberAt(t *testing.T) {
	source := netip.MustParseAddr("10.0.0.2")
	for node, want := range map[string]bool{"a": false, "b": true, "former": false} {
		s := newScene(t, clustertest.ClusterOf(t, "a", "b"))
		s.receive(node, health.Report{Sources: []netip.Addr{source}})
		member, _ := memberAt(s.opts.Health.Cluster(), source)
		clustertest.Diff(t, node, want, member != nil)
	}
}
