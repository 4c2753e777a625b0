package admin

import (
	"fmt"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// shown is a result in short: "group from>to reason", one to a line.
func shown(r api.SimulateResult) string {
	var lines []string
	for _, g := range r.Groups {
		lines = append(lines, fmt.Sprintf("%s %s>%s %s", g.Group, g.From, g.To, g.Reason))
	}
	return strings.Join(lines, "\n")
}

// reports has a node's process report.
func reports(m handler, node, body string) {
	m.Reports.Receive(promise.ReportMessage{Node: node, Incarnation: "r-" + node, Seq: 1 << 63, Body: []byte(`{"disk":{"incarnation":"r-` + node + `"},` + body + `}`)})
}

func TestSimulate(t *testing.T) {
	ranked := func(name, address string, a, b, c int) state.Group {
		g := clustertest.Uses(name, address, state.CheckUse{Name: "nginx", Weight: -20})
		g.Priorities = map[string]int{"a": a, "b": b, "c": c}
		return g
	}
	only := clustertest.Group("alone", "10.0.0.3/24")
	only.Nodes = []string{"a"}
	list := []state.Group{ranked("db", "10.0.0.1/24", 110, 100, 90), ranked("web", "10.0.0.2/24", 100, 110, 90), only}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Specification([]state.Check{clustertest.CheckNamed("nginx")}, list...))
	view = clustertest.Grow(t, view, clustertest.Give(view, "a", "db", "alone"), clustertest.Give(view, "b", "web"))
	m := exampleMember(t, view)
	for node := range view.Running() {
		reports(m, node, `"interfaces":{"eth0":""},"checks":{"nginx":{"state":"ok"}}`)
	}
	moved := ranked("web", "10.0.0.2/24", 200, 110, 90)
	added := clustertest.Group("new", "10.0.0.9/24")
	added.Addresses[0].Interface = "eth9"
	hosts := hostFacts{"a": {Interfaces: map[string]string{"eth9": ""}}, "b": {}} // and c does not answer
	for _, tt := range []struct {
		name      string
		ask       api.SimulateRequest
		want      string
		unchanged int
	}{
		{"nothing", api.SimulateRequest{}, "", 3},
		{"a node dies", api.SimulateRequest{NodesDown: []string{"a"}},
			"alone a> a stopped responding (a: it is down or unreachable; c: the group's `nodes` do not name it; b: the group's `nodes` do not name it)\n" +
				"db a>b a stopped responding; best priority is 100", 1},
		{"a check fails", api.SimulateRequest{ChecksFail: []api.CheckAt{{Check: "nginx", Node: "a"}}},
			"db a>b preempt: priority 100 is higher than 90 on a (check nginx fails: -20)", 2},
		{"a node dies, and the next one's check fails", api.SimulateRequest{NodesDown: []string{"b"}, ChecksFail: []api.CheckAt{{Check: "nginx", Node: "a"}}},
			"web b>c b stopped responding; best priority is 90", 2},
		{"a node is drained", api.SimulateRequest{Drain: []string{"b"}}, "web b>a b: it is drained; best priority is 100", 2},
		{"another specification", api.SimulateRequest{Spec: &spec.Spec{Groups: []state.Group{moved, added}, Checks: []state.Check{clustertest.CheckNamed("nginx")}}, NodesDown: []string{"c"}},
			"alone a> removed from the specification\ndb a> removed from the specification\nnew >a new group; best priority is 100\nweb b>a preempt: priority 200 is higher than 110 on b", 0},
		{"no majority is left", api.SimulateRequest{NodesDown: []string{"b", "c"}},
			"alone a> no majority of the voters is left\ndb a> no majority of the voters is left\nweb b> no majority of the voters is left", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before := view.Index
			result, err := m.simulate(t.Context(), view, tt.ask, hosts)
			clustertest.Check(t, err)
			clustertest.Diff(t, "moves", tt.want, shown(result))
			clustertest.Diff(t, "unchanged", tt.unchanged, result.Unchanged)
			clustertest.Diff(t, "index", before, view.Index)
			clustertest.Diff(t, "the same again", result, must(t)(m.simulate(t.Context(), view, tt.ask, hosts)))
		})
	}
	for _, tt := range []struct {
		ask  api.SimulateRequest
		want string
	}{
		{api.SimulateRequest{NodesDown: []string{"z"}}, "z: no such node; `vipctl status` lists them"},
		{api.SimulateRequest{Drain: []string{"z"}}, "drain z: no such node"},
		{api.SimulateRequest{ChecksFail: []api.CheckAt{{Check: "apache", Node: "a"}}}, "a runs no check apache; `vipctl checks` lists them"},
		{api.SimulateRequest{ChecksFail: []api.CheckAt{{Check: "nginx", Node: "z"}}}, "z runs no check nginx; `vipctl checks` lists them"},
	} {
		_, err := m.simulate(t.Context(), view, tt.ask, hosts)
		clustertest.Diff(t, "refusal", tt.want, fmt.Sprint(err))
	}
}

func must(t *testing.T) func(api.SimulateResult, error) api.SimulateResult {
	return func(r api.SimulateResult, err error) api.SimulateResult {
		t.Helper()
		clustertest.Check(t, err)
		return r
	}
}
