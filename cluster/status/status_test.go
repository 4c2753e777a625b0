package status

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// fixture builds the input of a snapshot. It starts as a healthy cluster in which node a holds the group web, b is the
// standby, and w is a witness that is not on the clients' network.
type fixture struct {
	*testing.T
	Input
}

func newFixture(t *testing.T, self string, moreHosts ...string) *fixture {
	web := clustertest.Uses("web", "10.0.0.100/24", state.CheckUse{Name: "nginx", Weight: -20})
	web.Probe = true
	f := &fixture{T: t}
	f.State = clustertest.ClusterOf(t, append([]string{"a", "b", "w"}, moreHosts...)...)
	f.apply(state.Command{SetRole: &state.SetRole{Node: "w", Role: state.Witness}})
	f.apply(clustertest.Specification([]state.Check{clustertest.CheckNamed("nginx")}, web))
	f.apply(clustertest.Give(f.State, "a", "web"))
	f.Now = clustertest.At.Add(time.Hour)
	f.Local = Local{Name: self, Cluster: "test", Leader: "a", Lease: time.Second, ReceivesRenewals: true}
	f.Peers = map[string]Peer{}
	for name, node := range f.State.Nodes {
		report := &health.Report{Incarnation: node.Incarnation}
		if !node.IsWitness() {
			report.Interfaces = map[string]string{"eth0": ""}
			report.MissingHellos = map[string][]string{"eth0": nil}
			report.Checks = map[string]check.Status{"nginx": {State: check.OK}}
		}
		f.Peers[name] = Peer{Report: report, ReportIsCurrent: true}
	}
	f.report("a").Holds = map[string]uint64{"web": 1}
	return f
}

func (f *fixture) apply(command state.Command) { f.State = clustertest.Grow(f, f.State, command) }

func (f *fixture) report(node string) *health.Report { return f.Peers[node].Report }

// blockUDP drops the packets from one node to another.
func (f *fixture) blockUDP(from, to string) {
	f.report(to).UDPUnreachable = append(f.report(to).UDPUnreachable, from)
	if to == f.Local.Name {
		f.Peers[from] = Peer{Report: f.report(from), SinceRenewal: time.Minute}
	}
}

func (f *fixture) partition(x, y string) {
	f.blockUDP(x, y)
	f.blockUDP(y, x)
}

// crash makes a node stop sending. The Raft log does not record that, as if there were no leader.
func (f *fixture) crash(node string) {
	for other := range f.Peers {
		if other != node {
			f.blockUDP(node, other)
		}
	}
}

func (f *fixture) failCheck(node string) {
	f.report(node).Checks["nginx"] = check.Status{State: check.Failing}
}

// failProbes makes b's probes of web fail.
func (f *fixture) failProbes(result health.ProbeResult) {
	f.Probes = map[string]*health.ProbeVerdict{"web": {
		ProbeFailure:  health.ProbeFailure{Holder: "a", Result: result},
		Address:       f.State.Groups["web"].Addresses[0],
		FailedProbers: []string{"b"},
	}}
}

func (f *fixture) input() Input {
	f.Fitness = placement.Health{}
	for name, peer := range f.Peers {
		f.Fitness[name] = peer.Report.Health(f.State)
	}
	return f.Input
}

