package health

import (
	"testing"

	"vipd/cluster/check"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// What a failing check means depends on what it is about: the host, a role that another node has, or something outside.
func TestWhatAFailingCheckIsAbout(t *testing.T) {
	const ok, fails = `"ok"`, `"failing"`
	for _, tt := range []struct {
		name    string
		about   state.About
		a, b, c string          // the results of the check
		able    map[string]bool // nodes that may hold the group
		role    map[string]bool // those that may not, and are well
		failing map[string][]string
	}{
		{"the service of a host", state.AboutHost, ok, fails, fails, set("a"), nil, map[string][]string{"b": {"x"}, "c": {"x"}}},
		{"of all hosts", "", fails, fails, fails, nil, nil, map[string][]string{"a": {"x"}, "b": {"x"}, "c": {"x"}}},
		{"a database's primary", state.AboutRole, ok, fails, fails, set("a"), set("b", "c"), nil},
		{"and none", state.AboutRole, fails, fails, fails, nil, set("a", "b", "c"), nil},
		{"a gateway that one node does not reach", state.AboutOutside, ok, ok, fails, set("a", "b"), nil, map[string][]string{"c": {"x"}}},
		{"that only one reaches", state.AboutOutside, ok, fails, fails, set("a"), nil, map[string][]string{"b": {"x"}, "c": {"x"}}},
		{"that is off", state.AboutOutside, fails, fails, fails, set("a", "b", "c"), nil, map[string][]string{"a": {"x"}, "b": {"x"}, "c": {"x"}}},
		{"that a node has not asked yet", state.AboutOutside, `"waiting"`, fails, fails, nil, nil, map[string][]string{"b": {"x"}, "c": {"x"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			x := clustertest.CheckNamed("x")
			x.About = tt.about
			view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Specification([]state.Check{x}, clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "x"})))
			r := reportsOf(view)
			for node, result := range map[string]string{"a": tt.a, "b": tt.b, "c": tt.c} {
				body := `{"disk":{"incarnation":"r-` + node + `"},"interfaces":{"eth0":""},"checks":{"x":{"state":` + result + `}}}`
				r.Receive(promise.ReportMessage{Node: node, Incarnation: "r-" + node, Seq: 1, Body: []byte(body)})
			}
			g := view.Groups["web"]
			able, role, failing := map[string]bool{}, map[string]bool{}, map[string][]string{}
			for _, c := range placement.Rank(view, r.health(view, func(string) string { return "" }), g, placement.HoldersOf(view)) {
				if c.Eligible {
					able[c.Node] = true
				}
				if c.Cause == state.LacksRole {
					role[c.Node] = true
				}
				if sent, _ := r.Of(c.Node); len(sent.Failing(view)) > 0 {
					failing[c.Node] = sent.Failing(view)
				}
			}
			clustertest.Diff(t, "may hold the group", tt.able, able)
			clustertest.Diff(t, "lack the role", tt.role, role)
			clustertest.Diff(t, "failing checks", tt.failing, failing)
			clustertest.Diff(t, "the same by a's own health", tt.able["a"], r.OwnHealth(view).Ineligible["web"] == "" && r.OwnHealth(view).Unknown["web"] == "")
		})
	}
}

func set(nodes ...string) map[string]bool {
	all := map[string]bool{}
	for _, n := range nodes {
		all[n] = true
	}
	return all
}

// A script may print something different on every run. That must not make the leader reconsider all groups.
func TestCheckOutputDoesNotChangeHealth(t *testing.T) {
	r := reportsAt("n0", clusterOf(t, 5))
	says := func(state check.State, text string) uint64 {
		hear(t, r, "n1", Report{Checks: map[string]check.Status{"x": {State: state, Text: text}}})
		return r.HealthVersion()
	}
	first := says(check.OK, "took 3 ms")
	clustertest.Diff(t, "news after another text", first, says(check.OK, "took 4 ms"))
	clustertest.Diff(t, "news after a failure", first+1, says(check.Failing, "took 4 ms"))
}
