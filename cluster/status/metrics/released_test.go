package metrics

import (
	"testing"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/internal/clustertest"
	"vipd/e2e/frozen"
)

// The metrics that other packages register are compared between real builds, by the upgrade tests in package e2e.
func TestMetricsOfFormerReleases(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(clustertest.Group("web", "192.0.2.10/24")))
	text, err := NewCounters().Text(view, Snapshot{
		Status: api.Status{
			Node: "a", Cluster: "c", FaultTolerance: &api.FaultTolerance{},
			Nodes:      []api.NodeStatus{{Name: "a"}},
			Groups:     []api.GroupStatus{{Name: "web", Holder: "a", VRRP: &api.VRRPStatus{}}},
			Conditions: condition.List{condition.OfNode(condition.CheckFailing, "a", "nginx")},
			Fence:      &api.FenceCounters{Dropped: map[string]uint64{"ipv4_in": 1}},
		},
		Checks: []api.CheckStatus{{Name: "nginx", Nodes: []api.CheckResult{{Node: "a"}}}},
		Links:  []bond.MonitoredLink{{Status: bond.Status{Name: "bond0", Kind: "bond"}}},
	})
	frozen.Must(t, err)
	frozen.Names(t, "metrics.txt", frozen.Metrics(t, text))
}