func TestSituations(t *testing.T) {
	for _, tt := range []struct {
		name   string
		self   string
		change func(f *fixture)

		level    api.Level
		state    api.GroupState
		holder   string
		codes    []condition.Code // all except SinglePointOfFailure
		critical []string         // the nodes whose failure would cause an outage
	}{
		{
			name: "all is well", self: "w", change: func(*fixture) {},
			level: api.OK, state: api.GroupServing, holder: "a",
		},
		{
			name: "the witness has failed", self: "a", change: func(f *fixture) { f.crash("w") },
			level: api.Warning, state: api.GroupServing, holder: "a",
			codes: []condition.Code{condition.NodeFailed}, critical: []string{"a", "b"},
		},
		{
			name: "the standby has failed, so no node can probe", self: "a", change: func(f *fixture) { f.crash("b") },
			level: api.Warning, state: api.GroupUnverified, holder: "a",
			codes: []condition.Code{condition.GroupUnverified, condition.NodeFailed}, critical: []string{"a", "w"},
		},
		{
			name: "the standby cannot reach the witness", self: "a", change: func(f *fixture) { f.blockUDP("w", "b") },
			level: api.Warning, state: api.GroupServing, holder: "a",
			codes: []condition.Code{condition.UDPBlocked}, critical: []string{"a"},
		},
		{
			name: "the hosts are partitioned, seen from the witness", self: "w", change: func(f *fixture) { f.partition("a", "b") },
			level: api.Warning, state: api.GroupUnverified, holder: "a",
			codes: []condition.Code{condition.GroupUnverified, condition.UDPBlocked}, critical: []string{"w"},
		},
		{
			name: "the hosts are partitioned, seen from the standby", self: "b", change: func(f *fixture) { f.partition("a", "b") },
			level: api.Warning, state: api.GroupUnverified, holder: "a",
			codes: []condition.Code{condition.GroupUnverified, condition.UDPBlocked}, critical: []string{"w"},
		},
		{
			name: "the witness sends renewals, but receives nothing", self: "a",
			change: func(f *fixture) { f.report("w").NoLease = true },
			level:  api.Warning, state: api.GroupServing, holder: "a",
			codes: []condition.Code{condition.NodeWithoutLease}, critical: []string{"a", "b"},
		},
		{
			name: "the check fails on the standby", self: "a", change: func(f *fixture) { f.failCheck("b") },
			level: api.Warning, state: api.GroupServing, holder: "a",
			codes: []condition.Code{condition.CheckFailing}, critical: []string{"a"},
		},
		{
			name: "the standby has no carrier", self: "a",
			change: func(f *fixture) { f.report("b").Interfaces["eth0"] = "it has no carrier" },
			level:  api.Warning, state: api.GroupUnverified, holder: "a",
			codes: []condition.Code{condition.GroupUnverified, condition.InterfaceDown}, critical: []string{"a"},
		},
		{
			name: "the check fails on both hosts", self: "w",
			change: func(f *fixture) {
				f.failCheck("a")
				f.failCheck("b")
			},
			level: api.Critical, state: api.GroupDegraded, holder: "a",
			codes: []condition.Code{condition.ServiceFailing, condition.CheckFailing}, critical: []string{"a"},
		},
		{
			name: "the group was unreachable on the standby", self: "a",
			change: func(f *fixture) { f.report("b").Blackholed = map[string]health.Blackhole{"web": {Why: "no reply"}} },
			level:  api.Warning, state: api.GroupServing, holder: "a",
			codes: []condition.Code{condition.Blackholed},
		},
		{
			name: "the network drops the address", self: "a", change: func(f *fixture) { f.failProbes(health.Dropped) },
			level: api.Critical, state: api.GroupUnreachable, holder: "a",
			codes: []condition.Code{condition.GroupUnreachable},
		},
		{
			name: "a firewall drops the pings", self: "a", change: func(f *fixture) { f.failProbes(health.PingsDropped) },
			level: api.Warning, state: api.GroupUnverified, holder: "a",
			codes: []condition.Code{condition.PingsDropped},
		},
		{
			name: "another host replies too", self: "a", change: func(f *fixture) { f.failProbes(health.OtherHost) },
			level: api.Critical, state: api.GroupUnverified, holder: "a",
			codes: []condition.Code{condition.AddressConflict},
		},
		{
			name: "the prepare script failed on the standby", self: "a",
			change: func(f *fixture) { f.report("b").Avoided = map[string]string{"web": "its prepare script failed"} },
			level:  api.Warning, state: api.GroupServing, holder: "a", critical: []string{"a"},
		},
		{
			name: "the hosts cannot reach each other on the clients' network", self: "a",
			change: func(f *fixture) { f.failProbes(health.HolderUnreachable) },
			level:  api.Warning, state: api.GroupUnverified, holder: "a",
			codes: []condition.Code{condition.GroupUnverified}, critical: []string{"a"},
		},
		{
			name: "the holder has failed and no node has taken over", self: "b", change: func(f *fixture) { f.crash("a") },
			level: api.Critical, state: api.GroupDown,
			codes: []condition.Code{condition.GroupDown, condition.NodeFailed},
		},
		{
			name: "the standby has taken over before the log says so", self: "w",
			change: func(f *fixture) {
				f.crash("a")
				f.report("b").Holds = map[string]uint64{"web": 1}
			},
			level: api.Warning, state: api.GroupUnverified, holder: "b",
			codes: []condition.Code{condition.GroupUnverified, condition.NodeFailed}, critical: []string{"b", "w"},
		},
		{
			name: "the holder stops responding during a restart-hold", self: "b",
			change: func(f *fixture) {
				f.apply(state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: 20 * time.Second}})
				f.crash("a")
			},
			level: api.Unknown, state: api.GroupUnknown, holder: "a",
			codes: []condition.Code{condition.NodeRestarting}, critical: []string{"a"},
		},
		{
			name: "failover is paused", self: "a",
			change: func(f *fixture) { f.apply(state.Command{SetPause: &state.SetPause{On: true}}) },
			level:  api.Warning, state: api.GroupServing, holder: "a",
			codes: []condition.Code{condition.Paused}, critical: []string{"a"},
		},
		{
			name: "the holder has lost its quorum", self: "a",
			change: func(f *fixture) {
				f.crash("b")
				f.crash("w")
				f.Local.Lease = 0
			},
			level: api.Critical, state: api.GroupUnknown,
			codes: []condition.Code{condition.NoQuorum, condition.NodeUnreachable},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t, tt.self)
			tt.change(f)
			s := Take(f.input())
			t.Log(s.Summary, s.Conditions)
			var codes []condition.Code
			var critical []string
			all := s.Conditions.Unfolded()
			all.Sort()
			for _, c := range all {
				if c.Since.IsZero() {
					t.Errorf("%s has no start time", c.Code)
				}
				if c.Code == condition.SinglePointOfFailure {
					critical = append(critical, c.Node)
				} else {
					codes = append(codes, c.Code)
				}
			}
			clustertest.Diff(t, "level", tt.level, s.Health)
			clustertest.Diff(t, "state", tt.state, s.Groups[0].State)
			clustertest.Diff(t, "holder", tt.holder, s.Groups[0].Holder)
			clustertest.Diff(t, "codes", tt.codes, slices.Compact(codes))
			clustertest.Diff(t, "single points of failure", tt.critical, critical)
			tolerant := s.FaultTolerance != nil && s.FaultTolerance.Nodes > 0
			clustertest.Diff(t, "one node can fail", tt.level == api.OK, tolerant)

			why := Explain(f.input(), "web")
			clustertest.Diff(t, "state in the explanation", tt.state, why.State)
			clustertest.Diff(t, "holder in the explanation", tt.holder, why.Holder)
		})
	}
}

