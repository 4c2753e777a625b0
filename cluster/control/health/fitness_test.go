package health

import (
	"reflect"
	"testing"
	"time"

	"vipd/bond"
	"vipd/cluster/control/check"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/vip"
)

// Each lost link of a bond costs a group its link_weight, once for all its addresses. An unusable bond excludes the
// node.
func TestLostLinksLowerThePriority(t *testing.T) {
	weight := func(g state.Group, w int) state.Group {
		g.LinkWeight = &w
		return g
	}
	twice := on("twice", "10.0.0.2/24", "bond0")
	twice.Addresses = append(twice.Addresses, state.Address{
		Prefix: on("", "10.1.0.2/24", "").Addresses[0].Prefix, Interface: "bond0.7",
	})
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(
		on("plain", "10.0.0.1/24", "bond0"),
		twice,
		weight(on("heavy", "10.0.0.3/24", "bond0.7"), 30),
		weight(on("unweighted", "10.0.0.4/24", "bond0"), 0),
		on("healthy", "10.0.0.5/24", "bond1"),
		on("unusable", "10.0.0.6/24", "bond2"),
	))
	const why = "bond0 has 1 of 3 links usable"
	degraded := bond.Health{Link: "bond0", Missing: 2, Reason: why}
	r, sent := reporterOf(view)
	up := vip.Interface{Up: true, Running: true}
	r.opts.Host = fakeHost{links: map[string]vip.Interface{"bond0": up, "bond0.7": up, "bond1": up, "bond2": up}}
	r.opts.Links = fakeLinks{health: map[string]bond.Health{
		"bond0": degraded, "bond0.7": degraded, "bond1": {Link: "bond1"},
		"bond2": {Link: "bond2", Unfit: true, Reason: "bond2 has 1 of 2 links usable, fewer than min_links (2)"},
	}}
	r.report()
	leader := storeOf(view)
	leader.Receive((*sent)[0])
	h := leader.Cluster().Health()["a"]
	term := func(by int) []placement.Term { return []placement.Term{{By: by, What: why}} }
	clustertest.Diff(t, "adjustments", map[string]placement.Adjustment{
		"plain": {By: -20, Mild: -20, Why: why + ": -20", Terms: term(-20)},
		"twice": {By: -20, Mild: -20, Why: why + ": -20", Terms: term(-20)},
		"heavy": {By: -60, Deficit: 60, Why: why + ": -60", Terms: term(-60)},
	}, h.Adjust)
	clustertest.Diff(t, "ineligible",
		map[string]string{"unusable": "bond2 has 1 of 2 links usable, fewer than min_links (2)"}, h.Ineligible)

	// An unchanged report is not sent again at once; a change is.
	r.report()
	clustertest.Diff(t, "reports sent without a change", 1, len(*sent))
	degraded.Missing = 1
	r.opts.Links = fakeLinks{health: map[string]bond.Health{"bond0": degraded}}
	r.report()
	clustertest.Diff(t, "reports sent after a link was repaired", 2, len(*sent))
}

// A switch port that has just got its carrier may forward nothing yet. That is no reason to release a group, but the
// node is not preferred for one.
func TestLinkWithoutTrafficIsNotPreferred(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(on("web", "10.0.0.1/24", "eth0")))
	r, sent := reporterOf(view)
	r.opts.Links = fakeLinks{health: map[string]bond.Health{"eth0": {Link: "eth0", NoTraffic: 3 * time.Second}}}
	r.report()
	leader := storeOf(view)
	leader.Receive((*sent)[0])
	h := leader.Cluster().Health()["a"]
	clustertest.Diff(t, "ineligible", map[string]string{}, h.Ineligible)
	clustertest.Diff(t, "not preferred",
		map[string]string{"web": "its interface eth0 has had its carrier for 3 s, and has received nothing yet"},
		h.Damped)
}

