package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/serving"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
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
		Observer: NewObserver(ObserverOptions{Node: "b", Clock: clock, Replica: r.replica, OnChange: func() {}}),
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
	r.opts.Health.Receive(promise.ReportMessage{Node: "b", Incarnation: "r-b", Seq: r.reportSeq, Body: body})
}

// flush runs the recorder without its rate limits until it has nothing left to propose.
func (r *testRecorder) flush(t *testing.T) {
	t.Helper()
	const longAgo = promise.Instant(1)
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

// The downtime is the shortest outage that any node observed. Without an observation it is unknown, never a guess.
func TestDowntime(t *testing.T) {
	const ms = time.Millisecond
	observed := func(length time.Duration) health.Report {
		return health.Report{Outages: map[string]health.Outage{"web": {EndedBy: "b", Length: length}}}
	}
	lost := lease.QuorumLoss{Since: 1, Until: promise.Instant(10*time.Second + 1)}
	for name, tt := range map[string]struct {
		takeover serving.Takeover
		peer     health.Report
		want     time.Duration
	}{
		"planned move":                    {serving.Takeover{Gap: 3 * ms}, observed(90 * ms), 3 * ms},
		"unreachable before the move":     {serving.Takeover{Gap: 3 * ms}, observed(4000 * ms), 4000 * ms},
		"partitioned from the old holder": {serving.Takeover{Gap: 10000 * ms}, observed(900 * ms), 900 * ms},
		"no quorum":                       {serving.Takeover{At: lost.Until, After: lost}, observed(7000 * ms), 7000 * ms},
		"all voters rebooted":             {serving.Takeover{At: lost.Until, After: lost}, health.Report{QuorumLostFor: 8000 * ms}, 8000 * ms},
		"no observer after a quorum loss": {serving.Takeover{At: lost.Until, After: lost}, health.Report{}, 0},
		"no observer after a long outage": {serving.Takeover{Gap: 20000 * ms}, health.Report{}, 0},
	} {
		r := newTestRecorder(t)
		tt.takeover.Group = "web"
		got, _ := r.downtime(r.replica.View(), map[string]health.Report{"a": tt.peer}, tt.takeover)
		clustertest.Diff(t, name, tt.want, got)
	}
}

// In a blackout the holder may lose power first. The other voters then keep their quorum for longer than clients are
// served.
func TestDowntimeOfBlackoutCountsFromHoldersFailure(t *testing.T) {
	r := newTestRecorder(t)
	r.commit(t, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	r.commit(t, clustertest.Give(r.replica.View(), "a", "web"))
	r.commit(t, clustertest.Give(r.replica.View(), "b", "web"))
	view := r.replica.View()
	lost := lease.QuorumLoss{Since: 1, Until: promise.Instant(10*time.Second + 1)}
	takeover := serving.Takeover{Group: "web", Generation: view.Assignments["web"].Generation, At: lost.Until, After: lost}
	got, _ := r.downtime(view, map[string]health.Report{"a": {QuorumLostFor: 12 * time.Second}}, takeover)
	clustertest.Diff(t, "downtime", 12*time.Second, got)
}

// The kernel serves throughout a restart-hold, whatever the first report of the new daemon says.
func TestRestartUnderHoldIsNoOutage(t *testing.T) {
	r := newTestRecorder(t)
	r.setVoters("a", "b")
	r.commit(t, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	serving := health.Report{Holds: map[string]uint64{"web": 1}}
	observer := r.opts.Observer
	observer.Report("a", serving)
	r.commit(t, state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: 20 * time.Second}})
	observer.Report("a", serving)
	observer.Report("a", health.Report{})
	observer.Report("a", serving)
	clustertest.Diff(t, "outages", map[string]health.Outage{}, observer.Outages())
}

// A holder that receives nothing releases its groups when its lease ends, and the handover takes a few milliseconds.
// Clients may have been cut off for the whole lease.
func TestDowntimeAfterLostLease(t *testing.T) {
	r := newTestRecorder(t)
	r.commit(t, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	move := clustertest.Give(r.replica.View(), "b", "web")
	move.Assign.Moves[0].Reason = state.Reason{Cause: state.NodeFailed, Node: "a"}
	r.commit(t, move)
	reports := map[string]health.Report{"a": {
		NoLease: true,
		Outages: map[string]health.Outage{"web": {EndedBy: "b", Length: 4 * time.Millisecond}},
	}}
	view := r.replica.View()
	got, _ := r.downtime(view, reports, serving.Takeover{Group: "web", Gap: 4 * time.Millisecond})
	clustertest.Diff(t, "downtime", view.Profile.FailoverTime(), got)
}

// The handover takes a millisecond, but clients lost the address when the carrier went.
func TestDowntimeAfterLostCarrier(t *testing.T) {
	r := newTestRecorder(t)
	r.commit(t, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	move := clustertest.Give(r.replica.View(), "b", "web")
	move.Assign.Moves[0].Reason = state.Reason{Cause: state.NodeUnhealthy, Node: "a"}
	r.commit(t, move)
	noCarrier := map[string]string{"eth0": "no carrier"}
	reports := map[string]health.Report{"a": {
		Interfaces: noCarrier,
		Outages:    map[string]health.Outage{"web": {EndedBy: "b", Length: 90 * time.Millisecond}},
	}}
	takeover := serving.Takeover{Group: "web", Gap: time.Millisecond}
	got, _ := r.downtime(r.replica.View(), reports, takeover)
	clustertest.Diff(t, "downtime", 90*time.Millisecond, got)

	reports["b"] = health.Report{Interfaces: noCarrier}
	got, _ = r.downtime(r.replica.View(), reports, takeover)
	clustertest.Diff(t, "downtime if the new holder is unreachable too", time.Duration(0), got)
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
