package health

import (
	"testing"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// A failed check from another host speaks against the holder only if the fault cannot be that host's own.
func TestWhichClientsCount(t *testing.T) {
	site := state.Check{Name: "site", TCP: "10.0.0.1:80", About: state.AboutService}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"),
		clustertest.Specification([]state.Check{site}, clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "site"})))
	for name, tt := range map[string]struct {
		holder, client Report
		counts         bool
	}{
		"a healthy client":                     {counts: true},
		"it has no carrier":                    {client: Report{Interfaces: map[string]string{"eth0": "it has no carrier"}}},
		"another network is down":              {client: Report{Interfaces: map[string]string{"eth1": "it is down"}}, counts: true},
		"it is isolated":                       {client: Report{IsolatedOn: map[string]time.Duration{"eth0": time.Second}}},
		"it has no lease":                      {client: Report{NoLease: true}},
		"it receives no reports of the holder": {client: Report{UDPUnreachable: []string{"a"}}},
		"it loses frames from the holder":      {client: losingHellosOf("a")},
		"the holder loses its frames":          {holder: losingHellosOf("b")},
	} {
		t.Run(name, func(t *testing.T) {
			tt.holder.Checks = map[string]check.Status{"site": {State: check.OK, Holder: "a"}}
			tt.client.Checks = map[string]check.Status{"site": {State: check.Failing, Holder: "a", AsClient: true}}
			verdict := ServiceVerdictOf(view, view.Groups["web"], "a", map[string]Report{"a": tt.holder, "b": tt.client})
			clustertest.Diff(t, "the service is unreachable", tt.counts, verdict.IsUnreachable())
		})
	}
}