// A bridge keeps its carrier while a guest is attached. Without an uplink, the node hands its groups to any other, but it
// remains a last resort for its guests.
func TestBridgeWithoutAnUplinkIsALastResort(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(on("web", "10.0.0.1/24", "br0")))
	r, _ := reporterOf(view)
	r.opts.Links = fakeLinks{health: map[string]bond.Health{"br0": {NoUplink: true, Reason: "eth4 has no carrier"}}}
	r.report()
	h := r.opts.Store.Cluster().OwnHealth()
	clustertest.Diff(t, "ineligible", nil, h.Ineligible)
	clustertest.Diff(t, "refused",
		map[string]string{"web": "it is isolated from the other nodes on its interface br0 (eth4 has no carrier)"}, h.Refused)

	r.opts.Links = fakeLinks{}
	r.report()
	clustertest.Diff(t, "refused after the repair", nil, r.opts.Store.Cluster().OwnHealth().Refused)
}

func TestFlappingIsReported(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(on("web", "10.0.0.1/24", "eth0")))
	view.Assignments["web"].Losses = []state.Loss{{Node: "a", Generation: 1, Repeated: true}}
	r, sent := reporterOf(view)
	r.report()
	leader := storeOf(view)
	leader.Receive((*sent)[0])
	h := leader.Cluster().Health()["a"]
	clustertest.Diff(t, "flapping", []string{"web"}, h.Flapping)
}

func fileNamed(name string) state.Check {
	return state.Check{Name: name, File: "/run/" + name, Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}
}

// fitnessWith returns the fitness that a peer derives from node a's report with the given check results.
func fitnessWith(t *testing.T, sent map[string]check.Status, list ...state.CheckUse) placement.NodeHealth {
	t.Helper()
	checks := []state.Check{clustertest.CheckNamed("nginx"), clustertest.CheckNamed("uplink"), fileNamed("maintenance")}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"),
		clustertest.Specification(checks, clustertest.Uses("web", "10.0.0.1/24", list...)))
	r, reports := reporterOf(view, part(func(r *Report) { r.Checks = sent }))
	r.report()
	leader := storeOf(view)
	leader.Receive((*reports)[0])
	return leader.Cluster().Health()["a"]
}

func reversed(u state.CheckUse) state.CheckUse {
	u.Reverse = true
	return u
}

func TestChecksAdjustPriority(t *testing.T) {
	type results = map[string]check.Status
	ok := results{"nginx": {State: check.OK}}
	fails := results{"nginx": {State: check.Failing, Scope: check.Own, Text: "no such process"}}
	number := func(n int) results { return results{"maintenance": {State: check.OK, Value: n}} }
	nginx := func(weight int) state.CheckUse { return state.CheckUse{Name: "nginx", Weight: weight} }
	file := func(weight int) state.CheckUse { return state.CheckUse{Name: "maintenance", Weight: weight} }
	uses := func(list ...state.CheckUse) []state.CheckUse { return list }
	for _, tt := range []struct {
		name       string
		sent       results
		uses       []state.CheckUse
		by         int
		why        string
		ineligible string
	}{
		{"negative and ok", ok, uses(nginx(-20)), 0, "", ""},
		{"negative and failing", fails, uses(nginx(-20)), -20, "check nginx fails: -20", ""},
		{"positive and ok", ok, uses(nginx(30)), 30, "check nginx is ok: +30", ""},
		{"positive and failing", fails, uses(nginx(30)), 0, "", ""},
		{"no weight and ok", ok, uses(nginx(0)), 0, "", ""},
		{"no weight and failing", fails, uses(nginx(0)), 0, "", "check nginx fails (no such process)"},
		{
			"two checks", results{"nginx": fails["nginx"], "uplink": {State: check.OK}},
			uses(nginx(-20), state.CheckUse{Name: "uplink", Weight: 5}), -15,
			"check nginx fails: -20; check uplink is ok: +5", "",
		},
		{"unused check", fails, nil, 0, "", ""},

		{"file", number(-7), uses(file(3)), -21, "check maintenance has the value -7: -21", ""},
		{"file with 0, no weight", number(0), uses(file(0)), 0, "", ""},
		{"file with 1, no weight", number(1), uses(file(0)), 0, "", "check maintenance has the value 1"},
		{"file above the limit", number(-253), uses(file(1)), -253, "check maintenance has the value -253: -253", ""},
		{"file at the limit", number(-254), uses(file(1)), 0, "", "check maintenance has the value -254"},

		{"reversed, negative and ok", ok, uses(reversed(nginx(-20))), 0, "", ""},
		{
			"reversed, negative and failing", fails, uses(reversed(nginx(-20))), 20,
			"check nginx fails (reversed): +20", "",
		},
		{"reversed, positive and ok", ok, uses(reversed(nginx(30))), -30, "check nginx is ok (reversed): -30", ""},
		{"reversed, positive and failing", fails, uses(reversed(nginx(30))), 0, "", ""},
		{"reversed, no weight and ok", ok, uses(reversed(nginx(0))), 0, "", "check nginx is ok (reversed)"},
		{"reversed, no weight and failing", fails, uses(reversed(nginx(0))), 0, "", ""},
		{
			"reversed file", number(7), uses(reversed(file(3))), -21,
			"check maintenance has the value 7 (reversed): -21", "",
		},
		{
			"reversed file at the limit", number(254), uses(reversed(file(1))), 0, "",
			"check maintenance has the value 254 (reversed)",
		},
		{
			"reversed file with 0, no weight", number(0), uses(reversed(file(0))), 0, "",
			"check maintenance has the value 0 (reversed)",
		},
		{"reversed file with 1, no weight", number(1), uses(reversed(file(0))), 0, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := fitnessWith(t, tt.sent, tt.uses...)
			clustertest.Diff(t, "adjustment", tt.by, h.Adjust["web"].By)
			clustertest.Diff(t, "why", tt.why, h.Adjust["web"].Why)
			sum := 0
			for _, term := range h.Adjust["web"].Terms {
				sum += term.By
			}
			clustertest.Diff(t, "sum of its terms", tt.by, sum)
			clustertest.Diff(t, "ineligible", tt.ineligible, h.Ineligible["web"])
		})
	}
}

