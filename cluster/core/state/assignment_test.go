package state

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// threeNodes returns a cluster of three nodes in which a holds web, with b and c as successors.
func threeNodes(t *testing.T) *State {
	t.Helper()
	s := stateAfter(t,
		append(bootstrapCommands(), Command{Join: &Join{Node: Node{Name: "c", DataDirID: "i-c"}}}, started("c"))...)
	s = mustApply(t, s, assign(s, "web", "a"))
	return mustApply(t, s, Command{
		SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {"b", "c"}, "gone": {"a"}}},
	})
}

func TestPlaceInLine(t *testing.T) {
	s := threeNodes(t)
	for node, want := range map[string]int{"a": 0, "b": 1, "c": 2, "x": -1} {
		if got := s.Assignments["web"].Place(node); got != want {
			t.Errorf("%s has place %d, want %d", node, got, want)
		}
	}
	if s.Assignments["gone"] != nil {
		t.Error("an unknown group got an assignment")
	}
}

func TestSetSuccessorsKeepsGeneration(t *testing.T) {
	s := threeNodes(t)
	next := mustApply(t, s, Command{SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {"c"}}}})
	want := *s.Assignments["web"]
	want.Next = []string{"c"}
	if diff := cmp.Diff(&want, next.Assignments["web"]); diff != "" {
		t.Errorf("web (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(s.Assignments["db"], next.Assignments["db"]); diff != "" {
		t.Errorf("db (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"b", "c"}, s.Assignments["web"].Next); diff != "" {
		t.Errorf("the previous state was modified (-want +got):\n%s", diff)
	}
}

// Pinning a group to its current holder, or unpinning it, is not a move and keeps the generation.
func TestPinToCurrentHolder(t *testing.T) {
	s := threeNodes(t)
	want := *s.Assignments["web"]
	move := Move{To: "a", Groups: []Expected{{Group: "web", Generation: want.Generation}}, Pin: true, Deficit: 20}
	want.Pinned = true
	want.Deficit = 20
	s = mustApply(t, s, Command{Assign: &Assign{Moves: []Move{move}}})
	if diff := cmp.Diff(&want, s.Assignments["web"]); diff != "" {
		t.Errorf("pinned (-want +got):\n%s", diff)
	}
	move = Move{To: "a", Groups: move.Groups}
	want.Pinned = false
	want.Deficit = 0
	s = mustApply(t, s, Command{Assign: &Assign{Moves: []Move{move}}})
	if diff := cmp.Diff(&want, s.Assignments["web"]); diff != "" {
		t.Errorf("unpinned (-want +got):\n%s", diff)
	}
}

// After a move, the successors are the previous ones followed by the previous holder, without any that are down.
func TestMoveKeepsSuccessors(t *testing.T) {
	s := threeNodes(t)
	for _, tt := range []struct {
		name string
		do   []Command
		want []string
	}{
		{"a move", nil, []string{"c", "a"}},
		{"a takeover", []Command{failed("a")}, []string{"c"}},
		{"c is dead", []Command{stopped("c")}, []string{"a"}},
	} {
		next := s
		for _, cmd := range tt.do {
			next = mustApply(t, next, cmd)
		}
		got := mustApply(t, next, assign(next, "web", "b")).Assignments["web"]
		if got.Holder != "b" || got.Generation <= s.Assignments["web"].Generation || !cmp.Equal(tt.want, got.Next) {
			t.Errorf("%s: got %+v, want holder b with successors %v", tt.name, got, tt.want)
		}
	}
}

// The state may change between the leader's decision and its commit.
func TestMovesThatChangeNothing(t *testing.T) {
	s := mustApply(t, threeNodes(t), stopped("c"))
	for name, cmd := range map[string]Command{
		"to the holder":      assign(s, "web", "a"),
		"to a stopped node":  assign(s, "web", "c"),
		"to an unknown node": assign(s, "web", "x"),
	} {
		next, result := s.Apply(s.Index+1, cmd)
		if result.Moved != 0 || next.LastGeneration != s.LastGeneration {
			t.Errorf("%s: %d moved", name, result.Moved)
		}
	}
}
