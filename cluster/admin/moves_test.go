package admin

import (
	"errors"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
)

func TestPlanMove(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	view = clustertest.Grow(t, view, clustertest.Give(view, "a", "web"))
	m := exampleMember(t, view)
	move, err := m.planMove(view, api.MoveRequest{Group: "web", Node: "b"})
	clustertest.Check(t, err)
	after := clustertest.Grow(t, view, state.Command{Assign: &state.Assign{Moves: []state.Move{move}}})
	clustertest.Diff(t, "holder", "b", after.Assignments["web"].Holder)
	clustertest.Diff(t, "pinned", true, after.Assignments["web"].Pinned)

	for node, want := range map[string]string{
		"c": "c cannot hold web: it has not reported its health yet",
		"d": "d: no such node; `vipctl status` lists them",
	} {
		if _, err := m.planMove(view, api.MoveRequest{Group: "web", Node: node}); err == nil || err.Error() != want {
			t.Errorf("move to %s: %v", node, err)
		}
	}
	if _, err := m.planMove(view, api.MoveRequest{Group: "none", Node: "b"}); !errors.Is(err, errNoGroup) {
		t.Errorf("move of no group: %v", err)
	}
}
