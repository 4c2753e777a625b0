package state

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// historyLines returns one line for each event, omitting those of bootstrapCommands.
func historyLines(s *State) []string {
	var list []string
	for _, e := range s.History {
		if e.Seq/maxEventsPerCommand <= uint64(len(bootstrapCommands())) {
			continue
		}
		text := string(e.Kind)
		for _, part := range []string{e.Group, e.From, e.Node, e.Subject, e.Reason, e.Why.String()} {
			if part != "" {
				text += " " + part
			}
		}
		if e.Duration != 0 {
			text += " " + e.Duration.String()
		}
		if e.By != nil {
			text += " by " + e.By.String()
		}
		list = append(list, text)
	}
	return list
}

// checkHistory compares the history with want, in the format of historyLines.
func checkHistory(t *testing.T, s *State, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, historyLines(s)); diff != "" {
		t.Errorf("history (-want +got):\n%s", diff)
	}
}

func record(n RecordEvents) Command { return Command{RecordEvents: &n} }

func TestHistoryOfAFailover(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	s = mustApply(t, s, assign(s, "web", "a"))
	oldGeneration := s.Assignments["web"].Generation
	s = mustApply(t, s, failed("a"))
	s = mustApply(t, s, assign(s, "web", "b"))
	takeover := record(RecordEvents{
		Node: "b", Seq: 1,
		Active: []GroupActive{{
			Group: "web", Generation: s.Assignments["web"].Generation, At: noon, Downtime: 410 * time.Millisecond,
		}},
	})
	s = mustApply(t, s, takeover)
	s = mustApply(t, s, takeover) // a retry after a lost response
	takeover.RecordEvents.Seq = 2
	s = mustApply(t, s, takeover) // the same report from a restarted daemon
	s = mustApply(t, s,
		record(RecordEvents{Node: "b", Seq: 3, Active: []GroupActive{{Group: "web", Generation: oldGeneration}}}))
	checkHistory(t, s,
		"holder web a test",
		"lost a its lease renewals no longer reach a quorum",
		"holder web a b test 410ms",
	)
	events, missed := s.EventsAfter(0)
	lost := events[len(events)-2]
	moved := events[len(events)-1]
	if missed || lost.Seq >= moved.Seq {
		t.Errorf("events %+v and %+v, missed: %v", lost, moved, missed)
	}
	if newer, _ := s.EventsAfter(lost.Seq); len(newer) != 1 {
		t.Errorf("events after the failure: %+v, want one", newer)
	}
}

// The downtime includes the time during which the group was unassigned. A later outage without a move is a new event.
func TestHistoryOfOutages(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	s = mustApply(t, s, assign(s, "web", "a"))
	at := func(cmd Command, after time.Duration) {
		cmd.At = noon.Add(after)
		s = mustApply(t, s, cmd)
	}
	serve := func(seq uint64, after, downtime time.Duration) {
		active := GroupActive{
			Group: "web", Generation: s.Assignments["web"].Generation, At: noon.Add(after), Downtime: downtime,
		}
		at(record(RecordEvents{Node: "b", Seq: seq, Active: []GroupActive{active}}), after)
	}
	at(assign(s, "web", ""), time.Second)
	at(assign(s, "web", "b"), time.Minute)
	serve(1, time.Minute, time.Millisecond)
	serve(2, time.Minute, 0)            // a restart-hold
	serve(3, time.Hour, 10*time.Second) // a loss of quorum
	checkHistory(t, s, "holder web a test", "holder web a test", "holder web a b test 59s", "active web b 10s")
}

func TestHistoryOfCommands(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	who := Actor{User: "eve@corp", UID: 1000, Node: "b"}
	for _, cmd := range []Command{
		{Drain: &Drain{Node: "a", On: true}},
		{Drain: &Drain{Node: "a", On: true}}, // no change
		{Drain: &Drain{Node: "a"}},
		{SetGroups: &SetGroups{Groups: []Group{group("web", "10.0.0.1/24"), group("mail", "10.0.0.4/24")}}},
		{SetProfile: new(LAN)},
		longLease("b", 20*time.Second),
		{SetPause: &SetPause{On: true, Reason: "new switch", For: time.Hour}},
		{SetPause: &SetPause{}},
		{SetPause: &SetPause{}}, // no change
		{SetRole: &SetRole{Node: "a", Role: Witness}},
		{SetRole: &SetRole{Node: "a", Role: Witness}}, // no change
		{SetVoting: &Voting{Limit: 3}},
		{Leave: &Leave{Node: "b"}},
		{Drain: &Drain{Node: "unknown"}}, // rejected
		record(RecordEvents{Node: "b", Seq: 1, Commands: []LocalCommand{{What: "bond apply", By: who.Text()}}}),
	} {
		if cmd.RecordEvents == nil {
			cmd.By = who.Text()
		}
		s, _ = s.Apply(s.Index+1, cmd)
	}
	s = mustApply(t, s, Command{By: "a", Ended: stopped("b").Ended})
	checkHistory(t, s,
		"drained a by eve@corp@b",
		"undrained a by eve@corp@b",
		"applied group mail added; group web changed; group db removed by eve@corp@b",
		"hold b 20s by eve@corp@b",
		"paused new switch 1h0m0s by eve@corp@b",
		"resumed by eve@corp@b",
		"role a witness by eve@corp@b",
		"voters limit 3 (0: none), replaced after 2m0s by eve@corp@b",
		"leaving b by eve@corp@b",
		"command b bond apply by eve@corp@b",
		"stopped b",
	)
	if by := s.History[len(s.History)-2].By; by == nil || *by != who {
		t.Errorf("By = %+v, want %+v", by, who)
	}
}

