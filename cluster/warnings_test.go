package cluster

import (
	"net/netip"
	"strings"
	"testing"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/member"
	"vipd/cluster/state"
)

// The warning names who cannot connect to whom, and where, wherever it is read.
func TestUnreachableWarnings(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	b := parttest.Base(view)
	for _, node := range []string{"a", "b"} {
		parttest.Hear(t, b, node, health.Report{TCPUnreachable: []string{"c", "x"}})
	}
	heard := true
	warn := func() warnings {
		return (commandTarget{&member.Member{Reports: b.Reports}}).unreachableWarnings(view, func(*state.State, string) bool { return heard })
	}
	if warnings := warn(); len(warnings) != 2 || !strings.HasPrefix(warnings[1], "b cannot connect to c at c:2 (TCP), though it is alive: ") {
		t.Errorf("%q", warnings)
	}
	if heard = false; len(warn()) > 0 {
		t.Error("nobody hears c, so it is not only TCP that does not get through")
	}
}

// A prefix that covers more than the host's own network makes the holder look for hosts of other networks among its neighbours.
func TestNetworkWithinAnAddress(t *testing.T) {
	for _, tt := range []struct{ address, own, want string }{
		{"192.168.1.140/24", "192.168.1.0/24", ""},
		{"192.168.1.140/32", "192.168.1.0/24", ""},
		{"192.168.1.140/16", "192.168.1.0/24", "192.168.1.0/24"},
		{"192.168.1.140/16", "192.168.2.0/24", ""}, // hosts there have no address of the network
		{"192.168.1.140/16", "192.168.1.128/25 192.168.0.0/16", ""},
		{"192.168.1.140/16", "192.168.1.128/25 192.168.1.0/24", "192.168.1.0/24"},
		{"fd00::1/48", "fe80::/64 fd00::/64", "fd00::/64"},
	} {
		var own []netip.Prefix
		for _, p := range strings.Fields(tt.own) {
			own = append(own, netip.MustParsePrefix(p))
		}
		got := ""
		if p := networkWithin(netip.MustParsePrefix(tt.address), own); p.IsValid() {
			got = p.String()
		}
		if got != tt.want {
			t.Errorf("%s where hosts have %s: %q, want %q", tt.address, tt.own, got, tt.want)
		}
	}
}
