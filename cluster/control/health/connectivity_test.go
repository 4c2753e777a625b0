package health

import (
	"testing"

	"vipd/cluster/internal/clustertest"
)

func TestAmong(t *testing.T) {
	all := Connectivity{"a": {"b", "c"}, "b": {"c"}, "c": {"a"}}
	got := all.Among(map[string]bool{"a": true, "b": true})
	clustertest.Diff(t, "among a and b", Connectivity{"a": {"b"}, "b": nil, "c": {"a"}}, got)
	clustertest.Diff(t, "the receiver", Connectivity{"a": {"b", "c"}, "b": {"c"}, "c": {"a"}}, all)
}

// A node that cannot reach a peer by TCP counts as blocked only while the state has not registered its process.
func TestHasBlockedRegistration(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	reports := reportsAt("a", view)
	for incarnation, want := range map[string]bool{view.Nodes["c"].Incarnation: false, "unregistered": true} {
		report := Report{Disk: Disk{Incarnation: incarnation}, TCPUnreachable: []string{"b"}}
		reports.reports["c"] = received{Report: report, at: clustertest.BootNow()}
		clustertest.Diff(t, "incarnation "+incarnation, want, reports.HasBlockedRegistration(view))
	}
}