func TestFiveVotersTolerateTwoFailuresOnlyIfFullyConnected(t *testing.T) {
	f := newFixture(t, "a", "c", "d")
	clustertest.Diff(t, "fully connected", 2, Take(f.input()).FaultTolerance.Nodes)
	f.partition("c", "d")
	clustertest.Diff(t, "with a broken link", 1, Take(f.input()).FaultTolerance.Nodes)
}

func TestNextListsOnlyNodesThatWouldHaveAQuorum(t *testing.T) {
	f := newFixture(t, "a")
	f.apply(state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"b"}}}})
	clustertest.Diff(t, "healthy", []string{"b"}, Take(f.input()).Groups[0].Next)
	f.partition("b", "w")
	clustertest.Diff(t, "standby without the witness", []string{}, Take(f.input()).Groups[0].Next)
}

func TestPlannedLosses(t *testing.T) {
	pause := func(f *fixture) { f.apply(state.Command{SetPause: &state.SetPause{On: true}}) }
	yieldToOutsideRouter := func(f *fixture) {
		f.report("a").Holds = nil
		f.report("a").Routers = map[string]health.RouterStatus{
			"web": {Generation: 1, State: "BACKUP", Master: netip.MustParseAddr("10.0.0.9")},
		}
	}
	for _, tt := range []struct {
		name   string
		change func(f *fixture)
		node   string
		loss   Loss
		outage bool
	}{
		{"drain the holder", func(*fixture) {}, "a", Drain, false},
		{"drain the holder while the witness is down", func(f *fixture) { f.crash("w") }, "a", Drain, true},
		{"drain the standby while the witness is down", func(f *fixture) { f.crash("w") }, "b", Drain, true},
		{"drain the witness while it is down", func(f *fixture) { f.crash("w") }, "w", Drain, false},
		{"drain the holder while the standby's check fails", func(f *fixture) { f.failCheck("b") }, "a", Drain, true},
		{"drain the holder while the standby is down", func(f *fixture) { f.crash("b") }, "a", Drain, true},
		{"remove the standby", func(*fixture) {}, "b", Removal, false},
		{"remove the standby that has failed", func(f *fixture) { f.crash("b") }, "b", Removal, false},
		{"remove the last host while a router outside the cluster is master", func(f *fixture) {
			f.crash("b")
			f.apply(state.Command{Leave: &state.Leave{Node: "b"}})
			yieldToOutsideRouter(f)
		}, "a", Removal, false},
		{"drain the holder during a pause", pause, "a", Drain, false},
		{"remove the holder during a pause", pause, "a", Removal, false},
		{"make the holder a witness during a pause", pause, "a", Exclusion, false},
		{"remove the holder's only link to a quorum", func(f *fixture) { f.partition("a", "w") }, "b", Removal, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t, "a")
			tt.change(f)
			if outages := OutagesWithout(f.input(), tt.node, tt.loss); (len(outages) > 0) != tt.outage {
				t.Errorf("predicted outages: %v", outages)
			}
		})
	}
}

