package cluster

import (
	"fmt"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/mesh"
	"vipd/cluster/state"
)

func TestNodeState(t *testing.T) {
	live, dead := &state.Node{Incarnation: "r"}, &state.Node{}
	for _, c := range []struct {
		node *state.Node
		seen mesh.MemberState
		said health.Report
		want api.NodeState
	}{
		{live, mesh.Alive, health.Report{}, api.Alive},
		{live, "", health.Report{}, api.Alive}, // the log knows better
		{live, mesh.Gone, health.Report{}, api.Alive},
		{dead, mesh.Alive, health.Report{}, api.NoLease},
		{dead, mesh.Alive, health.Report{Stopping: true}, api.Off},
		{dead, mesh.Gone, health.Report{Stopping: true}, api.Off},
		{dead, mesh.Gone, health.Report{}, api.Failed},
		{dead, "", health.Report{}, api.Failed},
	} {
		got := nodeState(c.node, mesh.Peer{State: c.seen}, c.said, true, false)
		clustertest.Diff(t, fmt.Sprintf("seen as %q, stops: %t", c.seen, c.said.Stopping), c.want, got)
	}
	for seen, want := range map[mesh.MemberState]api.NodeState{mesh.Alive: api.Alive, mesh.Gone: api.Unreachable, "": api.Unreachable} {
		clustertest.Diff(t, "without a lease, seen as "+string(seen), want, nodeState(live, mesh.Peer{State: seen}, health.Report{}, false, false))
	}
	clustertest.Diff(t, "itself without a lease", api.NoLease, nodeState(live, mesh.Peer{State: mesh.Alive}, health.Report{}, false, true))
}

// The log may name a holder that does not have the addresses yet, or any more.
func TestWaitingFor(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	given := clustertest.Grow(t, view, clustertest.Give(view, "b", "web"))
	has := fmt.Sprintf(`"holds":{"web":%d}`, given.Assignments["web"].Generation)
	for _, c := range []struct {
		name string
		view *state.State
		a, b string // what they report
		want string
	}{
		{"no holder", view, `"holds":{}`, `"holds":{}`, ""},
		{"all is well", given, `"holds":{}`, has, ""},
		{"another node has it still", given, has, `"holds":{}`, "a"},
		{"its disk hangs, so it has not read the last decision", given, `"holds":{}`, `"holds":{"web":1}`, ""},
		{"a host outside has it", given, `"holds":{}`, `"in_use":{"10.0.0.1":"eth0"}`, "a host outside the cluster"},
		{"nobody has it", given, `"holds":{}`, `"holds":{}`, "b"},
	} {
		m := exampleMember(t, c.view)
		for node, body := range map[string]string{"a": c.a, "b": c.b} {
			reports(m, node, body)
		}
		clustertest.Diff(t, c.name, c.want, m.waitingFor(c.view, c.view.Groups["web"], c.view.Assignments["web"]))
	}
}
