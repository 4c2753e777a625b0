package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// testRecorder is the recorder of node b, with a fake in place of Raft.
type testRecorder struct {
	*Recorder
	replica       *clustertest.Replica
	loseResponses bool // commands are committed, but the proposer gets an error
	proposals     int
	reportSeq     uint64
}

func newTestRecorder(t *testing.T) *testRecorder {
	r := &testRecorder{replica: clustertest.ReplicaOf(clustertest.ClusterOf(t, "a", "b"))}
	clock := platform.HostClock()
	r.Recorder = NewRecorder(RecorderOptions{
		Node:     "b",
		Log:      clustertest.Quiet(),
		Replica:  r.replica,
		Proposer: r,
		Health:   health.NewStore("b", clock, r.replica.View),
		Outages:  NewOutages(OutagesOptions{Node: "b", Clock: clock}),
	})
	r.report(t, health.Report{})
	return r
}

func (r *testRecorder) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	r.proposals++
	result, err := r.replica.Propose(ctx, cmd)
	if r.loseResponses {
		return state.Result{}, errors.New("the response was lost")
	}
	return result, err
}

// report replaces the health report of node b.
func (r *testRecorder) report(t *testing.T, report health.Report) {
	t.Helper()
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	r.reportSeq++
	r.opts.Health.Receive(wire.Report{Node: "b", Incarnation: "r-b", Seq: r.reportSeq, Body: body})
}

// flush runs the recorder without its rate limits until it has nothing left to propose.
func (r *testRecorder) flush(t *testing.T) {
	t.Helper()
	const longAgo = uptime.Instant(1)
	for range 20 {
		r.dueSince = longAgo
		r.proposedAt = longAgo
		if wait := r.step(t.Context()); wait > 0 && !r.loseResponses {
			return
		}
	}
	if !r.loseResponses {
		t.Fatal("the recorder keeps proposing")
	}
}

// recorded returns the kind, node and subject of each event that a recorder has added to the history.
func (r *testRecorder) recorded() []string {
	var events []string
	for _, e := range r.replica.View().History {
		switch e.Kind {
		case state.EventCreated, state.EventJoined, state.EventStarted, state.EventApplied, state.EventHolder:
		default:
			events = append(events, strings.TrimSpace(fmt.Sprint(e.Kind, " ", e.Node, " ", e.Subject)))
		}
	}
	return events
}

func (r *testRecorder) commit(t *testing.T, cmd state.Command) {
	t.Helper()
	r.replica.Set(clustertest.Grow(t, r.replica.View(), cmd))
}

func (r *testRecorder) setVoters(names ...string) {
	view := r.replica.View()
	r.replica.Set(view.WithVoters(view.Index+1, names))
}

func TestEventIsRecordedOnceWhenResponsesAreLost(t *testing.T) {
	r := newTestRecorder(t)
	r.loseResponses = true
	r.RecordCommand("bond apply", "0:root@b")
	r.flush(t)
	r.loseResponses = false
	r.RecordCommand("bond failover", "0:root@b")
	r.flush(t)
	clustertest.Diff(t, "events", []string{"command b", "command b"}, r.recorded())
	clustertest.Diff(t, "first command", "bond apply", clustertest.Last(r.replica.View(), 1).Reason)
	clustertest.Diff(t, "second command", "bond failover", clustertest.Last(r.replica.View(), 0).Reason)
}

// A witness need not be on the service network, so a missing interface is not a failure there.
func TestUnneededInterfaceIsNoFailure(t *testing.T) {
	view := &state.State{
		Nodes: map[string]*state.Node{"host": {Name: "host"}, "witness": {Name: "witness", Wanted: state.Witness}},
		Groups: map[string]*state.Group{
			"web": {Name: "web", Priority: 100, Addresses: []state.Address{{Interface: "eth0"}}},
		},
	}
	report := health.Report{Interfaces: map[string]string{"eth0": "it has no interface eth0"}}

	onHost, _ := failuresOf(view, "host", report, nil)
	clustertest.Diff(t, "failures of the host", failures{"interface eth0": "it has no interface eth0"}, onHost)
	onWitness, _ := failuresOf(view, "witness", report, nil)
	clustertest.Diff(t, "failures of the witness", failures{}, onWitness)
}

func TestEventsAreBatchedAndRateLimited(t *testing.T) {
	r := newTestRecorder(t)
	r.RecordCommand("bond failover", "0:root@b")
	if wait := r.step(t.Context()); wait <= 0 || wait > batchDelay {
		t.Fatalf("the recorder waits %v for related events", wait)
	}
	r.flush(t)
	r.proposedAt = clustertest.BootNow()
	r.RecordCommand("bond apply", "0:root@b")
	r.dueSince = clustertest.BootNow().Add(-time.Minute)
	if wait := r.step(t.Context()); wait <= batchDelay || wait > minInterval {
		t.Fatalf("the recorder waits %v after a proposal", wait)
	}
}

// Only an orderly handover is timed exactly. Without a known success, the downtime is unknown, and never a guess.
func TestDowntime(t *testing.T) {
	const ms = time.Millisecond
	const end = uptime.Instant(time.Hour)
	web := clustertest.Group("web", "10.0.0.1/24")
	withRelease := clustertest.Group("db", "10.0.0.2/24")
	withRelease.Release = &state.Hook{Path: "/release", Timeout: time.Second}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(web, withRelease))
	ago := func(d time.Duration, isOrderly bool) period {
		return period{holder: "a", until: end.Add(-d), isOrderly: isOrderly}
	}
	for name, tt := range map[string]struct {
		group     string
		after     period
		gap, want time.Duration
	}{
		"planned move":                      {"web", ago(200*ms, true), 3 * ms, 3 * ms},
		"a check failed just before":        {"web", ago(150*ms, false), 3 * ms, 150 * ms},
		"unreachable before the move":       {"web", ago(4000*ms, false), 3 * ms, 4000 * ms},
		"assigned long before the handover": {"web", ago(0, true), 10000 * ms, 200 * ms},
		"the new holder had to probe":       {"web", ago(700*ms, true), 455 * ms, 700 * ms},
		"a release script ran":              {"db", ago(350*ms, true), 3 * ms, 350 * ms},
		"never seen to be served":           {"web", period{}, 20000 * ms, 0},
	} {
		got := downtime(view, outage{group: tt.group, after: tt.after, endedAt: end}, serving.Takeover{At: end, Gap: tt.gap})
		clustertest.Diff(t, name, tt.want, got)
	}
}

