package state

import (
	"bytes"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func address(s string) Address {
	return Address{Prefix: netip.MustParsePrefix(s), Interface: "eth0"}
}

func group(name string, addresses ...string) Group {
	g := Group{Name: name, Interface: "eth0", Priority: 100, Preempt: true}
	for _, a := range addresses {
		g.Addresses = append(g.Addresses, address(a))
	}
	return g
}

// stateAfter applies commands to a new state, and fails the test if one is rejected.
func stateAfter(t *testing.T, cmds ...Command) *State {
	t.Helper()
	s := New()
	for i, cmd := range cmds {
		cmd.At = noon
		next, result := s.Apply(uint64(i+1), cmd)
		if result.Err != nil {
			t.Fatalf("command %d (%s): %v", i, cmd.Name(), result.Err)
		}
		s = next
	}
	return s
}

// bootstrapCommands creates a cluster with the running nodes a and b and the unassigned groups web and db.
func bootstrapCommands() []Command {
	join := func(name string) Command {
		return Command{
			Join: &Join{Node: Node{Name: name, DataDirID: "i-" + name, Gossip: name + ":1", Address: name + ":2"}},
		}
	}
	return []Command{
		{Init: &Init{Cluster: "c", Profile: LAN, Node: Node{Name: "a", DataDirID: "i-a"}}},
		join("b"), started("a"), started("b"),
		{SetGroups: &SetGroups{Groups: []Group{group("web", "10.0.0.1/24", "10.0.0.2/24"), group("db", "10.0.0.3/24")}}},
	}
}

// processOf returns the process that started registers for a node.
func processOf(node string) Process { return Process{Node: node, Incarnation: "r-" + node} }

func started(node string) Command {
	return Command{Started: &Started{Process: processOf(node), DataDirID: "i-" + node}}
}

func stopped(node string) Command {
	return Command{Ended: &Ended{Processes: []Process{processOf(node)}}}
}

func failed(node string) Command {
	return Command{Ended: &Ended{Processes: []Process{processOf(node)}, Failed: true}}
}

func assign(s *State, name, to string) Command {
	return Command{
		Assign: &Assign{
			Moves: []Move{{
				Groups: []Expected{{name, s.Assignments[name].Generation}}, To: to, Reason: Reason{Detail: "test"},
			}},
		},
	}
}

func mustApply(t *testing.T, s *State, cmd Command) *State {
	t.Helper()
	next, result := s.Apply(s.Index+1, cmd)
	if result.Err != nil {
		t.Fatalf("%s: %v", cmd.Name(), result.Err)
	}
	return next
}

// After a recovery the other members are leaving, but keep their groups until their leases expire.
func TestRecoverKeepsOneMember(t *testing.T) {
	s := mustApply(t, serving(t), Command{Recover: &Recover{Cluster: "d", Node: "a"}})
	if s.Cluster != "d" || s.Nodes["a"].Leaving || !s.Nodes["b"].Leaving || s.Assignments["db"].Holder != "b" {
		t.Errorf("cluster %s; a: %+v; b: %+v; db: %+v", s.Cluster, s.Nodes["a"], s.Nodes["b"], s.Assignments["db"])
	}
}

func TestRejectedCommandsChangeNothing(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	tests := []struct {
		name string
		cmd  Command
		want error
	}{
		{
			"init twice", Command{Init: &Init{Cluster: "d", Profile: LAN, Node: Node{Name: "z", DataDirID: "i"}}},
			ErrExists,
		},
		{
			"join with a name that is taken", Command{Join: &Join{Node: Node{Name: "a", DataDirID: "other"}}},
			ErrWrongDataDir,
		},
		{"join without a data directory ID", Command{Join: &Join{Node: Node{Name: "z"}}}, ErrInvalid},
		{"start of an unknown node", started("z"), ErrUnknownNode},
		{
			"start with the wrong data directory",
			Command{Started: &Started{Process: processOf("a"), DataDirID: "other"}}, ErrWrongDataDir,
		},
		{
			"stop of an earlier process",
			Command{Ended: &Ended{Processes: []Process{processOf("b"), {"a", "earlier"}}}}, ErrNotRunning,
		},
		{
			"join with a copy of a running node's data",
			Command{Join: &Join{Node: Node{Name: "b", DataDirID: "i-b", Gossip: "z:1", Address: "z:2"}}}, ErrRunning,
		},
		{
			"replace a node, naming the wrong data directory", Command{Leave: &Leave{Node: "a", DataDirID: "other"}},
			ErrWrongDataDir,
		},
		{"replace a running node", Command{Leave: &Leave{Node: "a", DataDirID: "i-a"}}, ErrRunning},
		{"remove a running node", Command{Remove: &Remove{Node: "a"}}, ErrRunning},
		{
			"address in two groups",
			Command{SetGroups: &SetGroups{Groups: []Group{group("x", "10.0.0.9/24"), group("y", "10.0.0.9/32")}}},
			ErrInvalid,
		},
		{"duplicate group", Command{SetGroups: &SetGroups{Groups: []Group{group("x"), group("x")}}}, ErrInvalid},
		{
			"invalid profile",
			Command{SetProfile: &Profile{Renew: time.Second, Lease: time.Second, Margin: time.Second}}, ErrInvalid,
		},
		{"drain an unknown node", Command{Drain: &Drain{Node: "z"}}, ErrUnknownNode},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			next, result := s.Apply(s.Index+1, tt.cmd)
			if !errors.Is(result.Err, tt.want) {
				t.Errorf("got error %v, want %v", result.Err, tt.want)
			}
			if diff := cmp.Diff(s, next, cmpopts.IgnoreFields(State{}, "Index"), comparers); diff != "" {
				t.Errorf("a rejected command changed the state (-before +after):\n%s", diff)
			}
			if next.Index != s.Index+1 {
				t.Errorf("Index = %d, want %d", next.Index, s.Index+1)
			}
		})
	}
}

var comparers = cmpopts.EquateComparable(netip.Prefix{}, netip.Addr{})

func TestStaleMoveIsIgnored(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	stale := assign(s, "web", "b")
	s = mustApply(t, s, assign(s, "web", "a"))
	next, result := s.Apply(s.Index+1, stale)
	if result.Err != nil || result.Moved != 0 || next.Assignments["web"].Holder != "a" {
		t.Errorf("a stale move was applied: %+v, holder %s", result, next.Assignments["web"].Holder)
	}
}

func TestSnapshotRoundTrip(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	s = mustApply(t, s, assign(s, "web", "a"))
	s = mustApply(t, s, assign(s, "web", "b")).WithVoters(9, []string{"b", "a"})
	s = mustApply(t, s, Command{SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {"a"}}}})
	var buf bytes.Buffer
	if err := s.Encode(&buf); err != nil {
		t.Fatal(err)
	}
	got, err := Decode(&buf)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(s, got, comparers); diff != "" {
		t.Errorf("after a snapshot (-want +got):\n%s", diff)
	}
}

func TestDecodeRejectsUnknownInput(t *testing.T) {
	for _, text := range []string{`{"v":1,"ended":{},"later":{}}`, `{"v":99}`, `{}`, `not json`} {
		if _, err := DecodeCommand([]byte(text)); err == nil {
			t.Errorf("decoded %s", text)
		}
	}
	whole := encoded(t, serving(t))
	if _, err := Decode(strings.NewReader(strings.Replace(whole, `"version":1`, `"version":99`, 1))); err == nil {
		t.Error("decoded a snapshot of a later version")
	}
}
