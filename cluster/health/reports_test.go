package health

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// Recent reports say who hears whom. The report of a member that does not run, according to the log, counts as well: it may
// run, and not reach the leader. Nobody misses the dead.
func TestHearing(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	reporter, _ := reporterOf(view, part(func(a *Report) { a.UDPUnreachable = []string{"b", "x"} }))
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

	lapsed, _ := view.Apply(view.Index+1, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.RunOf("b")}}})
	clustertest.Diff(t, "b does not run by the log", "[c to b]", fmt.Sprint(r.UDPUnreachable(lapsed).List()))
}

// VRRP routers know members by the addresses that those report. One that left is none any more.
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
