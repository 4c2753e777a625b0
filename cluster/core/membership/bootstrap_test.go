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
	down := DiscoveryResult{Problem: "no response"}
	member := DiscoveryResult{Cluster: "x"}
	rotated := DiscoveryResult{Cluster: "x", Rotated: true}
	recovered := DiscoveryResult{Cluster: "x-g2-1"}
	join := func(cluster string) BootstrapDecision { return BootstrapDecision{Join: cluster} }
	for name, tt := range map[string]struct {
		self      netip.Addr
		responses results
		want      BootstrapDecision // Waits has only the beginning of each text
	}{
		"all are new, on the first host": {a, results{b: isNew, c: isNew}, BootstrapDecision{Create: true}},
		"all are new, on another host":   {b, results{a: isNew, c: isNew}, waitFor("10.0.0.1 to create")},
		"one is down":                    {a, results{b: isNew, c: down}, waitFor("10.0.0.3 (no response)")},
		"one is a member":                {a, results{b: member, c: down}, join("x")},
		"one is new and one is a member": {c, results{a: isNew, b: member}, join("x")},
		"two clusters": {
			a, results{b: member, c: {Cluster: "y"}}, waitFor("one cluster instead of two"),
		},
		"older generation listed first": {a, results{b: member, c: recovered}, join("x-g2-1")},
		"older generation listed last":  {a, results{b: recovered, c: member}, join("x-g2-1")},
		"older generation has rotated":  {a, results{b: rotated, c: recovered}, join("x-g2-1")},
		"the secret was rotated":        {a, results{b: rotated, c: isNew}, waitFor("the cluster's current secret")},
		"one has another list": {
			a, results{b: isNew, c: {Hosts: hosts[:2]}}, waitFor("10.0.0.3 (its node file lists other members"),
		},
		"this host is not listed": {
			netip.MustParseAddr("10.0.0.9"), results{a: isNew, b: isNew, c: isNew}, waitFor("10.0.0.1 to create"),
		},
		"one has not responded yet": {
			a, results{b: isNew}, waitFor("10.0.0.3 (its node file lists other members: [])"),
		},
	} {
		got := DecideBootstrap(tt.self, hosts, tt.responses)
		for i, w := range got.Waits {
			if i < len(tt.want.Waits) && strings.HasPrefix(w, tt.want.Waits[i]) {
				got.Waits[i] = tt.want.Waits[i]
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if d := DecideBootstrap(a, hosts[:1], nil); !d.Create {
		t.Errorf("a single host: got %+v, want it to create the cluster", d)
	}
}

func TestMayServe(t *testing.T) {
	hosts := []netip.Addr{a, b, c}
	for n, want := range []bool{false, false, true, true} {
		if got := MayServe(hosts, hosts[:n]); got != want {
			t.Errorf("with %d of 3 hosts: got %v, want %v", n, got, want)
		}
	}
	if MayServe([]netip.Addr{a, b}, []netip.Addr{b, c}) {
		t.Error("MayServe is true with exactly half of the hosts")
	}
}
