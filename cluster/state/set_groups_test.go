package state

import (
	"errors"
	"testing"
)

// Of two changes that are based on one revision, the second is refused. A copy of the first is not: its sender may have no answer yet.
func TestRevision(t *testing.T) {
	s := history(t, founded()[:1]...)
	set := func(based uint64, address string) Result {
		next, result := s.Apply(s.Index+1, Command{SetGroups: &SetGroups{Groups: []Group{group("web", address)}, Revision: &based}})
		s = next
		return result
	}
	if result := set(0, "10.0.0.9/24"); result.Err != nil || s.SpecIndex != s.Index {
		t.Fatalf("the first specification: %v, revision %d at index %d", result.Err, s.SpecIndex, s.Index)
	}
	first := s.SpecIndex
	if result := set(0, "10.0.0.9/24"); result.Err != nil || s.SpecIndex != first {
		t.Errorf("a copy of the command: %v, revision %d", result.Err, s.SpecIndex)
	}
	if result := set(0, "10.0.0.8/24"); !errors.Is(result.Err, ErrSpecChanged) {
		t.Errorf("another first specification: %v", result.Err)
	}
	if result := set(first, "10.0.0.8/24"); result.Err != nil || s.SpecIndex <= first {
		t.Errorf("a change based on the first: %v, revision %d", result.Err, s.SpecIndex)
	}
}

// A group that gets an address from another group also gets a new serial. So its holder comes before the other group's in the
// line for that address. No other group gets a new serial.
func TestAddressChangesGroup(t *testing.T) {
	s := serving(t)
	set := func(groups ...Group) *State { return mustApply(t, s, Command{SetGroups: &SetGroups{Groups: groups}}) }
	for _, tt := range []struct {
		name  string
		after *State
		newer map[string]bool
	}{
		{"nothing changes", set(group("web", "10.0.0.1/24", "10.0.0.2/24"), group("db", "10.0.0.3/24")), nil},
		{"an address goes to db", set(group("web", "10.0.0.1/24"), group("db", "10.0.0.3/24", "10.0.0.2/24")), map[string]bool{"db": true}},
		{"two change places", set(group("web", "10.0.0.3/24", "10.0.0.2/24"), group("db", "10.0.0.1/24")), map[string]bool{"db": true, "web": true}},
		{"one is new, one is gone", set(group("web", "10.0.0.1/24", "10.0.0.9/24"), group("db", "10.0.0.3/24")), nil},
	} {
		for name, old := range s.Assignments {
			now := tt.after.Assignments[name]
			if now.Holder != old.Holder || now.Generation > s.LastGeneration != tt.newer[name] {
				t.Errorf("%s: %s was %+v, is %+v", tt.name, name, old, now)
			}
		}
	}
	if a := set(group("new", "10.0.0.1/24", "10.0.0.2/24"), group("db", "10.0.0.3/24")).Assignments; a["web"] != nil || a["new"].Generation <= s.LastGeneration {
		t.Errorf("a new group has all addresses of web: %+v", a)
	}
}
