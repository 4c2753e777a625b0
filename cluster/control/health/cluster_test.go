package health

import (
	"fmt"
	"testing"
	"time"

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
