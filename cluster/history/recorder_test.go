package history

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"vipd/cluster/check"
	"vipd/cluster/health"
	"vipd/cluster/hold"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/lease"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// testRecorder is a recorder of node b, with its cluster's state in place of Raft.
type testRecorder struct {
	*Recorder
	raft     *clustertest.Replica
	lost     bool // answers get lost after the command was committed
	proposed int
	said     uint64
}

func newTestRecorder(t *testing.T) *testRecorder {
	d := &testRecorder{raft: clustertest.ReplicaOf(clustertest.ClusterOf(t, "a", "b"))}
	clock := machine.HostClock()
	d.Recorder = NewRecorder(Options{
		Node: "b", Clock: clock, Log: clustertest.Quiet(), Replica: d.raft, Proposer: d,
		Reports:  health.NewReports(state.Identity{Node: "b"}, clock, d.raft),
		Observer: NewObserver(ObserverOptions{Node: "b", Clock: clock, Replica: d.raft, OnChange: func() {}}),
	})
	d.report(t, health.Report{})
	return d
}

func (d *testRecorder) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	d.proposed++
	result, err := d.raft.Propose(ctx, cmd)
	if d.lost {
		return state.Result{}, errors.New("the answer got lost")
	}
	return result, err
}

// report has node b report something.
func (d *testRecorder) report(t *testing.T, report health.Report) {
	t.Helper()
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	d.said++
	d.opts.Reports.Receive(promise.ReportMessage{Node: "b", Seq: d.said, Body: body})
}

// write lets the recorder write until it rests, at once.
func (d *testRecorder) write(t *testing.T) {
	t.Helper()
	for range 20 {
		d.dueSince, d.proposedAt = 1, 1 // long ago
		if wait := d.step(t.Context()); wait > 0 && !d.lost {
			return
		}
	}
	if !d.lost {
		t.Fatal("the recorder does not come to rest")
	}
}

// recorded returns the kinds and subjects of what was noted.
func (d *testRecorder) recorded() []string {
	var list []string
	for _, e := range d.raft.View().History {
		switch e.Kind {
		case state.EventFounded, state.EventJoined, state.EventStarted, state.EventApplied, state.EventHolder, state.EventLost:
			continue
		}
		text := string(e.Kind) + " " + e.Node
		if s := e.Group + e.Subject; s != "" {
			text += " " + s
		}
		if e.Duration > 0 {
			text += " " + e.Duration.String()
		}
		list = append(list, text)
	}
	return list
}

func (d *testRecorder) commit(t *testing.T, cmd state.Command) {
	t.Helper()
	d.raft.Set(clustertest.Grow(t, d.raft.View(), cmd))
}

func TestRecordsOnceWhenResponsesAreLost(t *testing.T) {
	d := newTestRecorder(t)
	d.lost = true
	d.RecordCommand("bond apply", "0:root@b")
	d.write(t)
	d.lost = false
	d.RecordCommand("bond failover", "0:root@b")
	d.write(t)
	clustertest.Diff(t, "told", []string{"done b", "done b"}, d.recorded())
	clustertest.Diff(t, "reasons", []string{"bond apply", "bond failover"}, []string{clustertest.Last(d.raft.View(), 1).Reason, clustertest.Last(d.raft.View(), 0).Reason})
}

func TestBatchesAndRateLimits(t *testing.T) {
	d := newTestRecorder(t)
	d.RecordCommand("bond failover", "0:root@b")
	wait := d.step(t.Context())
	if wait <= 0 || wait > batchDelay {
		t.Fatalf("waits %v for what happens together", wait)
	}
	d.write(t)
	d.proposedAt = clustertest.BootNow()
	d.RecordCommand("bond apply", "0:root@b")
	d.dueSince = clustertest.BootNow().Add(-time.Minute)
	if wait := d.step(t.Context()); wait <= batchDelay || wait > minInterval {
		t.Fatalf("waits %v after a note", wait)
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
		takeover hold.Takeover
		peer     health.Report
		want     time.Duration
	}{
		"planned move":                     {hold.Takeover{Gap: 3 * ms}, observed(90 * ms), 3 * ms},
		"unreachable before the move":      {hold.Takeover{Gap: 3 * ms}, observed(4000 * ms), 4000 * ms},
		"partitioned from the old holder":  {hold.Takeover{Gap: 10000 * ms}, observed(900 * ms), 900 * ms},
		"no quorum":                        {hold.Takeover{At: lost.Until, After: lost}, observed(7000 * ms), 7000 * ms},
		"all voters rebooted":              {hold.Takeover{At: lost.Until, After: lost}, health.Report{QuorumLostFor: 8000 * ms}, 8000 * ms},
		"no observer after a quorum loss":  {hold.Takeover{At: lost.Until, After: lost}, health.Report{}, 0},
		"no observer after a long silence": {hold.Takeover{Gap: 20000 * ms}, health.Report{}, 0},
	} {
		d := newTestRecorder(t)
		tt.takeover.Group = "web"
		got, _ := d.downtime(d.raft.View(), map[string]health.Report{"a": tt.peer}, tt.takeover)
		clustertest.Diff(t, name, tt.want, got)
	}
}

func TestRecordsFailures(t *testing.T) {
	d := newTestRecorder(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Checks = []state.CheckUse{{Name: "nginx"}}
	d.commit(t, state.Command{SetGroups: &state.SetGroups{Groups: []state.Group{g}, Checks: []state.Check{{Name: "nginx"}}}})
	report := func(a health.Report) {
		d.report(t, a)
		d.damper = eventDamper{} // time passed
		d.write(t)
	}
	report(health.Report{Checks: map[string]check.Status{"nginx": {State: check.Failing, Text: "no such process"}}, Interfaces: map[string]string{"eth0": "it is down", "eth1": ""}})
	report(health.Report{Interfaces: map[string]string{"eth0": ""}}) // restarted: the check has not run
	report(health.Report{Checks: map[string]check.Status{"nginx": {State: check.OK}}, Degraded: map[string]health.DegradedLink{"eth0": {Link: "bond0", Missing: 1, Why: "eth3 has no carrier"}}})
	report(health.Report{Unfit: "it stopped serving", Stopping: true, Checks: map[string]check.Status{"nginx": {State: check.OK}}})
	clustertest.Diff(t, "told", []string{
		"failing b check nginx", "failing b interface eth0", "recovered b interface eth0",
		"recovered b check nginx", "failing b link bond0", "recovered b link bond0",
	}, d.recorded())
}

func TestLeaderRecordsTheVoters(t *testing.T) {
	d := newTestRecorder(t)
	d.raft.Set(d.raft.View().WithVoters(d.raft.View().Index+1, []string{"a"}))
	d.commit(t, state.Command{RecordEvents: &state.RecordEvents{Node: "a", Seq: 1}})
	d.raft.Set(d.raft.View().WithVoters(d.raft.View().Index+1, []string{"a", "b"}))
	before := d.proposed
	d.write(t)
	clustertest.Diff(t, "notes of a follower about the voters", before, d.proposed)
	d.raft.Elect(true, true)
	d.write(t)
	d.write(t)
	told := d.recorded()
	if !slices.Contains(told, "promoted b") || !slices.Contains(told, "leads b") || len(told) != 3 {
		t.Errorf("told %v", told)
	}
}
