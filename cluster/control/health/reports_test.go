package health

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// Only current reports count, including those of members that the log considers dead. Paths to dead members are
// omitted.
func TestUDPUnreachable(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	reporter, _ := reporterOf(view, part(func(r *Report) { r.UDPUnreachable = []string{"b", "x"} }))
	reporter.report()
	r := reporter.opts.Reports
	r.Receive(promise.ReportMessage{Node: "b", Incarnation: "r-b", Seq: 1, Body: []byte(`{"udp_unreachable":["c"]}`)})
	r.Receive(promise.ReportMessage{Node: "c", Incarnation: "r-c", Seq: 1, Body: []byte(`{"udp_unreachable":["a"]}`)})
	r.Receive(promise.ReportMessage{Node: "x", Incarnation: "r-x", Seq: 1, Body: []byte(`{"udp_unreachable":["a"]}`)})
	old := r.reports["c"]
	old.at = old.at.Add(-time.Minute)
	r.reports["c"] = old
	var gaps []string
	for _, gap := range r.UDPUnreachable(view).List() {
		gaps = append(gaps, gap.String())
	}
	clustertest.Diff(t, "gaps", []string{"b to a", "c to b"}, gaps)

	lapsed, _ := view.Apply(view.Index+1, state.Command{
		Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("b")}},
	})
	clustertest.Diff(t, "gaps after b has stopped", "[c to b]", fmt.Sprint(r.UDPUnreachable(lapsed).List()))
}

// VRRP routers know a peer by the addresses in its report. A node that has left is no longer a peer.
func TestMemberAt(t *testing.T) {
	source := netip.MustParseAddr("10.0.0.2")
	view := clustertest.ClusterOf(t, "a", "b")
	for node, want := range map[string]bool{"a": false, "b": true, "former": false} {
		r := reportsOf(view)
		body, err := json.Marshal(Report{Sources: []netip.Addr{source}})
		clustertest.Check(t, err)
		r.Receive(promise.ReportMessage{Node: node, Incarnation: "r", Seq: 1, Body: body})
		n, _ := r.MemberAt(source)
		clustertest.Diff(t, node, want, n != nil)
	}
}
