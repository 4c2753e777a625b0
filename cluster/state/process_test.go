package state

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// A dead holder keeps nothing, and who is next in line stays known until another node has the group.
func TestGroupsOfADeadNode(t *testing.T) {
	before := mustApply(t, serving(t), Command{SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {"b"}}}})
	for why, end := range map[Cause]Command{NodeStopped: stopped("a"), NodeFailed: silent("a")} {
		s := mustApply(t, before, end)
		got, old := s.Assignments["web"], before.Assignments["web"]
		want := &Assignment{Group: "web", Generation: old.Generation, Since: got.Since, Reason: Reason{Cause: why, Node: "a"}, Last: "a", Next: []string{"b"}}
		if diff := cmp.Diff(want, got); diff != "" || s.Nodes["a"].Live() {
			t.Errorf("%s: a runs: %t; web (-want +got):\n%s", why, s.Nodes["a"].Live(), diff)
		}
		if a := s.Assignments["db"]; a.Holder != "b" {
			t.Errorf("%s: db: %+v", why, a)
		}
	}
}

// A late command about an earlier process of a node does not concern the process that runs.
func TestEndOfAnEarlierProcess(t *testing.T) {
	again := Command{Started: &Started{Process: Process{"a", "second"}, DataDirID: "i-a", Previous: runOf("a").Incarnation}}
	s := mustApply(t, serving(t), again)
	s = mustApply(t, s, again) // the answer to the first got lost
	late := Command{Started: &Started{Process: Process{"a", "killed at once"}, DataDirID: "i-a", Previous: runOf("a").Incarnation}}
	if _, result := s.Apply(s.Index+1, late); !errors.Is(result.Err, ErrRunning) {
		t.Errorf("a process that was killed before the one that runs is said to have started: %v", result.Err)
	}
	both := Command{Ended: &Ended{Processes: []Process{runOf("a"), runOf("b"), {"gone", "r"}}, Failed: true}}
	s = mustApply(t, s, both)
	if !s.Nodes["a"].Live() || s.Assignments["web"].Holder != "a" || s.Nodes["b"].Live() {
		t.Errorf("a: %+v, web: %+v, b: %+v", s.Nodes["a"], s.Assignments["web"], s.Nodes["b"])
	}
	tellsOf(t, s, "holder web a test", "holder db b test", "started a",
		"lost b a majority of the voters does not hear it", "holder db b b: it fell silent")
}

func longLease(node string, lease time.Duration) Command {
	return Command{ExtendLease: &ExtendLease{Node: node, Lease: lease}}
}

// The leader has to expect the longest lease that any member may have, for as long as that may last.
func TestExtendedLeaseCounts(t *testing.T) {
	s := history(t, append(founded(), longLease("a", 20*time.Second))...)
	if got := s.MaxLeaseInUse(); got != 20*time.Second {
		t.Fatalf("with a long lease members count by up to %v", got)
	}
	for name, end := range map[string]Command{"ended": longLease("a", 0), "stopped": stopped("a"), "silent": silent("a")} {
		next, result := s.Apply(s.Index+1, end)
		if got := next.MaxLeaseInUse(); result.Err != nil || got != LAN.Lease {
			t.Errorf("%s: %v, %v", name, got, result.Err)
		}
	}
}

func TestExtendedLeaseRefused(t *testing.T) {
	s := history(t, append(founded(), stopped("b"))...)
	for name, tt := range map[string]struct {
		cmd  Command
		want error
	}{
		"not running": {longLease("b", time.Second), ErrNotRunning},
		"no node":     {longLease("x", time.Second), ErrUnknownNode},
		"too long":    {longLease("a", MaxLease+1), ErrInvalid},
		"negative":    {longLease("a", -1), ErrInvalid},
	} {
		next, result := s.Apply(s.Index+1, tt.cmd)
		if !errors.Is(result.Err, tt.want) || next.MaxLeaseInUse() != LAN.Lease {
			t.Errorf("%s: %v, leases up to %v; want %v", name, result.Err, next.MaxLeaseInUse(), tt.want)
		}
	}
}

// Others only know that a node fell silent. What it says itself when it is back is the reason of their moves from then on.
func TestNodeSaysWhyItFellSilent(t *testing.T) {
	late := Reason{Cause: DaemonStalled, Node: "a", For: time.Second}
	again := Command{Started: &Started{Process: runOf("a"), DataDirID: "i-a", Why: late}}
	taken := func(t *testing.T) *State {
		s := serving(t)
		from := Reason{Cause: NodeFailed, Node: "a"}
		return mustApply(t, s, Command{Assign: &Assign{Moves: []Move{{Groups: []Expected{{"web", s.Assignments["web"].Generation}}, To: "b", Reason: from, Fault: true}}}})
	}
	for name, c := range map[string]struct {
		says []Command
		want Reason
		tell Kind
	}{
		"it had been lost":      {[]Command{silent("a"), again}, late, EventReturned},
		"it was back at once":   {[]Command{{Explain: &Explain{Why: late}}}, late, EventReturned},
		"others saw it first":   {[]Command{stopped("a")}, Reason{Cause: NodeStopped, Node: "a"}, EventStopped},
		"it has nothing to say": {[]Command{note(RecordEvents{Node: "a", Seq: 1, Leads: true})}, Reason{Cause: NodeFailed, Node: "a"}, EventLeader},
	} {
		s := taken(t)
		moved := s.History[len(s.History)-1]
		for _, cmd := range c.says {
			s = mustApply(t, s, cmd)
		}
		events, _ := s.EventsAfter(moved.Seq - 1)
		if got := events[0]; got.Why != c.want || s.Assignments["web"].Reason != c.want || moved.Why.Cause != NodeFailed {
			t.Errorf("%s: the move is because of %+v, the assignment because of %+v, and the former state has %+v", name, got.Why, s.Assignments["web"].Reason, moved.Why)
		}
		if last := events[len(events)-1]; last.Kind != c.tell || last.Node != "a" {
			t.Errorf("%s: the last event is %+v", name, last)
		}
	}
}
