package probe

import (
	"errors"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
)

// Live peers are tried in turn. A peer that fails is retried at once, and then counts as unreachable. From then on it
// gets every other attempt.
func TestTCP(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c", "d")
	changed := make(chan struct{}, 1)
	r := NewTCP(TCPOptions{Self: state.Identity{Node: "a", Incarnation: "r-a"}, Returned: func() []string { return nil }, OnChange: func() { loop.Wake(changed) }})
	try := func(wantNode string, err error) {
		t.Helper()
		n := r.next(view)
		clustertest.Diff(t, "next peer", wantNode, n.Name)
		r.record(n.Name, err)
	}
	down := errors.New("timeout")
	try("b", nil)
	try("c", down)
	clustertest.Diff(t, "unreachable after one attempt", nil, r.Unreachable())
	try("c", down)
	clustertest.Diff(t, "unreachable", []string{"c"}, r.Unreachable())
	clustertest.Await(t, "OnChange after the failure", changed)
	try("c", down)
	try("d", nil)
	try("c", down)
	try("b", nil)
	try("c", nil)
	clustertest.Diff(t, "unreachable after a success", nil, r.Unreachable())
	clustertest.Await(t, "OnChange after the recovery", changed)

	// When one peer recovers, the other failures are cleared too, because they may have had the same cause.
	for _, node := range []string{"b", "b", "d", "d"} {
		r.record(node, down)
	}
	r.record("b", nil)
	clustertest.Diff(t, "unreachable after one of two recovered", nil, r.Unreachable())
	try("d", down)
	try("d", down)
	clustertest.Diff(t, "unreachable after the other failed again", []string{"d"}, r.Unreachable())

	// Nodes that are down are not probed.
	view = clustertest.Grow(t, view, state.Command{
		Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("d")}},
	})
	try("c", nil)
	clustertest.Diff(t, "unreachable after d stopped", nil, r.Unreachable())
}
