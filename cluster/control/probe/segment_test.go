package probe

import (
	"encoding/json"
	"testing"

	"vipd/cluster/control/health"
	"vipd/cluster/core/promise"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// The local node, "a", has a report from node b but none from node c. The local node may send hellos only if that one report
// shows that it does not share c's MAC address.
func TestOneReportRulesOutASharedMAC(t *testing.T) {
	for name, tt := range map[string]struct {
		webNodes, uplinkNodes []string
		problemOnB            string
		want                  bool
	}{
		"b can serve both groups":   {want: true},
		"b's link is down":          {problemOnB: "no carrier"},
		"b may hold only one group": {uplinkNodes: []string{"a", "c"}},
		"only c may hold one group": {uplinkNodes: []string{"c"}, want: true},
		"a may hold no group":       {webNodes: []string{"b", "c"}, uplinkNodes: []string{"c"}},
	} {
		web := clustertest.Group("web", "10.0.0.1/24")
		web.Nodes = tt.webNodes
		uplink := clustertest.Group("uplink", "10.0.0.2/24")
		uplink.Nodes = tt.uplinkNodes
		view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Groups(web, uplink))

		reports := health.NewStore("a", platform.HostClock(), clustertest.ReplicaOf(view).View)
		receiveReport(t, reports, "a", health.Report{Interfaces: map[string]string{"eth0": ""}})
		receiveReport(t, reports, "b", health.Report{Interfaces: map[string]string{"eth0": tt.problemOnB}})
		clustertest.Diff(t, name, tt.want, canDetectSharedMAC(reports.Cluster(), "eth0"))
	}
}

// receiveReport delivers a node's first report to a store.
func receiveReport(t *testing.T, store *health.Store, node string, report health.Report) {
	t.Helper()
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	store.Receive(promise.ReportMessage{Node: node, Seq: 1, Body: body})
}
