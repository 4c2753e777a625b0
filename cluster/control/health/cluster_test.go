package health

import (
	"fmt"
	"testing"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
)

// Only current reports count, including those of members that the log considers dead. Paths to dead members are
// omitted.
func TestUDPUnreachable(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	reporter, _ := reporterOf(view, part(func(r *Report) { r.UDPUnreachable = []string{"b", "x"} }))
	reporter.report()
	r := reporter.opts.Store
	r.Receive(wire.Report{Node: "b", Incarnation: "r-b", Seq: 1, Body: []byte(`{"udp_unreachable":["c"]}`)})
	r.Receive(wire.Report{Node: "c", Incarnation: "r-c", Seq: 1, Body: []byte(`{"udp_unreachable":["a"]}`)})
	r.Receive(wire.Report{Node: "x", Incarnation: "r-x", Seq: 1, Body: []byte(`{"udp_unreachable":["a"]}`)})
	old := r.reports["c"]
	old.at = old.at.Add(-time.Minute)
	r.reports["c"] = old
	var gaps []string
	for _, gap := range r.Cluster().UDPUnreachable().List() {
		gaps = append(gaps, gap.String())
	}
	clustertest.Diff(t, "gaps", []string{"b to a", "c to b"}, gaps)

	lapsed, _ := view.Apply(view.Index+1, state.Command{
		Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("b")}},
	})
	clustertest.Diff(t, "gaps after b has stopped", "[c to b]", fmt.Sprint(r.Cluster().Assuming(lapsed, nil).UDPUnreachable().List()))
}

// Neither a later report nor a what-if question changes a Cluster that a step is working with.
func TestClusterIsImmutable(t *testing.T) {
	store := storeOf(clustertest.ClusterOf(t, "a", "b", "c"))
	deliver(t, store, "b", Report{Unfit: "before"})
	cluster := store.Cluster()
	deliver(t, store, "b", Report{Unfit: "after"})
	deliver(t, store, "c", Report{})
	assumed := cluster.Assuming(cluster.State, func(_ string, report *Report) { report.Unfit = "assumed" })

	clustertest.Diff(t, "the old value", "before", cluster.Report("b").Unfit)
	clustertest.Diff(t, "c has reported in the old value", false, cluster.HasReported("c"))
	clustertest.Diff(t, "the assumption", "assumed", assumed.Report("b").Unfit)
	clustertest.Diff(t, "a new value", "after", store.Cluster().Report("b").Unfit)
}

// A failed check is compared with the peers that are running. Leaving one out can make a shared failure look like this node's own.
func TestWhichPeersACheckIsComparedWith(t *testing.T) {
	running := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Specification(
		[]state.Check{clustertest.CheckNamed("x")}, clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "x"})))
	ended := clustertest.Grow(t, running, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("b")}}})
	passes, undecided := map[string]check.State{"b": check.OK}, map[string]check.State{"b": ""}
	for name, tt := range map[string]struct {
		view      *state.State
		own, peer Report
		want      map[string]check.State
	}{
		"the peer is running":                   {view: running, want: passes},
		"its datagrams no longer arrive":        {view: running, own: Report{UDPUnreachable: []string{"b"}}, want: undecided},
		"it has ended":                          {view: ended, peer: Report{Applied: ended.Index}},
		"it has ended, and is ahead in the log": {view: ended, peer: Report{Applied: ended.Index + 1, Stopping: true}},
		"this node has missed its return":       {view: ended, peer: Report{Applied: ended.Index + 1}, want: passes},
		"this node has no lease":                {view: ended, own: Report{NoLease: true}, want: passes},
	} {
		t.Run(name, func(t *testing.T) {
			store := storeOf(tt.view)
			tt.peer.Checks = map[string]check.Status{"x": {State: check.OK}}
			deliver(t, store, "a", tt.own)
			deliver(t, store, "b", tt.peer)
			clustertest.Diff(t, "states", tt.want, store.Cluster().CheckStates("x"))
		})
	}
}

// A node that could not act on an assignment must not take a group from a working holder, even if the group has no checks.
func TestNodeThatCouldNotTakeOverDoesNotPreempt(t *testing.T) {
	web := clustertest.Group("web", "10.0.0.1/24")
	web.Priorities = map[string]int{"a": 150}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(web))
	view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"))
	const lost = 3
	view.Assignments["web"].Losses = []state.Loss{{Node: "a", Generation: lost}}
	for name, tt := range map[string]struct {
		report   Report
		preempts bool
	}{
		"it is healthy":                 {Report{KnownLosses: lost + 1}, true},
		"it does not report its losses": {Report{}, true},
		"it has not learned of a loss":  {Report{KnownLosses: lost}, false},
		"it has no lease":               {Report{NoLease: true}, false},
		"its disk hangs":                {Report{Disk: Disk{Hangs: true}}, false},
		"it loses frames":               {Report{LosesFrames: []string{"eth0"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			store := storeOf(view)
			tt.report.Interfaces = map[string]string{"eth0": ""}
			deliver(t, store, "a", tt.report)
			deliver(t, store, "b", Report{Interfaces: tt.report.Interfaces})
			targets := placement.Targets(view, store.Cluster().Health(), []string{"web"})
			clustertest.Diff(t, "a preempts", tt.preempts, targets["web"] == "a")
		})
	}
}