// A pause is the reason of an outage only if ending the pause would help.
func TestPauseDoesNotHideAMissingSuccessor(t *testing.T) {
	f := newFixture(t, "a")
	f.apply(state.Command{SetPause: &state.SetPause{On: true}})
	f.apply(state.Command{Drain: &state.Drain{Node: "b", On: true}})
	want := []api.Outage{{Node: "a", Groups: []string{"web"}, Reason: "no other node can take over (b: it is drained)"}}
	clustertest.Diff(t, "outages", want, OutagesWithout(f.input(), "a", Crash))
}

// A host that boots alone is starting at first, and then lacks a quorum like any other.
func TestStartWithoutQuorum(t *testing.T) {
	for upFor, want := range map[time.Duration]api.Level{time.Second: api.Unknown, time.Minute: api.Critical} {
		f := newFixture(t, "a")
		f.Local.CatchingUp = true
		f.Local.Lease = 0
		f.FirstSeen = func(condition.Condition) time.Time { return f.Now.Add(-upFor) }
		clustertest.Diff(t, "health after "+upFor.String(), want, Take(f.input()).Health)
	}
}

func TestOutageNamesTheRunningScript(t *testing.T) {
	for name, routers := range map[string]map[string]health.RouterStatus{
		"without VRRP": nil,
		"with VRRP":    {"web": {State: "MASTER"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "w")
			f.report("a").Holds = nil
			f.report("a").Routers = routers
			f.report("a").Scripts = map[string]string{"web": "prepare"}
			conditions := Take(f.input()).Conditions
			if len(conditions) == 0 || conditions[0].Detail != "waiting for its prepare script on a" {
				t.Errorf("conditions = %+v, want the script first", conditions)
			}
		})
	}
}

func TestExplainListsTheTermsOfEachPriority(t *testing.T) {
	f := newFixture(t, "a")
	f.failCheck("b")
	standby := Explain(f.input(), "web").Nodes[1]
	clustertest.Diff(t, "node", "b", standby.Node)
	clustertest.Diff(t, "priority", 80, standby.Priority)
	clustertest.Diff(t, "number of terms", 2, len(standby.Terms))
}

