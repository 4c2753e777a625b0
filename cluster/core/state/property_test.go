package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// Random commands never modify the previous state, and preserve the invariants of checkState.
func TestInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		for i, cmd := range bootstrapCommands() {
			s, _ = s.Apply(uint64(i+1), cmd)
		}
		for range rapid.IntRange(1, 40).Draw(t, "commands") {
			before := snapshotOf(t, s)
			next, _ := s.Apply(s.Index+1, drawCommand(t, s))
			if diff := cmp.Diff(before, snapshotOf(t, s)); diff != "" {
				t.Fatalf("Apply modified its input (-before +after):\n%s", diff)
			}
			if next.LastGeneration < s.LastGeneration {
				t.Fatalf("LastGeneration decreased to %d from %d", next.LastGeneration, s.LastGeneration)
			}
			s = next
			checkState(t, s)
		}
	})
}

// Each node applies the log independently, so the same commands must produce identical states.
func TestApplyIsDeterministic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		one, other := New(), New()
		commands := bootstrapCommands()
		for i := range len(commands) + rapid.IntRange(1, 40).Draw(t, "commands") {
			if i == len(commands) {
				commands = append(commands, drawCommand(t, one))
			}
			one, _ = one.Apply(uint64(i+1), commands[i])
			other, _ = other.Apply(uint64(i+1), commands[i])
			if diff := cmp.Diff(snapshotOf(t, one), snapshotOf(t, other)); diff != "" {
				t.Fatalf("after %+v (-one node +another):\n%s", commands[i], diff)
			}
		}
	})
}

func drawCommand(t *rapid.T, s *State) Command {
	node := rapid.SampledFrom([]string{"a", "b", "c"})
	name := node.Draw(t, "node")
	run := Process{name, rapid.SampledFrom([]string{"r1", "r2"}).Draw(t, "incarnation")}
	switch rapid.IntRange(0, 7).Draw(t, "kind") {
	case 0:
		return Command{Join: &Join{Node: Node{Name: name, DataDirID: "i-" + name}}}
	case 1:
		return Command{Started: &Started{Process: run, DataDirID: "i-" + name}}
	case 2:
		return Command{Ended: &Ended{Processes: []Process{run}, Failed: rapid.Bool().Draw(t, "failed")}}
	case 3:
		return Command{Remove: &Remove{Node: name}}
	case 4:
		return Command{SetGroups: &SetGroups{Groups: drawGroups(t)}}
	case 5:
		return Command{SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {name}, "db": nil}}}
	case 6:
		return Command{Restore: &Restore{
			Groups: drawGroups(t), Profile: LAN,
			LastGeneration: rapid.Uint64Range(0, s.LastGeneration+3).Draw(t, "last generation"),
		}}
	}
	return Command{Assign: &Assign{Moves: drawMoves(t, s)}}
}

func drawMoves(t *rapid.T, s *State) []Move {
	var moves []Move
	for _, name := range []string{"web", "db", "mail"} {
		a := s.Assignments[name]
		to := rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "to")
		if a == nil || s.Nodes[to] == nil && to != "" {
			continue
		}
		moves = append(moves, Move{
			Groups: []Expected{{name, a.Generation}}, To: to, Fault: rapid.Bool().Draw(t, "fault"),
		})
	}
	return moves
}

func drawGroups(t *rapid.T) []Group {
	names := []string{"web", "db", "mail"}
	groups := map[string]*Group{}
	for i := range 5 {
		name := rapid.SampledFrom(append(names, "")).Draw(t, "group of an address")
		if name == "" {
			continue
		}
		if groups[name] == nil {
			g := group(name)
			groups[name] = &g
		}
		groups[name].Addresses = append(groups[name].Addresses, address(fmt.Sprintf("10.0.0.%d/24", i+1)))
	}
	var list []Group
	for _, name := range names {
		if groups[name] != nil {
			list = append(list, *groups[name])
		}
	}
	return list
}

func checkState(t *rapid.T, s *State) {
	for name := range s.Groups {
		if s.Assignments[name] == nil {
			t.Fatalf("group %s has no assignment", name)
		}
	}
	generations := map[uint64]string{}
	for name, a := range s.Assignments {
		if other := generations[a.Generation]; other != "" || a.Generation > s.LastGeneration {
			t.Fatalf("generation %d of %s exceeds the last one, %d, or duplicates that of %q",
				a.Generation, name, s.LastGeneration, other)
		}
		generations[a.Generation] = name
		if s.Groups[name] == nil {
			t.Fatalf("assignment for the unknown group %s", name)
		}
		if n := s.Nodes[a.Holder]; a.Holder != "" && !n.Live() {
			t.Fatalf("group %s is held by %s, which is not running", name, a.Holder)
		}
	}
}

func snapshotOf(t *rapid.T, s *State) string {
	var b strings.Builder
	if err := s.Encode(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
