// Package parttest supplies health reports to the tests of a node's components.
package parttest

import (
	"encoding/json"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// Reports returns the reports of node a, before any node has reported.
func Reports(view *state.State) *health.Reports {
	reports := health.NewReports(state.Identity{Node: "a"}, platform.HostClock(), clustertest.ReplicaOf(view))
	reports.Resume(nil)
	return reports
}

// Deliver stores a report from the process r-NODE of a node.
func Deliver(t testing.TB, reports *health.Reports, node string, report health.Report) {
	t.Helper()
	report.Disk.Incarnation = "r-" + node
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	seq := uint64(time.Now().UnixNano())
	reports.Receive(promise.ReportMessage{Node: node, Incarnation: report.Disk.Incarnation, Seq: seq, Body: body})
}