func TestHoldsIsEmptyWithoutALease(t *testing.T) {
	f := newFixture(t, "a")
	clustertest.Diff(t, "with a lease", map[string]api.GroupState{"web": api.GroupServing}, Holds(f.Input, time.Second).Holds)
	clustertest.Diff(t, "without a lease", 0, len(Holds(f.Input, 0).Holds))
}

func TestBrokenCheckIsAWarning(t *testing.T) {
	f := newFixture(t, "a")
	f.report("b").Checks["nginx"] = check.Status{State: check.OK, IsBroken: true}
	if s := Take(f.input()); s.Health != api.Warning || !s.Conditions.Has(condition.CheckBroken, "b") {
		t.Errorf("the status is %s, with %v", s.Health, s.Conditions)
	}
}

func TestHoldsHasTheStateOfTheGroup(t *testing.T) {
	f := newFixture(t, "a")
	f.failCheck("a")
	clustertest.Diff(t, "state", api.GroupDegraded, Holds(f.input(), time.Second).Holds["web"])
}

func TestNodeOutsideAClusterIsUnknown(t *testing.T) {
	s := Take(Input{Local: Local{Name: "a"}})
	if s.Health != api.Unknown || !s.Conditions.Has(condition.NotInCluster, "a") {
		t.Errorf("got %s with %v", s.Health, s.Conditions)
	}
}

func TestNarrowerSubnet(t *testing.T) {
	for _, tt := range []struct {
		address string
		subnets []string
		want    string
	}{
		{"192.168.1.140/24", []string{"192.168.1.0/24"}, ""},
		{"192.168.1.140/32", []string{"192.168.1.0/24"}, ""},
		{"192.168.1.140/16", []string{"192.168.1.0/24"}, "192.168.1.0/24"},
		{"192.168.1.140/16", []string{"192.168.2.0/24"}, ""},
		{"192.168.1.140/16", []string{"192.168.1.128/25", "192.168.0.0/16"}, ""},
		{"192.168.1.140/16", []string{"192.168.1.128/25", "192.168.1.0/24"}, "192.168.1.0/24"},
		{"fd00::1/48", []string{"fe80::/64", "fd00::/64"}, "fd00::/64"},
	} {
		var subnets []netip.Prefix
		for _, subnet := range tt.subnets {
			subnets = append(subnets, netip.MustParsePrefix(subnet))
		}
		got := ""
		if subnet, found := NarrowerSubnet(netip.MustParsePrefix(tt.address), subnets); found {
			got = subnet.String()
		}
		if got != tt.want {
			t.Errorf("NarrowerSubnet(%s, %v) = %q, want %q", tt.address, tt.subnets, got, tt.want)
		}
	}
}

// withServiceCheck gives web a service check that connects to its address, and that passes on a and from b.
func (f *fixture) withServiceCheck() {
	site := state.Check{Name: "site", TCP: "10.0.0.100:80", About: state.AboutService}
	web := *f.State.Groups["web"]
	web.Checks = []state.CheckUse{{Name: "site"}}
	f.apply(clustertest.Specification([]state.Check{site}, web))
	f.report("a").Checks = map[string]check.Status{"site": {State: check.OK, Holder: "a"}}
	f.report("b").Checks = map[string]check.Status{"site": {State: check.OK, Holder: "a", AsClient: true}}
}

func TestServiceChecks(t *testing.T) {
	for name, tt := range map[string]struct {
		node   string
		result check.Status
		want   api.GroupState
	}{
		"all pass":                        {"a", check.Status{State: check.OK, Holder: "a"}, api.GroupServing},
		"the holder's check fails":        {"a", check.Status{State: check.Failing, Holder: "a"}, api.GroupDegraded},
		"the service is starting":         {"a", check.Status{State: check.Starting, Holder: "a"}, api.GroupDegraded},
		"the client's check fails":        {"b", check.Status{State: check.Failing, Holder: "a", AsClient: true}, api.GroupUnverified},
		"it failed for an earlier holder": {"b", check.Status{State: check.Failing, Holder: "c", AsClient: true}, api.GroupServing},
	} {
		f := newFixture(t, "w")
		f.withServiceCheck()
		f.report(tt.node).Checks["site"] = tt.result
		status := Take(f.input())
		clustertest.Diff(t, name, tt.want, status.Groups[0].State)
		if strings.Contains(status.Summary, "Only the address") {
			t.Errorf("%s: the summary is %q", name, status.Summary)
		}
	}
	if summary := Take(newFixture(t, "a").input()).Summary; !strings.HasSuffix(summary, "Only the address was tested, not the service.") {
		t.Errorf("without a service check, the summary is %q", summary)
	}
}

