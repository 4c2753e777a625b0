package state

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// three is a cluster with a third node, c, in which a holds web, and b and c are next in line.
func three(t *testing.T) *State {
	t.Helper()
	s := history(t, append(founded(), Command{Join: &Join{Node: Node{Name: "c", DataDirID: "i-c"}}}, started("c"))...)
	s = mustApply(t, s, assign(s, "web", "a"))
	return mustApply(t, s, Command{SetSuccessors: &SetSuccessors{Next: map[string][]string{"web": {"b", "c"}, "gone": {"a"}}}})
}

func TestPlaceInLine(t *testing.T) {
	s := three(t)
	for node, want := range map[string]int{"a": 0, "b": 1, "c": 2, "x": -1} {
		if got := s.Assignments["web"].Place(node); got != want {
			t.Errorf("%s has place %d, want %d", node, got, want)
		}
	}
	if s.Assignments["gone"] != nil {
		t.Error("a group that is not there has a line")
	}
}

// A line is no new decision about the holder, so the serial stays. One without an entry stays as it is.
func TestLinesKeepTheSerial(t *testing.T) {
	s := three(t)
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
		t.Errorf("the state before changed (-want +got):\n%s", diff)
	}
}

// A group may be pinned to the holder that it has, and freed. That moves nothing, so the serial stays.
func TestPinToPresentHolder(t *testing.T) {
	s := three(t)
	want := *s.Assignments["web"]
	move := Move{To: "a", Groups: []Expected{{Group: "web", Generation: want.Generation}}, Pin: true, Deficit: 20}
	want.Pinned, want.Deficit = true, 20
	s = mustApply(t, s, Command{Assign: &Assign{Moves: []Move{move}}})
	if diff := cmp.Diff(&want, s.Assignments["web"]); diff != "" {
		t.Errorf("pinned (-want +got):\n%s", diff)
	}
	move.Pin, move.Deficit, want.Pinned, want.Deficit = false, 0, false, 0
	s = mustApply(t, s, Command{Assign: &Assign{Moves: []Move{move}}})
	if diff := cmp.Diff(&want, s.Assignments["web"]); diff != "" {
		t.Errorf("free again (-want +got):\n%s", diff)
	}
}

// After a move somebody is still next in line: those that were, and the former holder after them; but nobody who is dead.
func TestMoveKeepsALine(t *testing.T) {
	s := three(t)
	for _, tt := range []struct {
		name string
		do   []Command
		want []string
	}{
		{"a move", nil, []string{"c", "a"}},
		{"a takeover", []Command{silent("a")}, []string{"c"}},
		{"c is dead", []Command{stopped("c")}, []string{"a"}},
	} {
		now := s
		for _, cmd := range tt.do {
			now = mustApply(t, now, cmd)
		}
		now = mustApply(t, now, assign(now, "web", "b"))
		if a := now.Assignments["web"]; a.Holder != "b" || a.Generation <= s.Assignments["web"].Generation || cmp.Diff(tt.want, a.Next) != "" {
			t.Errorf("%s: %+v, want %v next", tt.name, a, tt.want)
		}
	}
}

// A leader decides by a state that others may have changed by the time that its command is applied.
func TestMovesThatChangeNothing(t *testing.T) {
	s := mustApply(t, three(t), stopped("c"))
	for name, cmd := range map[string]Command{"to its holder": assign(s, "web", "a"), "to a dead node": assign(s, "web", "c"), "to a stranger": assign(s, "web", "x")} {
		next, result := s.Apply(s.Index+1, cmd)
		if result.Moved != 0 || next.LastGeneration != s.LastGeneration {
			t.Errorf("%s: %d moved", name, result.Moved)
		}
	}
}
