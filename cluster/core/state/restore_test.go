package state

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// serving returns a cluster in which a holds web and b holds db.
func serving(t *testing.T) *State {
	t.Helper()
	s := stateAfter(t, bootstrapCommands()...)
	for _, cmd := range []Command{assign(s, "web", "a"), assign(s, "db", "b")} {
		s, _ = s.Apply(s.Index+1, cmd)
	}
	return s
}

func restored(t *testing.T, s *State, r Restore) *State {
	t.Helper()
	next, result := s.Apply(s.Index+1, Command{Restore: &r})
	if result.Err != nil {
		t.Fatal(result.Err)
	}
	return next
}

// Restoring a backup with a higher generation renumbers all assignments above it, but moves no group.
func TestRestoreContinuesAboveBackupGeneration(t *testing.T) {
	s := serving(t)
	next := restored(t, s, Restore{
		Groups:  []Group{group("web", "10.0.0.1/24"), group("mail", "10.0.0.9/24")},
		Profile: WAN, LastGeneration: 900, Voting: &Voting{Limit: 3},
	})
	if next.Voting.Limit != 3 {
		t.Errorf("voters wanted: %+v", next.Voting)
	}
	if next.Profile != WAN || next.MaxLease != WAN.Lease {
		t.Errorf("profile %v, longest lease %v", next.Profile, next.MaxLease)
	}
	for name, a := range next.Assignments {
		if a.Generation <= 900 || a.Generation > next.LastGeneration {
			t.Errorf("generation %d of %s is not above 900", a.Generation, name)
		}
	}
	if a := next.Assignments["web"]; a.Holder != "a" || !a.Since.Equal(s.Assignments["web"].Since) {
		t.Errorf("web: %+v", a)
	}
	if next.Assignments["db"] != nil || next.Groups["db"] != nil || next.Assignments["mail"] == nil {
		t.Errorf("groups: %v", next.Groups)
	}
	if d := cmp.Diff(s.Nodes, next.Nodes); d != "" {
		t.Errorf("members changed\n%s", d)
	}
}

// Restoring an older backup neither lowers the generation counter nor renumbers the groups that remain.
func TestRestoreNeverLowersGeneration(t *testing.T) {
	s := serving(t)
	next := restored(t, s, Restore{
		Groups: []Group{*s.Groups["web"], *s.Groups["db"]}, Profile: s.Profile, LastGeneration: 1,
	})
	if next.LastGeneration != s.LastGeneration {
		t.Errorf("LastGeneration = %d, want %d", next.LastGeneration, s.LastGeneration)
	}
	if d := cmp.Diff(s.Assignments, next.Assignments); d != "" {
		t.Errorf("assignments\n%s", d)
	}
}

func TestRestoreIsAllOrNothing(t *testing.T) {
	s := serving(t)
	for what, r := range map[string]Restore{
		"profile":    {Groups: []Group{group("x", "10.0.0.7/24")}},
		"generation": {Profile: LAN, LastGeneration: 1 << 63},
		"groups": {
			Profile: WAN, LastGeneration: 99, Groups: []Group{group("x", "10.0.0.7/24"), group("y", "10.0.0.7/24")},
		},
	} {
		next, result := s.Apply(s.Index+1, Command{Restore: &r})
		if !errors.Is(result.Err, ErrInvalid) {
			t.Errorf("%s: %v", what, result.Err)
		}
		next.Index = s.Index
		if d := cmp.Diff(s, next, comparers); d != "" {
			t.Errorf("%s: the state changed\n%s", what, d)
		}
	}
}
