package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"time"

	"vipd/e2e/frozen"
)

var commandMarker = frozen.Marker{Name: "CommandVersion", Value: CommandVersion}

func TestFieldsOfFormerReleases(t *testing.T) {
	frozen.Same(t, "fields.txt", commandMarker, append(frozen.Fields("command", Command{}), frozen.Fields("snapshot", State{})...))
}

// savedLog is a log with the states that its release made of it.
type savedLog struct {
	Entries  []savedEntry    `json:"entries"`
	Snapshot json.RawMessage `json:"snapshot"` // the last state
}

// savedEntry is a command or a configuration of the voters.
type savedEntry struct {
	Index    uint64   `json:"index"` // 1 begins with an empty state, so that a sample can have several logs
	Command  string   `json:"command,omitempty"`
	Voters   []string `json:"voters,omitempty"`
	Rejected bool     `json:"rejected,omitempty"`
	// State is the hash of the next state, because a later command may undo this one.
	State string `json:"state"`
}

// Nodes of different releases apply the same log side by side, so each command must keep its exact effect, including the
// text of its events. Another effect needs a new command version.
func TestLogsOfFormerReleases(t *testing.T) {
	applied := map[string]bool{}
	frozen.Samples(t, "log.json", commandMarker, func() []byte { return writeLog(t) }, func(t *testing.T, sample []byte) {
		log := frozen.Parse[savedLog](t, sample)
		var s *State
		for _, saved := range log.Entries {
			var entry savedEntry
			s, entry = saved.applyTo(t, s)
			if !reflect.DeepEqual(entry, saved) && !t.Failed() {
				t.Errorf("entry %d is the first to have another effect than in its release: %s", s.Index, saved.Command)
			}
			if cmd, err := DecodeCommand([]byte(saved.Command)); err == nil && !saved.Rejected {
				applied[cmd.Name()] = true
			}
		}
		frozen.Equal(t, "the state after the log", log.Snapshot, rawSnapshot(t, s))
		restored, err := Decode(bytes.NewReader(log.Snapshot))
		frozen.Must(t, err)
		frozen.Equal(t, "the state in the snapshot", log.Snapshot, rawSnapshot(t, restored))
	})
	requireEveryCommand(t, applied)
}

func requireEveryCommand(t *testing.T, applied map[string]bool) {
	t.Helper()
	for i := range reflect.TypeFor[Command]().NumField() {
		var cmd Command
		setField(reflect.ValueOf(&cmd).Elem(), []int{i})
		if name, op := cmd.operation(); op != nil && !applied[name] {
			t.Errorf("no log applies the command %q; add it to writeLog, and then run `make keep`", name)
		}
	}
}

// applyTo returns the next state, and the entry with the effect that it has now.
func (e savedEntry) applyTo(t *testing.T, s *State) (*State, savedEntry) {
	t.Helper()
	if e.Index == 1 {
		s = New()
	}
	if e.Voters != nil {
		s = s.WithVoters(e.Index, e.Voters)
	} else {
		cmd, err := DecodeCommand([]byte(e.Command))
		frozen.Must(t, err)
		var result Result
		s, result = s.Apply(e.Index, cmd)
		e.Rejected = result.Err != nil
	}
	// Parsing sorts the keys, so that the order of the fields does not matter.
	e.State = fmt.Sprintf("%x", sha256.Sum256(frozen.JSON(t, frozen.Parse[any](t, rawSnapshot(t, s)))))
	return s, e
}

func rawSnapshot(t *testing.T, s *State) json.RawMessage {
	t.Helper()
	var snapshot bytes.Buffer
	frozen.Must(t, s.Encode(&snapshot))
	return snapshot.Bytes()
}

