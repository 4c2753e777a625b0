package health

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"vipd/cluster/check"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/lease"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// scribe is a recorder of node b, with its cluster's state in place of Raft.
type scribe struct {
	*Recorder
	raft     *clustertest.Replica
	lost     bool // answers get lost after the command was committed
	proposed int
	said     uint64
}

func newScribe(t *testing.T) *scribe {
	b, _ := baseOf("b", clustertest.ClusterOf(t, "a", "b"))
	d := &scribe{raft: b.Raft.(*clustertest.Replica)}
	d.Recorder = NewRecorder(b, d)
	d.say(t, Report{})
	return d
}

func (d *scribe) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	d.proposed++
	result, err := d.raft.Propose(ctx, cmd)
	if d.lost {
		return state.Result{}, errors.New("the answer got lost")
	}
	return result, err
}

// say has node b report something.
func (d *scribe) say(t *testing.T, report Report) {
	t.Helper()
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	d.said++
	d.Reports.Receive(promise.ReportMessage{Node: "b", Seq: d.said, Body: body})
}

// write lets the recorder write until it rests, at once.
func (d *scribe) write(t *testing.T) {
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

// tells returns the kinds and subjects of what was noted.
func (d *scribe) tells() []string {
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

func (d *scribe) commit(t *testing.T, cmd state.Command) {
	t.Helper()
	d.raft.Set(clustertest.Grow(t, d.raft.View(), cmd))
}

func TestWritesOnceWhenAnswersGetLost(t *testing.T) {
	d := newScribe(t)
	d.lost = true
	d.RecordCommand("bond apply", "0:root@b")
	d.write(t)
	d.lost = false
	d.RecordCommand("bond failover", "0:root@b")
	d.write(t)
	clustertest.Diff(t, "told", []string{"done b", "done b"}, d.tells())
	clustertest.Diff(t, "reasons", []string{"bond apply", "bond failover"}, []string{clustertest.Last(d.raft.View(), 1).Reason, clustertest.Last(d.raft.View(), 0).Reason})
}

func TestWritesGatheredAndRarely(t *testing.T) {
	d := newScribe(t)
	d.RecordCommand("bond failover", "0:root@b")
	wait := d.step(t.Context())
	if wait <= 0 || wait > gatherTime {
		t.Fatalf("waits %v for what happens together", wait)
	}
	d.write(t)
	d.proposedAt = clustertest.BootNow()
	d.RecordCommand("bond apply", "0:root@b")
	d.dueSince = clustertest.BootNow().Add(-time.Minute)
	if wait := d.step(t.Context()); wait <= gatherTime || wait > minInterval {
		t.Fatalf("waits %v after a note", wait)
	}
}

func TestWritesHowLongNobodyAnswered(t *testing.T) {
	d := newScribe(t)
	d.commit(t, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.2/24")))
	d.commit(t, clustertest.Give(d.raft.View(), "b", "web", "db"))
	now := clustertest.BootNow()
	d.RecordTakeovers([]Takeover{
		{Group: "web", Generation: d.raft.View().Assignments["web"].Generation, At: now, Gap: 3 * time.Millisecond},
		{Group: "db", Generation: d.raft.View().Assignments["db"].Generation, At: now},
	})
	d.write(t)
	clustertest.Diff(t, "told", []string{"active b web 3ms", "active b db"}, d.tells())
}

// If there was no majority, the last node that had one knows how long that took. If only the holder was away, it cannot have been for
// longer than the next in line waits.
func TestWritesHowLongThereWasNoMajority(t *testing.T) {
	for _, c := range []struct {
		otherAway time.Duration
		want      string
	}{
		{8 * time.Second, "active b web 9s"},
		{0, "active b web " + (state.LAN.Lease + 2*state.LAN.Margin).String()},
	} {
		d := newScribe(t)
		d.commit(t, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
		d.commit(t, clustertest.Give(d.raft.View(), "b", "web"))
		d.commit(t, state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}})
		body, err := json.Marshal(Report{QuorumLostFor: c.otherAway})
		clustertest.Check(t, err)
		d.Reports.Receive(promise.ReportMessage{Node: "a", Seq: 1, Body: body})
		now := clustertest.BootNow()
		away := lease.QuorumLoss{Why: state.Reason{Cause: state.NodePartitioned, Node: "b"}, Since: now.Add(-10 * time.Second), Until: now}
		d.RecordTakeovers([]Takeover{{Group: "web", Generation: d.raft.View().Assignments["web"].Generation, At: now.Add(time.Second), After: away}})
		d.write(t)
		clustertest.Diff(t, "told", []string{c.want}, d.tells())
	}
}

func TestWritesWhatFails(t *testing.T) {
	d := newScribe(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Checks = []state.CheckUse{{Name: "nginx"}}
	d.commit(t, state.Command{SetGroups: &state.SetGroups{Groups: []state.Group{g}, Checks: []state.Check{{Name: "nginx"}}}})
	say := func(a Report) {
		d.say(t, a)
		d.damper = eventDamper{} // time passed
		d.write(t)
	}
	say(Report{Checks: map[string]check.Status{"nginx": {State: check.Failing, Text: "no such process"}}, Interfaces: map[string]string{"eth0": "it is down", "eth1": ""}})
	say(Report{Interfaces: map[string]string{"eth0": ""}}) // restarted: the check has not run
	say(Report{Checks: map[string]check.Status{"nginx": {State: check.OK}}, Degraded: map[string]DegradedLink{"eth0": {Link: "bond0", Missing: 1, Why: "eth3 has no carrier"}}})
	say(Report{Unfit: "it stopped serving", Stopping: true, Checks: map[string]check.Status{"nginx": {State: check.OK}}})
	clustertest.Diff(t, "told", []string{
		"failing b check nginx", "failing b interface eth0", "recovered b interface eth0",
		"recovered b check nginx", "failing b link bond0", "recovered b link bond0",
	}, d.tells())
}

func TestLeaderWritesTheVoters(t *testing.T) {
	d := newScribe(t)
	d.raft.Set(d.raft.View().WithVoters(d.raft.View().Index+1, []string{"a"}))
	d.commit(t, state.Command{RecordEvents: &state.RecordEvents{Node: "a", Seq: 1}})
	d.raft.Set(d.raft.View().WithVoters(d.raft.View().Index+1, []string{"a", "b"}))
	before := d.proposed
	d.write(t)
	clustertest.Diff(t, "notes of a follower about the voters", before, d.proposed)
	d.raft.Elect(true, true)
	d.write(t)
	d.write(t)
	told := d.tells()
	if !slices.Contains(told, "promoted b") || !slices.Contains(told, "leads b") || len(told) != 3 {
		t.Errorf("told %v", told)
	}
}
