package admin

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/vip/iproute"
)

func TestReservedAddresses(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	view.Nodes["b"].Gossip = "10.0.0.12:7956"
	// b is a standby router that reaches the internet through the active one.
	view = clustertest.Grow(t, view, clustertest.Groups(clustertest.Group("gateway", "10.0.0.100/24")))
	gateways := map[string][]netip.Addr{"b": {netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.100")}}

	withRoute := clustertest.Group("web", "10.0.0.50/24")
	withRoute.Routes = []iproute.Route{{Hops: []iproute.Hop{{Via: netip.MustParseAddr("10.0.0.3")}}}}
	notOnB := clustertest.Group("db", "10.0.0.1/24")
	notOnB.Priorities = map[string]int{"b": 0}
	for _, tt := range []struct {
		name    string
		group   state.Group
		force   bool
		refusal string // a part of the error; empty if the group is accepted
	}{
		{name: "an unused address", group: clustertest.Group("db", "10.0.0.51/24")},
		{
			name: "a member's address", group: clustertest.Group("db", "10.0.0.12/24"), force: true,
			refusal: "cluster address of b",
		},
		{
			name: "a gateway", group: clustertest.Group("db", "10.0.0.1/24"),
			refusal: "groups[db].addresses[0]: 10.0.0.1 is the gateway of b",
		},
		{name: "a gateway, by force", group: clustertest.Group("db", "10.0.0.1/24"), force: true},
		{name: "the gateway of a node that never holds the group", group: notOnB},
		{name: "a gateway that is already virtual", group: clustertest.Group("gateway", "10.0.0.100/24")},
		{name: "a next hop", group: clustertest.Group("db", "10.0.0.3/24"), refusal: "next hop of a route of group web"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := checkReservedAddresses(view, []state.Group{withRoute, tt.group}, gateways, tt.force)
			if (err != nil) != (tt.refusal != "") || !strings.Contains(fmt.Sprint(err), tt.refusal) {
				t.Errorf("got error %v, want %q", err, tt.refusal)
			}
		})
	}
}

func TestApplyWarnsOfVRRPSettingsThatOtherRoutersShare(t *testing.T) {
	sharedGroup := func() state.Group {
		g := clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")
		g.VRRP = &state.VRRP{RouterID: 51, Version: 2, AdvertInt: time.Second}
		return g
	}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(sharedGroup()))
	for _, tt := range []struct {
		name   string
		change func(*state.Group)
		want   string // a part of the warning; empty if there must be none
	}{
		{"priority", func(g *state.Group) { g.VRRP.Priority = 7 }, ""},
		{"order of the addresses", func(g *state.Group) { slices.Reverse(g.Addresses) }, ""},
		{"addresses", func(g *state.Group) { g.Addresses = g.Addresses[:1] }, "change `addresses` there"},
		{"an address that is not advertised", func(g *state.Group) {
			g.Addresses = append(g.Addresses, clustertest.Group("", "10.0.0.3/24").Addresses...)
			g.VRRP.Excluded = g.IPs()[2:]
		}, ""},
		{"interval and password", func(g *state.Group) {
			g.VRRP.AdvertInt = 2 * time.Second
			g.VRRP.AuthPass = "x"
		}, "change `advert_int`, `auth_pass` there"},
		{"version and interval", func(g *state.Group) {
			g.VRRP.AdvertInt = 2 * time.Second
			g.VRRP.Version = 3
		}, "change `version` there"},
		{"VRRP is removed", func(g *state.Group) { g.VRRP = nil }, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			next := sharedGroup()
			tt.change(&next)
			got := strings.Join(applyWarnings(view, []state.Group{next}, nil), "\n")
			if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
				t.Errorf("warnings %q, want %q", got, tt.want)
			}
		})
	}
}

func TestApplyWarnsOfUnknownNodes(t *testing.T) {
	mistyped := clustertest.Group("web", "10.0.0.50/24")
	mistyped.Priorities = map[string]int{"aa": 110, "b": 100}
	mistyped.Nodes = []string{"aa", "b"}
	fine := clustertest.Group("db", "10.0.0.51/24")
	fine.Nodes = []string{"a"}
	clustertest.Diff(t, "names", warnings{"group web names the node aa, which is not a member of the cluster"},
		applyWarnings(clustertest.ClusterOf(t, "a", "b"), []state.Group{mistyped, fine}, nil))
}

// Linux replies to ARP for an address on lo, so such a group seems to work until it first moves.
func TestAddressOnLoopbackWarnsUnlessRouted(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	group := state.Group{
		Name: "api", Addresses: []state.Address{{Prefix: netip.MustParsePrefix("10.0.0.1/32"), Interface: "lo"}},
	}
	got := applyWarnings(view, []state.Group{group}, nil)
	if len(got) != 1 || !strings.Contains(got[0], "10.0.0.1 on lo") {
		t.Errorf("warnings = %q, want one about lo", got)
	}
	group.Routed = true
	if got := applyWarnings(view, []state.Group{group}, nil); len(got) != 0 {
		t.Errorf("warnings for a routed group = %q, want none", got)
	}
}
