package admin

import (
	"net/netip"
	"strings"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestAddressesMustFitTheSubnetsOfTheirInterface(t *testing.T) {
	// An operator has already forced an address in a second subnet.
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"),
		clustertest.Groups(clustertest.Group("old", "10.5.0.1/24")))
	subnets := []netip.Prefix{netip.MustParsePrefix("192.168.1.0/24"), netip.MustParsePrefix("fd00::/64")}
	hosts := hostFacts{"a": {Subnets: map[string][]netip.Prefix{"eth0": subnets}}, "b": {}}
	unchanged := func(*state.Group) {}
	for _, tt := range []struct {
		name, address string
		change        func(*state.Group)
		refusal       string // a part of the error; empty if the address is accepted
		warns         bool
	}{
		{name: "in the subnet", address: "192.168.1.100/24", change: unchanged},
		{name: "a host prefix in the subnet", address: "192.168.1.100/32", change: unchanged},
		{name: "mistyped", address: "192.186.1.100/24", change: unchanged, refusal: "outside the subnets of eth0"},
		{name: "too short a prefix", address: "192.168.1.100/16", change: unchanged, refusal: "write 192.168.1.100/24"},
		{name: "already in the cluster", address: "10.5.0.1/24", change: unchanged},
		{name: "in a subnet that was confirmed", address: "10.5.0.2/24", change: unchanged},
		{name: "another IPv6 prefix", address: "fd01::1/64", change: unchanged, warns: true},
		{name: "link-local", address: "fe80::1/64", change: unchanged},
		{name: "routed", address: "203.0.113.1/32", change: func(g *state.Group) { g.Routed = true }},
		{name: "attached", address: "203.0.113.1/32", change: func(g *state.Group) { g.Attach = &state.Attach{} }},
		{
			name: "on an interface without addresses", address: "203.0.113.1/24",
			change: func(g *state.Group) { g.Addresses[0].Interface = "wan" },
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := clustertest.Group("web", tt.address)
			tt.change(&g)
			r := review{view: view, hosts: hosts}
			r.checkSubnets(&g)
			err := r.doc.Err()
			if (err != nil) != (tt.refusal != "") || (len(r.warnings) > 0) != tt.warns {
				t.Fatalf("error %v, warnings %q", err, r.warnings)
			}
			if err != nil && (!strings.Contains(err.Error(), tt.refusal) || !strings.Contains(err.Error(), "--force")) {
				t.Errorf("the error lacks %q or --force: %v", tt.refusal, err)
			}
		})
	}
}
