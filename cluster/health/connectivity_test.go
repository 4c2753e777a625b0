package health

import (
	"testing"

	"vipd/cluster/internal/clustertest"
)

func TestAmong(t *testing.T) {
	h := Connectivity{"a": {"b", "c"}, "b": {"c"}, "c": {"a"}}
	of := h.Among(map[string]bool{"a": true, "b": true})
	if len(of) != 3 || len(of["a"]) != 1 || of["a"][0] != "b" || len(of["b"]) != 0 || len(of["c"]) != 1 {
		t.Errorf("of a and b: %v", of)
	}
	if len(h) != 3 || len(h["a"]) != 2 {
		t.Errorf("it changed %v", h)
	}
}

// That is needed only while one of them is not registered. The next leader does not hand back before it is.
func TestSomeKeptOut(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	reports := reportsAt("a", view)
	for run, want := range map[string]bool{view.Nodes["c"].Incarnation: false, "a new one": true} {
		reports.reports["c"] = received{Report: Report{Disk: Disk{Incarnation: run}, TCPUnreachable: []string{"b"}}, at: clustertest.BootNow()}
		clustertest.Diff(t, "with the run "+run, want, reports.HasBlockedRegistration(view))
	}
}
