package admin

import (
	"fmt"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/spec"
)

func TestSimulate(t *testing.T) {
	ranked := func(name, address string, a, b, c int) state.Group {
		g := clustertest.Uses(name, address, state.CheckUse{Name: "nginx", Weight: -20})
		g.Priorities = map[string]int{"a": a, "b": b, "c": c}
		return g
	}
	onlyOnA := clustertest.Group("alone", "10.0.0.3/24")
	onlyOnA.Nodes = []string{"a"}
	checks := []state.Check{clustertest.CheckNamed("nginx")}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Specification(checks,
		ranked("db", "10.0.0.1/24", 110, 100, 90), ranked("web", "10.0.0.2/24", 100, 110, 90), onlyOnA))
	view = clustertest.Grow(t, view, clustertest.Give(view, "a", "db", "alone"), clustertest.Give(view, "b", "web"))

	// Only a has eth9. c does not respond to the preflight request.
	onEth9 := clustertest.Group("new", "10.0.0.9/24")
	onEth9.Addresses[0].Interface = "eth9"
	hosts := hostFacts{"a": {Interfaces: map[string]string{"eth9": ""}}, "b": {}}
	otherSpec := &spec.Spec{Groups: []state.Group{ranked("web", "10.0.0.2/24", 200, 110, 90), onEth9}, Checks: checks}
	nginxOnA := []api.CheckAt{{Check: "nginx", Node: "a"}}

	for _, tt := range []struct {
		name      string
		request   api.SimulateRequest
		moves     []string // as "group from>to"
		unchanged int
	}{
		{"no assumptions", api.SimulateRequest{}, nil, 3},
		{"a node fails", api.SimulateRequest{NodesDown: []string{"a"}}, []string{"alone a>", "db a>b"}, 1},
		{"a check fails", api.SimulateRequest{ChecksFail: nginxOnA}, []string{"db a>b"}, 2},
		{
			"a node and its successor's check fail",
			api.SimulateRequest{NodesDown: []string{"b"}, ChecksFail: nginxOnA}, []string{"web b>c"}, 2,
		},
		{"a node is drained", api.SimulateRequest{Drain: []string{"b"}}, []string{"web b>a"}, 2},
		{
			"another specification",
			api.SimulateRequest{Spec: otherSpec, NodesDown: []string{"c"}},
			[]string{"alone a>", "db a>", "new >a", "web b>a"}, 0,
		},
		{
			"the quorum is lost", api.SimulateRequest{NodesDown: []string{"b", "c"}},
			[]string{"alone a>", "db a>", "web b>"}, 0,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			result, err := simulate(t.Context(), view, tt.request, hosts, healthy("a", "b", "c"))
			clustertest.Check(t, err)
			var moves []string
			for _, g := range result.Groups {
				moves = append(moves, fmt.Sprintf("%s %s>%s", g.Group, g.From, g.To))
				if g.Reason == "" {
					t.Errorf("the move of %s has no reason", g.Group)
				}
			}
			clustertest.Diff(t, "moves", tt.moves, moves)
			clustertest.Diff(t, "unchanged", tt.unchanged, result.Unchanged)

			again, err := simulate(t.Context(), view, tt.request, hosts, healthy("a", "b", "c"))
			clustertest.Check(t, err)
			clustertest.Diff(t, "a second simulation", result, again)
		})
	}

	for name, request := range map[string]api.SimulateRequest{
		"an unknown node fails":      {NodesDown: []string{"z"}},
		"an unknown node is drained": {Drain: []string{"z"}},
		"an unknown check fails":     {ChecksFail: []api.CheckAt{{Check: "apache", Node: "a"}}},
		"a check of an unknown node": {ChecksFail: []api.CheckAt{{Check: "nginx", Node: "z"}}},
	} {
		if _, err := simulate(t.Context(), view, request, hosts, healthy("a", "b", "c")); err == nil {
			t.Errorf("%s: the request was accepted", name)
		}
	}
}

// A group with `on_quorum_loss: vrrp` does not go down with the quorum.
func TestSimulateLossOfQuorumWithFallback(t *testing.T) {
	withFallback := func(name, address string, id uint8) state.Group {
		g := clustertest.Group(name, address)
		g.OnQuorumLoss = state.QuorumLossVRRP
		g.VRRP = &state.VRRP{RouterID: id}
		return g
	}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Specification(nil,
		withFallback("moves", "10.0.0.1/24", 1), withFallback("stays", "10.0.0.2/24", 2), clustertest.Group("down", "10.0.0.3/24")))
	view = clustertest.Grow(t, view, clustertest.Give(view, "a", "moves"), clustertest.Give(view, "b", "stays", "down"))

	result, err := simulate(t.Context(), view, api.SimulateRequest{NodesDown: []string{"a"}}, nil, healthy("a", "b"))
	clustertest.Check(t, err)
	targets := map[string]string{}
	for _, g := range result.Groups {
		targets[g.Group] = g.To
	}
	clustertest.Diff(t, "targets", map[string]string{"down": "", "moves": "b"}, targets)
	clustertest.Diff(t, "unchanged", 1, result.Unchanged)
}
