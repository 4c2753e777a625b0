package health

import (
	"net/netip"
	"testing"

	"vipd/cluster/control/check"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
)

// What a failing check means depends on what it is about: the host, a role that another node has, or something outside.
func TestFailingCheckByAbout(t *testing.T) {
	const ok, fails, shared, unknown = `"ok"`, `"failing","scope":"own"`, `"failing","scope":"shared"`, `"failing"`
	for _, tt := range []struct {
		name      string
		about     state.About
		a, b, c   string // the results of the check
		eligible  map[string]bool
		lacksRole map[string]bool // healthy nodes that lack the role
		failing   map[string]bool // nodes on which the check is listed as failing
	}{
		{"host: fails on two", state.AboutHost, ok, fails, fails, set("a"), nil, set("b", "c")},
		{"host: fails on all", "", shared, shared, shared, set("a", "b", "c"), nil, set("a", "b", "c")},
		{"role: one primary", state.AboutRole, ok, fails, fails, set("a"), set("b", "c"), nil},
		{"role: no primary", state.AboutRole, shared, shared, shared, nil, set("a", "b", "c"), nil},
		{"outside: fails on one", state.AboutOutside, ok, ok, fails, set("a", "b"), nil, set("c")},
		{"outside: fails on two", state.AboutOutside, ok, fails, fails, set("a"), nil, set("b", "c")},
		{"outside: fails on all", state.AboutOutside, shared, shared, shared, set("a", "b", "c"), nil, set("a", "b", "c")},
		{"outside: the peers are not heard", state.AboutOutside, unknown, fails, fails, set("a"), nil, set("a", "b", "c")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			x := clustertest.CheckNamed("x")
			x.About = tt.about
			web := clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "x"})
			view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"),
				clustertest.Specification([]state.Check{x}, web))
			r := storeOf(view)
			for node, result := range map[string]string{"a": tt.a, "b": tt.b, "c": tt.c} {
				body := `{"interfaces":{"eth0":""},"checks":{"x":{"state":` + result + `}}}`
				r.Receive(wire.Report{Node: node, Incarnation: "r-" + node, Seq: 1, Body: []byte(body)})
			}
			g := view.Groups["web"]
			eligible, lacksRole, failing := set(), set(), set()
			for _, c := range placement.Rank(view, r.Cluster().Health(), g,
				placement.HoldersOf(view)) {
				if c.Eligible {
					eligible[c.Node] = true
				}
				if c.Cause == state.LacksRole {
					lacksRole[c.Node] = true
				}
				if sent := r.Cluster().Report(c.Node); len(sent.Failing(view)) > 0 {
					failing[c.Node] = true
					clustertest.Diff(t, "failing checks of "+c.Node, []string{"x"}, sent.Failing(view))
				}
			}
			clustertest.Diff(t, "eligible nodes", tt.eligible, eligible)
			clustertest.Diff(t, "nodes without the role", tt.lacksRole, lacksRole)
			clustertest.Diff(t, "failing nodes", tt.failing, failing)
			own := r.Cluster().OwnHealth()
			clustertest.Diff(t, "a is eligible by OwnHealth", tt.eligible["a"],
				own.Ineligible["web"] == "" && own.Unknown["web"] == "")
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
	r := storeAt("n0", clusterOf(t, 5))
	report := func(state check.State, text string) uint64 {
		deliver(t, r, "n1", Report{Checks: map[string]check.Status{"x": {State: state, Text: text}}})
		return r.Cluster().HealthVersion
	}
	first := report(check.OK, "took 3 ms")
	clustertest.Diff(t, "HealthVersion after new output", first, report(check.OK, "took 4 ms"))
	clustertest.Diff(t, "HealthVersion after a failure", first+1, report(check.Failing, "took 4 ms"))
}

// Such a check passes only while some node serves the group.
func TestCheckThatReachesItsOwnGroupLocksNothingOut(t *testing.T) {
	web := clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "x"})
	web.OnSharedFailure = state.SharedFailureRelease
	specification := clustertest.Specification([]state.Check{clustertest.CheckNamed("x")}, web)
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), specification)
	for reaches, isEligible := range map[netip.Addr]bool{{}: false, webAddress: true} {
		report := Report{
			Interfaces: map[string]string{"eth0": ""}, Checks: map[string]check.Status{"x": {State: check.Failing, Reaches: reaches}},
		}
		clustertest.Diff(t, "eligible", isEligible, report.Health(view).Ineligible["web"] == "")
	}
}
