package membership

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var a, b, c = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")

type results = map[netip.Addr]DiscoveryResult

func TestDecideBootstrap(t *testing.T) {
	hosts := []netip.Addr{a, b, c}
	isNew := DiscoveryResult{Hosts: hosts}
	for name, tt := range map[string]struct {
		self    netip.Addr
		answers results
		want    BootstrapDecision // Waits: the beginning of the text
	}{
		"all are new, the first host":          {a, results{b: isNew, c: isNew}, BootstrapDecision{Found: true}},
		"all are new, another host":            {b, results{a: isNew, c: isNew}, BootstrapDecision{Waits: []string{"10.0.0.1 to create"}}},
		"one is missing":                       {a, results{b: isNew, c: {Problem: "no answer"}}, BootstrapDecision{Waits: []string{"10.0.0.3 (no answer)"}}},
		"one has another list":                 {a, results{b: isNew, c: {Hosts: hosts[:2]}}, BootstrapDecision{Waits: []string{"10.0.0.3 (its node file lists other members"}}},
		"one is a member":                      {a, results{b: {Cluster: "x"}, c: {Problem: "no answer"}}, BootstrapDecision{Join: "x"}},
		"a host that is not listed":            {netip.MustParseAddr("10.0.0.9"), results{a: isNew, b: isNew, c: isNew}, BootstrapDecision{Waits: []string{"10.0.0.1 to create"}}},
		"two clusters":                         {a, results{b: {Cluster: "x"}, c: {Cluster: "y"}}, BootstrapDecision{Waits: []string{"one cluster instead of two"}}},
		"a cluster and its former generation":  {a, results{b: {Cluster: "x"}, c: {Cluster: "x-g2-1"}}, BootstrapDecision{Join: "x-g2-1"}},
		"its former generation is heard last":  {a, results{b: {Cluster: "x-g2-1"}, c: {Cluster: "x"}}, BootstrapDecision{Join: "x-g2-1"}},
		"and has another secret":               {a, results{b: {Cluster: "x", Rotated: true}, c: {Cluster: "x-g2-1"}}, BootstrapDecision{Join: "x-g2-1"}},
		"the cluster's secret was replaced":    {a, results{b: {Cluster: "x", Rotated: true}, c: isNew}, BootstrapDecision{Waits: []string{"the cluster's current secret"}}},
		"a host that gave no answer so far":    {a, results{b: isNew}, BootstrapDecision{Waits: []string{"10.0.0.3 (its node file lists other members: [])"}}},
		"a new host beside a member: it joins": {c, results{a: isNew, b: {Cluster: "x"}}, BootstrapDecision{Join: "x"}},
	} {
		got := DecideBootstrap(tt.self, hosts, tt.answers)
		for i, w := range got.Waits {
			if i < len(tt.want.Waits) && strings.HasPrefix(w, tt.want.Waits[i]) {
				got.Waits[i] = tt.want.Waits[i]
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if d := DecideBootstrap(a, hosts[:1], nil); !d.Found {
		t.Errorf("a single host: %+v", d)
	}
}

func TestMayServe(t *testing.T) {
	hosts := []netip.Addr{a, b, c}
	for n, want := range []bool{false, false, true, true} {
		if got := MayServe(hosts, hosts[:n]); got != want {
			t.Errorf("with %d of 3 hosts: %v", n, got)
		}
	}
	if MayServe([]netip.Addr{a, b}, []netip.Addr{b, c}) {
		t.Error("with a half of the hosts")
	}
}
