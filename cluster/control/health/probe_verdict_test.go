package health

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

var webAddress = netip.MustParseAddr("10.0.0.1")

// segmentOf returns a cluster whose first node holds web, and reports in which all nodes exchange hellos on eth0.
func segmentOf(t *testing.T, nodes ...string) (*state.State, map[string]Report) {
	t.Helper()
	web := clustertest.Group("web", "10.0.0.1/24")
	web.Probe = true
	view := clustertest.Grow(t, clustertest.ClusterOf(t, nodes...), clustertest.Groups(web))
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
		"the next two nodes": {"a", nil, []string{"b", "c"}},
		"another holder":     {"c", nil, []string{"d", "e"}},
		"wrapping around":    {"d", nil, []string{"e", "a"}},
		"one lacks the interface": {
			"a", func(_ *state.State, r map[string]Report) { r["b"] = Report{} }, []string{"c", "d"},
		},
		"one has its link down": {
			"a", func(_ *state.State, r map[string]Report) { r["b"].Interfaces["eth0"] = "it is down" },
			[]string{"c", "d"},
		},
		"one misses the holder's hellos": {
			"a", func(_ *state.State, r map[string]Report) { r["c"].MissingHellos["eth0"] = []string{"a", "b"} },
			[]string{"b", "d"},
		},
		"one is cut off from the holder's reports": {
			"a", func(_ *state.State, r map[string]Report) {
				cutOff := r["b"]
				cutOff.UDPUnreachable = []string{"a"}
				r["b"] = cutOff
			}, []string{"c", "d"},
		},
		"one is a witness": {
			"a", func(v *state.State, _ map[string]Report) { v.Nodes["b"].Wanted = state.Witness }, []string{"c", "d"},
		},
		"two are on another segment": {"a", func(_ *state.State, r map[string]Report) {
			for _, node := range []string{"b", "c"} {
				r[node].MissingHellos["eth0"] = []string{"a", "d", "e"}
			}
		}, []string{"d", "e"}},
		"one sends no reports": {"a", func(_ *state.State, r map[string]Report) { delete(r, "c") }, []string{"b", "d"}},
		"no node receives hellos": {"a", func(_ *state.State, r map[string]Report) {
			delete(r, "d")
			delete(r, "e")
			for _, report := range r {
				report.MissingHellos["eth0"] = []string{"a", "b", "c"}
			}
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
	const replied = ""
	both := []string{"b", "c"}
	for name, tt := range map[string]struct {
		b, c                  ProbeResult
		allFailed, blackholed bool
		failed                []string
	}{
		"both get replies":                  {},
		"one is dropped":                    {b: Dropped, failed: []string{"b"}},
		"both are dropped":                  {b: Dropped, c: Dropped, allFailed: true, blackholed: true, failed: both},
		"another host replies":              {b: OtherHost, c: OtherHost, allFailed: true, failed: both},
		"neither reaches the holder":        {b: HolderUnreachable, c: HolderUnreachable, allFailed: true, failed: both},
		"one cannot reach the holder":       {b: HolderUnreachable},
		"all pings are dropped":             {b: PingsDropped, c: PingsDropped, allFailed: true, failed: both},
		"one is dropped, the other's pings": {b: Dropped, c: PingsDropped, failed: []string{"b"}},
		"one cannot reach the holder, the other is dropped": {
			b: HolderUnreachable, c: Dropped, allFailed: true, blackholed: true, failed: []string{"c"},
		},
	} {
		view, reports := segmentOf(t, "a", "b", "c")
		for node, result := range map[string]ProbeResult{"b": tt.b, "c": tt.c} {
			if result != replied {
				reports[node] = withFailedProbe(reports[node], "a", result)
			}
		}
		v := verdictOf(view, reports, view.Groups["web"], "a")
		if (v != nil) != (tt.failed != nil) || v.AllFailed() != tt.allFailed || v.IsBlackholed() != tt.blackholed {
			t.Errorf("%s: got %+v, AllFailed %v, IsBlackholed %v", name, v, v.AllFailed(), v.IsBlackholed())
		} else if v != nil {
			clustertest.Diff(t, name, tt.failed, v.FailedProbers)
		}
		if v := verdictOf(view, reports, view.Groups["web"], "b"); v != nil {
			t.Errorf("%s: failed probes of holder a count against holder b: %+v", name, v)
		}
	}
}

// A link that has been losing frames is not clean just because the hellos of the last few seconds have arrived.
func TestVerdictOverALinkThatHasBeenLosingFrames(t *testing.T) {
	for _, end := range []string{"a", "b"} {
		view, reports := segmentOf(t, "a", "b")
		reports["b"] = withFailedProbe(reports["b"], "a", Dropped)
		report := reports[end]
		report.LosesFrames = []string{"eth0"}
		reports[end] = report
		if v := verdictOf(view, reports, view.Groups["web"], "a"); v.IsBlackholed() {
			t.Errorf("%s loses frames, but the verdict counts against the holder: %+v", end, v)
		}
	}
}

// A blackholed group moves once. If it is unreachable on the next node too, it stays there.
func TestBlackholedGroupMovesOnce(t *testing.T) {
	view, reports := segmentOf(t, "a", "b", "c")
	first, second := blackholes{}, blackholes{}
	var now uptime.Instant
	step := func(what string, aRefused, bRefused, aDamped, bDamped bool) {
		t.Helper()
		now = now.Add(time.Second)
		for i, memory := range []blackholes{first, second} {
			node := []string{"a", "b"}[i]
			sent := reports[node]
			sent.Blackholed = memory.update(view, node, reports, now)
			reports[node] = sent
		}
		for node, want := range map[string][]bool{"a": {aRefused, aDamped}, "b": {bRefused, bDamped}} {
			h := reports[node].Health(view)
			got := []bool{h.Refused["web"] != "", h.Damped["web"] != ""}
			clustertest.Diff(t, what+": "+node+" is refused, damped", want, got)
		}
	}
	step("all probes succeed", false, false, false, false)
	reports["b"], reports["c"] = withFailedProbe(reports["b"], "a", Dropped), withFailedProbe(reports["c"], "a", Dropped)
	step("unreachable on a", true, false, false, false)

	view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"))
	reports["b"], reports["c"] = withoutFailedProbes(reports["b"]), withoutFailedProbes(reports["c"])
	step("moved to b", false, false, true, false)
	reports["a"], reports["c"] = withFailedProbe(reports["a"], "b", Dropped), withFailedProbe(reports["c"], "b", Dropped)
	step("unreachable on b too", false, false, true, true)
	step("still on b", false, false, true, true)

	reports["a"], reports["c"] = withoutFailedProbes(reports["a"]), withoutFailedProbes(reports["c"])
	for range blackholeClearTime / time.Second {
		step("repaired only recently", false, false, true, true)
	}
	step("reachable on b", false, false, true, false)
	step("a is cleared too, since the cause was shared", false, false, false, false)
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
	remembered := func(now time.Duration) int {
		return len(memory.update(view, "a", reports, uptime.Instant(now)))
	}
	for range 2 {
		view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"))
		clustertest.Diff(t, "blackholed groups while b holds it", 1, remembered(time.Second))
		view = clustertest.Grow(t, view, clustertest.Give(view, "a", "web"))
		clustertest.Diff(t, "blackholed groups when it is back", 1, remembered(time.Second))
	}
	clustertest.Diff(t, "blackholed groups once it is reachable", 0, remembered(time.Second+blackholeClearTime))
}