func TestFailuresAndRecoveriesAreRecorded(t *testing.T) {
	r := newTestRecorder(t)
	web := clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "nginx"})
	r.commit(t, clustertest.Specification([]state.Check{clustertest.CheckNamed("nginx")}, web))
	passing := map[string]check.Status{"nginx": {State: check.OK}}
	for _, report := range []health.Report{
		{
			Checks:     map[string]check.Status{"nginx": {State: check.Failing, Text: "no such process"}},
			Interfaces: map[string]string{"eth0": "it is down", "eth1": ""},
		},
		{Interfaces: map[string]string{"eth0": ""}}, // after a restart, before the check has run
		{Checks: passing, Degraded: map[string]health.DegradedLink{"eth0": {Link: "bond0", Why: "eth3 has no carrier"}}},
		{Checks: passing, Unfit: "it is stopping", Stopping: true},
	} {
		r.report(t, report)
		clear(r.damper) // as if time had passed
		r.flush(t)
	}
	clustertest.Diff(t, "events", []string{
		"failing b check nginx", "failing b interface eth0", "recovered b interface eth0",
		"recovered b check nginx", "failing b link bond0", "recovered b link bond0",
	}, r.recorded())
}

// A firewall that drops the virtual IP moves nothing, because it may drop only pings. It must still leave a trace.
func TestFailingProbesAreRecordedByTheHolder(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	probes := map[string]*health.ProbeVerdict{"web": {
		ProbeFailure:  health.ProbeFailure{Holder: "a", Result: health.PingsDropped},
		Address:       clustertest.Group("web", "10.0.0.1/24").Addresses[0],
		FailedProbers: []string{"b"},
	}}
	onHolder, _ := failuresOf(view, "a", health.Report{}, probes)
	if !strings.Contains(onHolder["group web"], "10.0.0.1") {
		t.Errorf("failures on the holder = %q, want one about the address", onHolder)
	}
	onProber, _ := failuresOf(view, "b", health.Report{}, probes)
	clustertest.Diff(t, "failures on the prober", 0, len(onProber))
}

func TestOnlyTheLeaderRecordsChangesOfTheVoters(t *testing.T) {
	r := newTestRecorder(t)
	r.setVoters("a")
	r.commit(t, state.Command{RecordEvents: &state.RecordEvents{Node: "a", Seq: 1}})
	r.setVoters("a", "b")
	r.flush(t)
	clustertest.Diff(t, "proposals as a follower", 0, r.proposals)
	r.replica.Elect(true, true)
	r.flush(t)
	events := r.recorded()
	if !slices.Contains(events, "promoted b") || !slices.Contains(events, "elected b") || len(events) != 3 {
		t.Errorf("events = %q", events)
	}
}

// A machine's clock stands still while it is paused, so any figure would understate the downtime.
func TestDowntimeOfAPausedMachineIsUnknown(t *testing.T) {
	const end = uptime.Instant(time.Hour)
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	ended := outage{group: "web", after: period{holder: "b", until: end.Add(-time.Second)}, endedAt: end}
	for cause, want := range map[state.Cause]time.Duration{state.DaemonStalled: time.Second, state.VMPaused: 0} {
		takeover := serving.Takeover{At: end}
		takeover.After.Why.Cause = cause
		clustertest.Diff(t, string(cause), want, downtime(view, ended, takeover))
	}
}

// The history has to explain every move that a fault causes, and must not call a healthy replica a failure.
func TestWhatCountsAsAFailure(t *testing.T) {
	role := clustertest.CheckNamed("primary")
	role.About = state.AboutRole
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"),
		clustertest.Specification([]state.Check{role}, clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "primary"})))
	roleCheck := func(status check.Status) health.Report {
		return health.Report{Checks: map[string]check.Status{"primary": status}}
	}
	for name, tt := range map[string]struct {
		report health.Report
		want   []string
	}{
		"a replica":                       {roleCheck(check.Status{State: check.Failing}), nil},
		"a replica that does not respond": {roleCheck(check.Status{State: check.Failing, NoResponse: true}), []string{"check primary"}},
		"a bad cable":                     {health.Report{BadCables: []string{"eth0"}}, []string{"interface eth0"}},
		"a dead port": {
			health.Report{IsolatedOn: map[string]time.Duration{"eth0": time.Second}}, []string{"interface eth0"},
		},
		"a refused address": {health.Report{Refused: map[string]string{"web": "no buffer space"}}, []string{"group web"}},
		"a blackhole": {
			health.Report{Blackholed: map[string]health.Blackhole{"web": {Why: "no reply"}}}, []string{"group web"},
		},
		"a failed service": {
			health.Report{ServiceFailures: map[string]health.ServiceFailure{"web": {Why: "no response"}}}, []string{"group web"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			failing, _ := failuresOf(view, "b", tt.report, nil)
			clustertest.Diff(t, "subjects", tt.want, slices.Sorted(maps.Keys(failing)))
		})
	}
}
