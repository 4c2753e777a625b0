package metrics

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/internal/clustertest"
)

// assertMetrics fails the test unless the metrics of a snapshot include the given lines.
func assertMetrics(t *testing.T, status api.Status, lines ...string) {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(Snapshot{Status: status})
	families, err := registry.Gather()
	clustertest.Check(t, err)
	var text strings.Builder
	for _, family := range families {
		_, err := expfmt.MetricFamilyToText(&text, family)
		clustertest.Check(t, err)
	}
	for _, line := range lines {
		if !strings.Contains(text.String(), line+"\n") {
			t.Errorf("%s is missing from:\n%s", line, &text)
		}
	}
}

func TestMetricsFormatTheSnapshot(t *testing.T) {
	assertMetrics(t,
		api.Status{
			Node: "a", Cluster: "c", Quorum: true, Health: api.Warning,
			FaultTolerance: &api.FaultTolerance{Nodes: 1, SpareVoters: 1},
			Nodes:          []api.NodeStatus{{Name: "a", Role: "voter", State: api.Alive}},
			Groups: []api.GroupStatus{
				{Name: "db", State: api.GroupUnverified, Holder: "b"},
				{Name: "web", State: api.GroupServing, Holder: "a", Standbys: 2},
			},
			Conditions: condition.List{
				condition.OfNode(condition.CheckFailing, "b", "nginx"),
				condition.OfNode(condition.CheckFailing, "b", "haproxy"),
			},
		},
		`vipd_health{level="warning"} 1`,
		`vipd_condition{code="check_failing",node="b",severity="warning",subject="b"} 1`,
		`vipd_fault_tolerance_nodes 1`,
		`vipd_members{state="alive"} 1`,
		`vipd_group_active{group="web"} 1`,
		`vipd_group_serving{group="web"} 1`,
		`vipd_group_standby_nodes{group="web"} 2`,
		`vipd_group_active{group="db"} 0`,
		`vipd_group_serving{group="db"} 0`,
		`vipd_group_holder{group="db",node="b"} 1`,
	)
}

func TestUnknownIsNotExportedAsHealthy(t *testing.T) {
	assertMetrics(t,
		api.Status{
			Node: "a", Cluster: "c", Health: api.Critical,
			Groups: []api.GroupStatus{{Name: "web", State: api.GroupUnknown, Assigned: "a"}},
		},
		`vipd_health{level="ok"} 0`,
		`vipd_fault_tolerance_nodes 0`,
		`vipd_group_state{group="web",state="unknown"} 1`,
		`vipd_group_serving{group="web"} 0`,
		`vipd_group_active{group="web"} 0`,
	)
}