// writeLog returns the life of a cluster that uses every command.
func writeLog(t *testing.T) []byte {
	var log savedLog
	s := New()
	applied := map[string]bool{}
	add := func(entry savedEntry) savedEntry {
		entry.Index = s.Index + 1
		s, entry = entry.applyTo(t, s)
		log.Entries = append(log.Entries, entry)
		return entry
	}
	operator := Actor{User: "ann", UID: 1000, Node: "a"}.Text()
	propose := func(wantRejected bool, by string, commands ...Command) {
		t.Helper()
		for _, cmd := range commands {
			cmd.At = time.Date(2027, 1, 1, 0, 0, int(s.Index), 0, time.UTC)
			cmd.By = by
			text, err := cmd.Encode()
			frozen.Must(t, err)
			if add(savedEntry{Command: string(text)}).Rejected != wantRejected {
				t.Fatalf("rejected = %t for %s", !wantRejected, text)
			}
			applied[cmd.Name()] = applied[cmd.Name()] || !wantRejected
		}
	}
	commit := func(by string, commands ...Command) { t.Helper(); propose(false, by, commands...) }
	node := func(name string, role Role) Node {
		return Node{
			Name: name, DataDirID: "dir-" + name, Gossip: name + ":7956", Address: name + ":7957", Wanted: role,
			Labels: map[string]string{"rack": name},
		}
	}
	start := func(name string, why Reason) Command {
		return Command{Started: &Started{Process: processOf(name), DataDirID: "dir-" + name, Why: why}}
	}
	sign := func(secret string, spent ...string) Sign {
		macs := map[string][]byte{secret: fmt.Append(nil, "mac ", s.Index)}
		return Sign{Replaces: s.SignedAt, Signature: Signature{Serial: s.Index, SpentTokens: spent, MACs: macs}}
	}
	move := func(name string, m Move) Command {
		m.Groups = []Expected{{Group: name, Generation: s.Assignments[name].Generation}}
		return Command{Assign: &Assign{Moves: []Move{m}}}
	}

	commit(operator, Command{Init: &Init{Cluster: "c1", Profile: LAN, Node: node("a", "")}})
	commit("a", start("a", Reason{}), Command{SetVersion: &SetVersion{Version: CommandVersion}})
	commit(operator,
		Command{SetToken: &SetToken{Create: &CreateToken{ID: "t1", Hash: "h1", TTL: time.Hour, Once: true}}},
		Command{SetToken: &SetToken{Create: &CreateToken{ID: "t2", Hash: "h2", TTL: time.Hour}}},
		Command{SetToken: &SetToken{Use: &UseToken{Hash: "h1", Attempt: "first", Node: "b"}}},
		Command{SetToken: &SetToken{Revoke: "t2"}},
		Command{Join: &Join{Node: node("b", "")}}, Command{Join: &Join{Node: node("c", Learner)}},
		Command{Join: &Join{Node: node("w", Witness)}})
	propose(true, operator, Command{SetToken: &SetToken{Use: &UseToken{Hash: "h1", Attempt: "second", Node: "x"}}})
	commit("a", start("b", Reason{}), start("c", Reason{}), start("w", Reason{}))
	add(savedEntry{Voters: []string{"w", "a", "b"}})

	web, db := group("web", "192.0.2.10/24", "2001:db8::10/64"), group("db", "192.0.2.11/24")
	web.Checks = []CheckUse{{Name: "port", Weight: -10}}
	checks := []Check{{Name: "port", TCP: "127.0.0.1:80", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2}}
	commit(operator, Command{SetGroups: &SetGroups{Revision: new(uint64(0)), Groups: []Group{db, web}, Checks: checks, Sign: sign("s1")}})
	propose(true, operator, Command{SetGroups: &SetGroups{Revision: new(uint64(1)), Groups: []Group{db}, Sign: sign("s1")}})
	commit("a", Command{Sign: new(sign("s1", "h1"))},
		move("web", Move{To: "b", Reason: Reason{Cause: NewGroup}}), move("db", Move{To: "c", Reason: Reason{Cause: NewGroup}}),
		Command{SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {"a", "c"}, "db": {"a"}}}})

	db.Service, db.Failback = "db.service", FailbackManual
	commit(operator, Command{SetGroups: &SetGroups{Groups: []Group{db, web}, Checks: checks, Sign: sign("s1", "h1")}})
	commit("a", Command{Take: &Take{Node: "a", Groups: []Taking{{Group: "db", ID: 7}}}})
	commit("b", Command{Take: &Take{Node: "b", Groups: []Taking{{Group: "db", ID: 8}}}})              // too late
	commit("c", Command{Take: &Take{Node: "c", Groups: []Taking{{Group: "db", ID: 9, Replaces: 7}}}}) // stale
	commit(operator, Command{Readmit: &Readmit{Group: "db", Node: "c"}})

	commit("a", Command{Ended: &Ended{Processes: []Process{processOf("b")}, Failed: true}})
	commit("a", move("web", Move{To: "a", Reason: Reason{Cause: NodeFailed, Node: "b"}, Fault: true}))
	commit("a", Command{RecordEvents: &RecordEvents{
		Node: "a", Seq: 1, Leads: true,
		Active:   []GroupActive{{Group: "web", Generation: s.Assignments["web"].Generation, At: s.Assignments["web"].Since, Downtime: time.Second}},
		Health:   []HealthChange{{Subject: "check port", Failing: true, Text: "refused"}},
		Commands: []LocalCommand{{What: "reload", By: operator}},
	}})
	commit("b", Command{Explain: &Explain{Why: Reason{Cause: NodePartitioned, Node: "b", For: 3 * time.Second}}},
		start("b", Reason{Cause: HostRebooted, Node: "b"}))
	commit(operator, move("web", Move{To: "b", Reason: Reason{Cause: ByOperator}, Pin: true, Deficit: 10}),
		Command{StartDrill: &StartDrill{Node: "b", Duration: 5 * time.Second, Groups: []string{"web"}}})
	// The leader assigns db to a node that never learns of it, and then the groups move without a leader.
	served := func(active GroupActive) Command {
		active.Group, active.At = "db", s.Assignments["db"].Since
		return Command{RecordEvents: &RecordEvents{Node: "c", Seq: s.Recorded["c"].Seq + 1, Active: []GroupActive{active}}}
	}
	commit("c", served(GroupActive{Generation: s.Assignments["db"].Generation}))
	commit("a", move("db", Move{To: "a", Reason: Reason{Cause: ForPriority}}))
	commit("c", move("db", Move{To: "c", Reason: Reason{Cause: NodeFailed, Node: "a"}}))
	commit("c", served(GroupActive{Generation: s.Assignments["db"].Generation, Continues: true}))
	commit("c", served(GroupActive{From: "b", Downtime: time.Second}))
	commit(operator, Command{EndDrill: &EndDrill{Index: s.Drill.Index}},
		Command{ExtendLease: &ExtendLease{Node: "b", Lease: 20 * time.Second}},
		Command{Drain: &Drain{Node: "a", On: true}}, Command{Drain: &Drain{Node: "a"}}, Command{Drain: &Drain{Node: "c", On: true}},
		Command{SetPause: &SetPause{On: true, Reason: "maintenance", For: time.Hour}}, Command{SetPause: &SetPause{}},
		Command{SetRole: &SetRole{Node: "b", Role: Voter}}, Command{SetVoting: &Voting{Limit: 3, ReplaceAfter: time.Minute}},
		Command{SetProfile: &WAN})
	commit("a", Command{ConfirmProfile: &ConfirmProfile{Node: "a", ProfileIndex: s.ProfileIndex}})

	web.Priority = 120
	mail := group("mail", "192.0.2.11/24") // It takes over the address of db.
	replace := func() Sign {
		next := sign("s1", "h1")
		next.Signature.Revisions = append([]RevisionDigest{{Index: s.SpecIndex, SHA256: "ab"}}, s.Signature.Revisions...)
		return next
	}
	commit(operator, Command{SetGroups: &SetGroups{Groups: []Group{mail, web}, Checks: checks, Sign: replace(), Summary: "mail"}})
	commit(operator, Command{Restore: &Restore{
		Groups: []Group{db, web}, Checks: checks, Sign: replace(), Summary: "restored",
		Profile: LAN, LastGeneration: 100, Voting: &Voting{Limit: 5},
	}})

	commit(operator, Command{Leave: &Leave{Node: "w", Evict: true}})
	propose(true, "a", Command{Remove: &Remove{Node: "w"}})
	commit("w", Command{Ended: &Ended{Processes: []Process{processOf("w")}}})
	add(savedEntry{Voters: []string{"a", "b"}})
	commit("a", Command{Remove: &Remove{Node: "w"}},
		Command{Rotate: &Rotate{To: PhaseOffer, Next: "s2", Key: []byte("key"), Link: []byte("link")}},
		Command{Rotate: &Rotate{To: PhaseUse, Next: "s2", Ready: []string{"a", "b", "c"}}},
		Command{Rotate: &Rotate{To: PhaseEnded, Next: "s2"}})
	commit(operator, Command{Recover: &Recover{Cluster: "c1-g2-ab", Node: "a"}})

	imported := rawSnapshot(t, s)
	s = New()
	commit("a", Command{Import: &Import{Snapshot: imported}})
	propose(true, "a", Command{Import: &Import{Snapshot: imported}})

	requireEveryCommand(t, applied)
	log.Snapshot = rawSnapshot(t, s)
	return frozen.JSON(t, log)
}