// A node that has not run a check yet gets no new group, but keeps those that it has.
func TestCheckThatHasNotRun(t *testing.T) {
	for name, sent := range map[string]map[string]check.Status{
		"absent": nil, "waiting": {"nginx": {State: check.Waiting}},
	} {
		h := fitnessWith(t, sent, state.CheckUse{Name: "nginx"}, state.CheckUse{Name: "maintenance"})
		clustertest.Diff(t, name, "", h.Ineligible["web"])
		if h.Unknown["web"] == "" {
			t.Errorf("%s: the group is not marked as unknown", name)
		}
	}
}

// An unchanged check result does not trigger a report.
func TestUnchangedCheckSendsNoReport(t *testing.T) {
	view := clustertest.ClusterOf(t, "a")
	since := time.Now()
	r, sent := reporterOf(view, part(func(a *Report) {
		a.Checks = map[string]check.Status{"nginx": {State: check.OK, Since: since.Round(0).UTC(), Text: "3 running"}}
	}))
	r.report()
	r.report()
	clustertest.Diff(t, "reports sent", 1, len(*sent))
}

// Health skips most groups if hasOnlyChecks is true. That must not hide a problem in any field of the report.
func TestShortcutHidesNoProblem(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"),
		clustertest.Groups(clustertest.Group("web", "10.0.0.1/24", "fd00::1/64")))
	for field := range reflect.TypeFor[Report]().Fields() {
		for _, name := range []string{"web", "eth0"} {
			a := Report{Interfaces: map[string]string{"eth0": ""}}
			switch list := reflect.ValueOf(&a).Elem().FieldByIndex(field.Index); {
			case field.Type == reflect.TypeFor[[]string]():
				list.Set(reflect.ValueOf([]string{name}))
			case field.Type.Kind() == reflect.Map && field.Type.Key().Kind() == reflect.String:
				list.Set(reflect.MakeMap(field.Type))
				list.SetMapIndex(reflect.ValueOf(name), notZero(field.Type.Elem()))
			}
			clustertest.Diff(t, name+" in "+field.Name, a.HealthFor(view, view.Groups), a.Health(view))
		}
	}
}

// notZero returns a value whose strings and numbers are set.
func notZero(of reflect.Type) reflect.Value {
	v := reflect.New(of).Elem()
	switch {
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.CanInt():
		v.SetInt(1)
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				value.Set(notZero(field.Type))
			}
		}
	}
	return v
}
