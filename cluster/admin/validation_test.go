package admin

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/member"
	"vipd/cluster/state"
	"vipd/vip/iproute"
)

// Addresses that hosts cannot do without are refused, with the group and whose they are, on whatever node.
func TestRefuseTaken(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "router")
	for i, name := range []string{"a", "b", "router"} {
		view.Nodes[name].Gossip = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(11 + i)}), 7946).String()
	}
	b := parttest.Base(view)
	parttest.Hear(t, b, "b", health.Report{Gateways: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")}})
	m := handler{Member: &member.Member{Reports: b.Reports}}
	good := clustertest.Group("web", "10.0.0.50/24", "fd00::50/64")
	good.Routes = []iproute.Route{{Hops: []iproute.Hop{{Via: netip.MustParseAddr("10.0.0.2")}, {Via: netip.MustParseAddr("10.0.0.3")}}}}
	elsewhere := clustertest.Group("gw", "10.0.0.1/24")
	elsewhere.Priorities = map[string]int{"b": 0} // b is behind the routers that share its gateway
	for _, tt := range []struct {
		name string
		also state.Group
		want string
	}{
		{"addresses that nobody has", clustertest.Group("db", "10.0.0.51/24"), ""},
		{"a member's", clustertest.Group("db", "10.0.0.12/24"), "groups[db].addresses[0]: 10.0.0.12 is b's own address, at which the other nodes reach it: choose an address that no host has"},
		{"the gateway's", clustertest.Group("db", "fd00::1/64"), "groups[db].addresses[0]: fd00::1 is the gateway of b, which may hold the group: choose an address that no host has"},
		{"the gateway's, of a node that never holds it", elsewhere, ""},
		{"a next hop", clustertest.Group("db", "10.0.0.3/24"), "groups[db].addresses[0]: 10.0.0.3 is the next hop of a route of group web: choose an address that no host has"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := ""
			if err := m.refuseHostAddresses(view, []state.Group{good, tt.also}); err != nil {
				got = err.Error()
			}
			clustertest.Diff(t, "error", tt.want, got)
		})
	}
}

// Apply names the settings that VRRP routers outside need as well.
func TestSettingsOfRoutersOutside(t *testing.T) {
	shared := func(change func(*state.Group)) state.Group {
		g := clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")
		g.VRRP = &state.VRRP{RouterID: 51, Version: 2, AdvertInt: time.Second}
		change(&g)
		return g
	}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(shared(func(*state.Group) {})))
	for name, tt := range map[string]struct {
		next state.Group
		want string
	}{
		"nothing":   {shared(func(g *state.Group) { g.Priority, g.VRRP.Priority = 7, 7 }), ""},
		"the order": {shared(func(g *state.Group) { g.Addresses[0], g.Addresses[1] = g.Addresses[1], g.Addresses[0] }), ""},
		"addresses": {shared(func(g *state.Group) { g.Addresses = g.Addresses[:1] }), "change `addresses` there"},
		"an excluded address": {shared(func(g *state.Group) {
			g.Addresses = append(g.Addresses, clustertest.Group("", "10.0.0.3/24").Addresses...)
			g.VRRP.Excluded = g.IPs()[2:]
		}), ""},
		"interval, password":   {shared(func(g *state.Group) { g.VRRP.AdvertInt, g.VRRP.AuthPass = 2*time.Second, "x" }), "change `advert_int`, `auth_pass` there"},
		"version and interval": {shared(func(g *state.Group) { g.VRRP.AdvertInt, g.VRRP.Version = 2*time.Second, 3 }), "change `version` there"},
		"vrrp ends":            {shared(func(g *state.Group) { g.VRRP = nil }), ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := strings.Join(applyWarnings(view, []state.Group{tt.next}, nil), "\n")
			if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("warns %q, want %q", got, tt.want)
			}
		})
	}
}

func TestUnknownNodes(t *testing.T) {
	mistyped, fine := clustertest.Group("web", "10.0.0.50/24"), clustertest.Group("db", "10.0.0.51/24")
	mistyped.Priorities = map[string]int{"aa": 110, "b": 100}
	mistyped.Nodes = []string{"aa", "b"}
	fine.Nodes = []string{"a"}
	clustertest.Diff(t, "names", warnings{"group web names the node aa, which is not a member of the cluster"},
		applyWarnings(clustertest.ClusterOf(t, "a", "b"), []state.Group{mistyped, fine}, nil))
}

// Linux replies to ARP for an address on lo, so such a group seems to work until it first moves.
func TestAddressOnLoopbackWarnsUnlessRouted(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	group := state.Group{Name: "api", Addresses: []state.Address{{Prefix: netip.MustParsePrefix("10.0.0.1/32"), Interface: "lo"}}}
	if got := applyWarnings(view, []state.Group{group}, nil); len(got) != 1 || !strings.Contains(got[0], "10.0.0.1 on lo") {
		t.Errorf("warnings = %q, want one about lo", got)
	}
	group.Routed = true
	if got := applyWarnings(view, []state.Group{group}, nil); len(got) != 0 {
		t.Errorf("warnings for a routed group = %q, want none", got)
	}
}