// A host that is cut off cannot reach the service, whatever the holder does.
func TestClientWithoutALinkDoesNotCount(t *testing.T) {
	f := newFixture(t, "w")
	f.withServiceCheck()
	f.report("b").Checks["site"] = check.Status{State: check.Failing, Holder: "a", AsClient: true}
	f.report("b").Interfaces["eth0"] = "it has no carrier"
	if status := Take(f.input()); !status.Groups[0].State.Up() || status.Conditions.Has(condition.ServiceUnreachable, "web") {
		t.Errorf("web is %s, with the conditions %v", status.Groups[0].State, status.Conditions)
	}
}

// The history's downtime is an upper bound, so a failure began no later than the report about it says, however old that report is.
func TestLastSuccessIncludesTheAgeOfTheReport(t *testing.T) {
	f := newFixture(t, "b")
	f.report("a").Checks["nginx"] = check.Status{State: check.Failing, FailingFor: 2 * time.Second}
	f.Peers["a"] = Peer{Report: f.report("a"), ReportIsCurrent: true, ReportAge: time.Second}
	since, _ := ServicesOf(f.input()).SinceLastSuccess("web", "a")
	clustertest.Diff(t, "time since the last success", 3*time.Second, since)
}

// A replica that responds is a standby, and one that does not is a fault.
func TestRoleCheckWithoutResponse(t *testing.T) {
	for noResponse, want := range map[bool]int{false: 1, true: 0} {
		f := newFixture(t, "a")
		web := *f.State.Groups["web"]
		web.Checks = []state.CheckUse{{Name: "nginx"}}
		role := clustertest.CheckNamed("nginx")
		role.About = state.AboutRole
		f.apply(clustertest.Specification([]state.Check{role}, web))
		f.report("b").Checks["nginx"] = check.Status{State: check.Failing, NoResponse: noResponse}
		status := Take(f.input())
		clustertest.Diff(t, "nodes that can fail", want, status.FaultTolerance.Nodes)
		clustertest.Diff(t, "check_failing", noResponse, status.Conditions.Has(condition.CheckFailing, "b"))
	}
}

func TestIneffectiveChecks(t *testing.T) {
	for _, tt := range []struct {
		weight     int
		priorities map[string]int
		preempt    bool
		want       string
	}{
		{0, map[string]int{"a": 150, "b": 100}, false, ""},
		{-60, map[string]int{"a": 150, "b": 100}, true, ""},
		{-1, nil, true, ""},
		{-60, map[string]int{"a": 150, "b": 100}, false, "`preempt: false`"},
		{-50, map[string]int{"a": 150, "b": 100}, true, "weight of -50 does not exceed the gap"},
		{20, map[string]int{"a": 150}, true, "weight of 20 does not exceed the gap"},
	} {
		g := clustertest.Uses("web", "10.0.0.100/24", state.CheckUse{Name: "nginx", Weight: tt.weight})
		g.Priorities = tt.priorities
		g.Preempt = tt.preempt
		got := strings.Join(IneffectiveChecks([]state.Group{g}, []state.Check{clustertest.CheckNamed("nginx")}), "\n")
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%+v: got the warnings %q", tt, got)
		}
		g.Checks[0].Reverse = true
		if reversed := IneffectiveChecks([]state.Group{g}, []state.Check{clustertest.CheckNamed("nginx")}); (len(reversed) == 0) != (tt.want == "") {
			t.Errorf("%+v, reversed: got the warnings %q", tt, reversed)
		}
	}
}
