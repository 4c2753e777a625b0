package state

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// The groups of a node that stops or fails become unassigned, but keep their successors.
func TestEndedUnassignsGroups(t *testing.T) {
	before := mustApply(t, serving(t), Command{SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {"b"}}}})
	for why, end := range map[Cause]Command{NodeStopped: stopped("a"), NodeFailed: failed("a")} {
		s := mustApply(t, before, end)
		got := s.Assignments["web"]
		old := before.Assignments["web"]
		want := &Assignment{
			Group: "web", Generation: old.Generation, Since: got.Since, Reason: Reason{Cause: why, Node: "a"},
			Last: "a", Next: []string{"b"},
		}
		if why == NodeFailed {
			want.Losses = []Loss{{Node: "a", Generation: old.Generation}}
		}
		if diff := cmp.Diff(want, got); diff != "" || s.Nodes["a"].Live() {
			t.Errorf("%s: a is live: %t; web (-want +got):\n%s", why, s.Nodes["a"].Live(), diff)
		}
		if a := s.Assignments["db"]; a.Holder != "b" {
			t.Errorf("%s: db: %+v", why, a)
		}
	}
}

// A delayed command about an earlier process must not affect the running one.
func TestCommandsAboutEarlierProcess(t *testing.T) {
	again := Command{
		Started: &Started{Process: Process{"a", "second"}, DataDirID: "i-a", Previous: processOf("a").Incarnation},
	}
	s := mustApply(t, serving(t), again)
	s = mustApply(t, s, again) // This is a retry after a lost response.
	late := Command{
		Started: &Started{
			Process: Process{"a", "killed at once"}, DataDirID: "i-a", Previous: processOf("a").Incarnation,
		},
	}
	if _, result := s.Apply(s.Index+1, late); !errors.Is(result.Err, ErrRunning) {
		t.Errorf("a delayed Started displaced the running process: %v", result.Err)
	}
	both := Command{Ended: &Ended{Processes: []Process{processOf("a"), processOf("b"), {"gone", "r"}}, Failed: true}}
	s = mustApply(t, s, both)
	if !s.Nodes["a"].Live() || s.Assignments["web"].Holder != "a" || s.Nodes["b"].Live() {
		t.Errorf("a: %+v, web: %+v, b: %+v", s.Nodes["a"], s.Assignments["web"], s.Nodes["b"])
	}
	checkHistory(t, s, "holder web a test", "holder db b test", "started a",
		"lost b its lease renewals no longer reach a quorum", "holder db b b stopped responding")
}

func longLease(node string, lease time.Duration) Command {
	return Command{ExtendLease: &ExtendLease{Node: node, Lease: lease}}
}

// The leader must allow for an extended lease for as long as it may be in effect.
func TestExtendedLeaseCounts(t *testing.T) {
	s := stateAfter(t, append(bootstrapCommands(), longLease("a", 20*time.Second))...)
	if got := s.LongestLease(0).Granted(); got != 20*time.Second {
		t.Fatalf("the longest lease is %v, want 20s", got)
	}
	for name, end := range map[string]Command{
		"ended": longLease("a", 0), "stopped": stopped("a"), "failed": failed("a"),
	} {
		next, result := s.Apply(s.Index+1, end)
		if got := next.LongestLease(0).Granted(); result.Err != nil || got != LAN.Lease {
			t.Errorf("%s: %v, %v", name, got, result.Err)
		}
	}
}

func TestExtendedLeaseRefused(t *testing.T) {
	s := stateAfter(t, append(bootstrapCommands(), stopped("b"))...)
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
		if !errors.Is(result.Err, tt.want) || next.LongestLease(0).Granted() != LAN.Lease {
			t.Errorf("%s: %v, leases up to %v; want %v", name, result.Err, next.LongestLease(0).Granted(), tt.want)
		}
	}
}

// When a failed node is back, its explanation replaces the reason of the failover.
func TestNodeExplainsItsFailure(t *testing.T) {
	late := Reason{Cause: DaemonStalled, Node: "a", For: time.Second}
	again := Command{Started: &Started{Process: processOf("a"), DataDirID: "i-a", Why: late}}
	taken := func(t *testing.T) *State {
		s := serving(t)
		from := Reason{Cause: NodeFailed, Node: "a"}
		return mustApply(t, s, Command{
			Assign: &Assign{
				Moves: []Move{{
					Groups: []Expected{{"web", s.Assignments["web"].Generation}}, To: "b", Reason: from, Fault: true,
				}},
			},
		})
	}
	for name, c := range map[string]struct {
		commands  []Command
		want      Reason
		lastEvent Kind
	}{
		"the node was declared failed":  {[]Command{failed("a"), again}, late, EventReturned},
		"the node returned before that": {[]Command{{Explain: &Explain{Why: late}}}, late, EventReturned},
		"the node was shutting down":    {[]Command{stopped("a")}, Reason{Cause: NodeStopped, Node: "a"}, EventStopped},
		"the node gives no explanation": {
			[]Command{record(RecordEvents{Node: "a", Seq: 1, Leads: true})}, Reason{Cause: NodeFailed, Node: "a"},
			EventElected,
		},
	} {
		s := taken(t)
		moved := s.History[len(s.History)-1]
		for _, cmd := range c.commands {
			s = mustApply(t, s, cmd)
		}
		events, _ := s.EventsAfter(moved.Seq - 1)
		if got := events[0]; got.Why != c.want || s.Assignments["web"].Reason != c.want || moved.Why.Cause != NodeFailed {
			t.Errorf("%s: reason of the event = %+v, of the assignment = %+v, in the previous state = %+v",
				name, got.Why, s.Assignments["web"].Reason, moved.Why)
		}
		if last := events[len(events)-1]; last.Kind != c.lastEvent || last.Node != "a" {
			t.Errorf("%s: the last event is %+v", name, last)
		}
	}
}
