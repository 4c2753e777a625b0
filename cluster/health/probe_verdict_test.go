package health

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

var webAddress = netip.MustParseAddr("10.0.0.1")

// segmentOf returns a cluster whose first node holds web, and reports in which all nodes exchange hellos on eth0.
func segmentOf(t *testing.T, nodes ...string) (*state.State, map[string]Report) {
	t.Helper()
	view := clustertest.Grow(t, clustertest.ClusterOf(t, nodes...), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	view = clustertest.Grow(t, view, clustertest.Give(view, nodes[0], "web"))
	reports := map[string]Report{}
	for _, node := range nodes {
		reports[node] = Report{Interfaces: map[string]string{"eth0": ""}, MissingHellos: map[string][]string{"eth0": nil}}
	}
	return view, reports
}

// Two nodes probe an address. Those that are known to be on the holder's network are preferred.
func TestProbers(t *testing.T) {
	for name, tt := range map[string]struct {
		holder string
		change func(view *state.State, reports map[string]Report)
		want   []string
	}{
		"the next two":         {"a", nil, []string{"b", "c"}},
		"others for others":    {"c", nil, []string{"d", "e"}},
		"in a ring":            {"d", nil, []string{"e", "a"}},
		"one has no such link": {"a", func(_ *state.State, r map[string]Report) { r["b"] = Report{} }, []string{"c", "d"}},
		"one's link is down":   {"a", func(_ *state.State, r map[string]Report) { r["b"].Interfaces["eth0"] = "it is down" }, []string{"c", "d"}},
		"one is elsewhere":     {"a", func(_ *state.State, r map[string]Report) { r["c"].MissingHellos["eth0"] = []string{"a", "b"} }, []string{"b", "d"}},
		"a witness":            {"a", func(v *state.State, _ map[string]Report) { v.Nodes["b"].Wanted = state.Witness }, []string{"c", "d"}},
		"one is in another network": {"a", func(_ *state.State, r map[string]Report) {
			for _, node := range []string{"b", "c"} {
				r[node].MissingHellos["eth0"] = []string{"a", "d", "e"}
			}
		}, []string{"d", "e"}},
		"one is silent": {"a", func(_ *state.State, r map[string]Report) { delete(r, "c") }, []string{"b", "d"}},
		"nobody hears anybody": {"a", func(_ *state.State, r map[string]Report) {
			maps.DeleteFunc(r, func(n string, a Report) bool { a.MissingHellos["eth0"] = []string{"a", "b", "c"}; return n > "c" })
		}, []string{"b", "c"}},
		"the holder is alone": {"a", func(_ *state.State, r map[string]Report) { clear(r) }, nil},
	} {
		view, reports := segmentOf(t, "a", "b", "c", "d", "e")
		if tt.change != nil {
			tt.change(view, reports)
		}
		clustertest.Diff(t, name, tt.want, Probers(view, reports, "eth0", tt.holder))
	}
}

// withFailedProbe returns the report of a node whose probes of web fail.
func withFailedProbe(a Report, holder string, what ProbeResult) Report {
	a.FailedProbes = map[netip.Addr]ProbeFailure{webAddress: {Holder: holder, Since: clustertest.At, Result: what}}
	return a
}

func TestVerdict(t *testing.T) {
	const answered = "" // not silent
	for name, tt := range map[string]struct {
		b, c             ProbeResult
		nobody, filtered bool
		silent           []string
	}{
		"both get an answer":                {},
		"one gets none":                     {b: Dropped, silent: []string{"b"}},
		"both get none":                     {b: Dropped, c: Dropped, nobody: true, filtered: true, silent: []string{"b", "c"}},
		"a host outside answers":            {b: OtherHost, c: OtherHost, nobody: true, silent: []string{"b", "c"}},
		"both do not reach the holder":      {b: HolderUnreachable, c: HolderUnreachable, nobody: true, silent: []string{"b", "c"}},
		"one does not reach the holder":     {b: HolderUnreachable},
		"the other one gets no answer":      {b: HolderUnreachable, c: Dropped, nobody: true, filtered: true, silent: []string{"c"}},
		"pings to it are dropped":           {b: PingsDropped, c: PingsDropped, nobody: true, silent: []string{"b", "c"}},
		"one gets none, the other no pings": {b: Dropped, c: PingsDropped, silent: []string{"b"}},
	} {
		view, reports := segmentOf(t, "a", "b", "c")
		for node, what := range map[string]ProbeResult{"b": tt.b, "c": tt.c} {
			if what != answered {
				reports[node] = withFailedProbe(reports[node], "a", what)
			}
		}
		d := verdictOf(view, reports, view.Groups["web"], "a")
		if (d != nil) != (tt.silent != nil) || d.AllFailed() != tt.nobody || d.IsBlackholed() != tt.filtered {
			t.Errorf("%s: %+v, nobody %v, filtered %v", name, d, d.AllFailed(), d.IsBlackholed())
		} else if d != nil {
			clustertest.Diff(t, name, tt.silent, d.FailedProbers)
		}
		if d := verdictOf(view, reports, view.Groups["web"], "b"); d != nil {
			t.Errorf("%s: what is said of a counts against b: %+v", name, d)
		}
	}
}

// A blackholed group moves once. If it is unreachable on the next node too, it stays there.
func TestBlackholedGroupMovesOnce(t *testing.T) {
	view, reports := segmentOf(t, "a", "b", "c")
	first, second := blackholes{}, blackholes{}
	var now promise.Instant
	step := func(what string, firstYields, secondYields, firstLast, secondLast bool) {
		t.Helper()
		now = now.Add(time.Second)
		for i, memory := range []blackholes{first, second} {
			node := []string{"a", "b"}[i]
			sent := reports[node]
			sent.Blackholed = memory.update(view, node, reports, now)
			reports[node] = sent
		}
		for node, want := range map[string][]bool{"a": {firstYields, firstLast}, "b": {secondYields, secondLast}} {
			h := reports[node].Health(view)
			clustertest.Diff(t, what+": "+node+" yields to others, and is not preferred", want, []bool{h.Refused["web"] != "", h.Damped["web"] != ""})
		}
	}
	step("all is well", false, false, false, false)
	reports["b"], reports["c"] = withFailedProbe(reports["b"], "a", Dropped), withFailedProbe(reports["c"], "a", Dropped)
	step("nobody reaches a", true, false, false, false)

	view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"))
	reports["b"], reports["c"] = withoutFailedProbes(reports["b"]), withoutFailedProbes(reports["c"])
	step("b has it", false, false, true, false)
	reports["a"], reports["c"] = withFailedProbe(reports["a"], "b", Dropped), withFailedProbe(reports["c"], "b", Dropped)
	step("nobody reaches b", false, false, true, true)
	step("it stays", false, false, true, true)

	reports["a"], reports["c"] = withoutFailedProbes(reports["a"]), withoutFailedProbes(reports["c"])
	for range blackholeClearTime / time.Second {
		step("the network is repaired, which has to last", false, false, true, true)
	}
	step("b is reached", false, false, true, false)
	step("the cause was the same at a", false, false, false, false)
}

// withoutFailedProbes returns a report in which all probes succeed.
func withoutFailedProbes(a Report) Report {
	a.FailedProbes = nil
	return a
}

// A node on which a group was blackholed is not preferred until it holds the group again and is reachable.
func TestBlackholeIsRememberedUntilReachable(t *testing.T) {
	view, reports := segmentOf(t, "a", "b", "c")
	memory := blackholes{}
	reports["b"], reports["c"] = withFailedProbe(reports["b"], "a", Dropped), withFailedProbe(reports["c"], "a", Dropped)
	memory.update(view, "a", reports, 1)
	reports["b"], reports["c"] = withoutFailedProbes(reports["b"]), withoutFailedProbes(reports["c"])
	for range 2 {
		view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"))
		clustertest.Diff(t, "unreached groups, elsewhere", 1, len(memory.update(view, "a", reports, promise.Instant(time.Hour))))
		view = clustertest.Grow(t, view, clustertest.Give(view, "a", "web"))
		clustertest.Diff(t, "unreached groups, when it is back", 1, len(memory.update(view, "a", reports, promise.Instant(time.Hour))))
	}
	clustertest.Diff(t, "unreached groups, when it is reached", 0, len(memory.update(view, "a", reports, promise.Instant(time.Hour+blackholeClearTime))))
}