func TestHistoryOfMembersAndLeaders(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...).WithVoters(9, []string{"a"})
	s = mustApply(t, s, record(RecordEvents{Node: "a", Seq: 1, Leads: true}))
	s = s.WithVoters(11, []string{"a", "b"})
	if s.VotersRecorded() {
		t.Error("VotersRecorded is true before the promotion was recorded")
	}
	s = mustApply(t, s, record(RecordEvents{Node: "b", Seq: 1, Leads: true}))
	s = mustApply(t, s, record(RecordEvents{Node: "b", Seq: 2, Leads: true}))
	s = mustApply(t, s, stopped("a"))
	s = s.WithVoters(15, []string{"b"})
	s = mustApply(t, s, Command{Remove: &Remove{Node: "a"}})
	checkHistory(t, s, "promoted a", "elected a", "promoted b", "elected b", "stopped a", "demoted a", "removed a")
	if _, kept := s.Recorded["a"]; kept {
		t.Error("Recorded still has the removed node")
	}
}

func TestHistoryOfHealth(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	s = mustApply(t, s,
		record(RecordEvents{
			Node: "a", Seq: 1, Health: []HealthChange{{Subject: "check nginx", Failing: true, Text: "no such process"}},
		}))
	// A repeated Seq is ignored.
	s = mustApply(t, s, record(RecordEvents{Node: "a", Seq: 1, Health: []HealthChange{{Subject: "check nginx"}}}))
	before := s
	s = mustApply(t, s,
		record(RecordEvents{
			Node: "a", Seq: 2, Health: []HealthChange{{Subject: "check nginx"}, {Subject: "bond bond0", Failing: true}},
		}))
	checkHistory(t, s, "failing a check nginx no such process", "recovered a check nginx", "failing a bond bond0")
	if diff := cmp.Diff(Recorded{Seq: 2, Failing: map[string]string{"bond bond0": ""}}, s.Recorded["a"]); diff != "" {
		t.Errorf("Recorded (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[string]string{"check nginx": "no such process"}, before.Recorded["a"].Failing); diff != "" {
		t.Errorf("an earlier state changed (-want +got):\n%s", diff)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	first := s.History[0].Seq
	for i := range 600 {
		s = mustApply(t, s, Command{Drain: &Drain{Node: "a", On: i%2 == 0}})
		s = mustApply(t, s, Command{Drain: &Drain{Node: "b", On: i%2 == 0}})
	}
	events, missed := s.EventsAfter(first)
	if want := 1000 + 4*len(s.Groups); len(events) != want || !missed {
		t.Errorf("%d events, missed %v; want %d and some missed", len(events), missed, want)
	}
	if _, missed := s.EventsAfter(s.Forgotten); missed {
		t.Error("missed is set for a caller that has seen the newest discarded event")
	}
}

func TestParseActor(t *testing.T) {
	for by, want := range map[string]*Actor{
		"0:root@n1":        {User: "root", Node: "n1"},
		"7:eve@corp@n-2.x": {User: "eve@corp", UID: 7, Node: "n-2.x"},
		"n1":               nil,
		"":                 nil,
		"x:root@n1":        nil,
		"0:root":           nil,
	} {
		if diff := cmp.Diff(want, ParseActor(by)); diff != "" {
			t.Errorf("%q (-want +got):\n%s", by, diff)
		}
	}
}

// The history marks the moves that a fault of the previous holder caused.
func TestHistoryRecordsFaults(t *testing.T) {
	s := mustApply(t, oneNode(t), Command{
		SetGroups: &SetGroups{Groups: []Group{group("web", "10.0.0.1/24"), group("db", "10.0.0.2/24")}},
	})
	at := time.Unix(1_700_000_000, 0)
	moveTo := func(s *State, to string, fault bool) *State {
		groups := []Expected{{"web", s.Assignments["web"].Generation}, {"db", s.Assignments["db"].Generation}}
		if fault {
			groups = groups[:1]
		}
		at = at.Add(time.Second)
		return mustApply(t, s, Command{
			At: at, Assign: &Assign{Moves: []Move{{Groups: groups, To: to, Reason: Reason{Detail: "r"}, Fault: fault}}},
		})
	}
	checkFaults := func(s *State, want ...string) {
		t.Helper()
		var got []string
		for _, e := range s.History {
			if e.Fault {
				got = append(got, e.From+" "+e.Group)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
	s = mustApply(t, s, Command{Started: &Started{Process: processOf("n1"), DataDirID: "i"}})
	s = moveTo(moveTo(s, "n1", false), "", false)
	checkFaults(s)
	s = moveTo(moveTo(s, "n1", false), "", true)
	checkFaults(s, "n1 web")
	s = moveTo(s, "n1", false)
	s = mustApply(t, s, Command{At: at.Add(time.Minute), Ended: failed("n1").Ended})
	checkFaults(s, "n1 web", "n1 db", "n1 web")
}

// A node whose link flaps displaces only its own events.
func TestFlappingDoesNotFlushTheHistory(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	s = mustApply(t, s, assign(s, "web", "a"))
	before := len(s.History)
	for i := range uint64(2000) {
		s = mustApply(t, s,
			record(RecordEvents{Node: "b", Seq: i + 1, Health: []HealthChange{{Subject: "link", Failing: i%2 == 0}}}))
	}
	if s.History[0].Kind != EventCreated || len(s.History) > before+maxEventsPerSource {
		t.Errorf("the history has %d events, and begins with %+v", len(s.History), s.History[0])
	}
}
