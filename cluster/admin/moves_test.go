package admin

import (
	"errors"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestPlanMove(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	view = clustertest.Grow(t, view, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	view = clustertest.Grow(t, view, clustertest.Give(view, "a", "web"))
	fitness := healthy("a", "b")(view, func(string, *health.Report) {})
	plan := func(group, node string, diskHung bool) (state.Move, error) {
		return planMove(view, fitness, api.MoveRequest{Group: group, Node: node}, diskHung)
	}

	move, err := plan("web", "b", false)
	clustertest.Check(t, err)
	after := clustertest.Grow(t, view, state.Command{Assign: &state.Assign{Moves: []state.Move{move}}})
	clustertest.Diff(t, "holder", "b", after.Assignments["web"].Holder)
	clustertest.Diff(t, "pinned", true, after.Assignments["web"].Pinned)

	if _, err := plan("web", "c", false); err == nil {
		t.Error("a move to a node that has not reported was accepted")
	}
	if _, err := plan("web", "b", true); err == nil {
		t.Error("a move to a node with a hung disk was accepted")
	}
	if _, err := plan("web", "d", false); !errors.Is(err, state.ErrUnknownNode) {
		t.Errorf("move to an unknown node: %v", err)
	}
	if _, err := plan("db", "b", false); !errors.Is(err, errNoGroup) {
		t.Errorf("move of an unknown group: %v", err)
	}
}

func TestPauseRefusesALongReason(t *testing.T) {
	_, err := handler{}.Pause(t.Context(), api.PauseRequest{On: true, Reason: strings.Repeat("ü", 201)}, nil)
	if err == nil || !strings.Contains(err.Error(), "201 characters; use at most 200") {
		t.Errorf("got %v", err)
	}
}
