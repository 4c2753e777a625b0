package state

import (
	"errors"
	"testing"
)

// Of two changes based on the same revision, the second is rejected. A retry of the first succeeds.
func TestRevision(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()[:1]...)
	set := func(based uint64, address string) Result {
		next, result := s.Apply(s.Index+1, Command{
			SetGroups: &SetGroups{Groups: []Group{group("web", address)}, Revision: &based},
		})
		s = next
		return result
	}
	if result := set(0, "10.0.0.9/24"); result.Err != nil || s.SpecIndex != s.Index {
		t.Fatalf("the first specification: %v, revision %d at index %d", result.Err, s.SpecIndex, s.Index)
	}
	first := s.SpecIndex
	if result := set(0, "10.0.0.9/24"); result.Err != nil || s.SpecIndex != first {
		t.Errorf("retry: %v, revision %d", result.Err, s.SpecIndex)
	}
	if result := set(0, "10.0.0.8/24"); !errors.Is(result.Err, ErrSpecChanged) {
		t.Errorf("conflicting change: %v", result.Err)
	}
	if result := set(first, "10.0.0.8/24"); result.Err != nil || s.SpecIndex <= first {
		t.Errorf("a change based on the first: %v, revision %d", result.Err, s.SpecIndex)
	}
}

// Only a group that takes an address from another group gets a new generation, which lets its holder's claim outrank
// that of the previous holder.
func TestAddressChangesGroup(t *testing.T) {
	s := serving(t)
	set := func(groups ...Group) *State { return mustApply(t, s, Command{SetGroups: &SetGroups{Groups: groups}}) }
	for _, tt := range []struct {
		name  string
		after *State
		newer map[string]bool
	}{
		{"nothing changes", set(group("web", "10.0.0.1/24", "10.0.0.2/24"), group("db", "10.0.0.3/24")), nil},
		{
			"an address moves to db", set(group("web", "10.0.0.1/24"), group("db", "10.0.0.3/24", "10.0.0.2/24")),
			map[string]bool{"db": true},
		},
		{
			"two addresses are swapped", set(group("web", "10.0.0.3/24", "10.0.0.2/24"), group("db", "10.0.0.1/24")),
			map[string]bool{"db": true, "web": true},
		},
		{
			"an address is replaced by a new one",
			set(group("web", "10.0.0.1/24", "10.0.0.9/24"), group("db", "10.0.0.3/24")), nil,
		},
	} {
		for name, old := range s.Assignments {
			got := tt.after.Assignments[name]
			renumbered := got.Generation > s.LastGeneration
			if got.Holder != old.Holder || renumbered != tt.newer[name] {
				t.Errorf("%s: %s changed from %+v to %+v", tt.name, name, old, got)
			}
		}
	}
	a := set(group("new", "10.0.0.1/24", "10.0.0.2/24"), group("db", "10.0.0.3/24")).Assignments
	if a["web"] != nil || a["new"].Generation <= s.LastGeneration {
		t.Errorf("after a new group took all addresses of web: %+v", a)
	}
}
