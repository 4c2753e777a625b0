package probe

import (
	"encoding/json"
	"testing"

	"vipd/cluster/control/health"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// The local node, "a", has a report from node b but none from node c. The local node may send hellos only if b's report
// shows that nodes a and c do not share a MAC address.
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
	store.Receive(wire.Report{Node: node, Seq: 1, Body: body})
}

// Two groups have the same link-local address on different interfaces. Only the group on the interface in question counts.
func TestShareGroupWithALinkLocalAddress(t *testing.T) {
	inside := clustertest.Group("inside", "fe80::1/64")
	inside.Together = "router"
	outside := clustertest.Group("outside", "fe80::1/64")
	outside.Together = "router"
	outside.Addresses[0].Interface = "eth1"
	outside.Nodes = []string{"a"}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(inside, outside))

	clustertest.Diff(t, "a group is shared on eth0", true, shareGroup(view, "eth0", "a", "b"))
	clustertest.Diff(t, "a group is shared on eth1", false, shareGroup(view, "eth1", "a", "b"))
}
