package state

import (
	"errors"
	"testing"
	"time"
)

func TestSetRoleAndVoting(t *testing.T) {
	s := stateAfter(t, bootstrapCommands()...)
	for _, role := range []Role{Witness, Voter, Learner, Auto} {
		s = mustApply(t, s, Command{SetRole: &SetRole{Node: "b", Role: role}})
		if got := s.Nodes["b"].Wanted; got != role {
			t.Errorf("set role %q, got %q", role, got)
		}
	}
	s = mustApply(t, s, Command{SetRole: &SetRole{Node: "b", Role: Learner}})
	s = mustApply(t, s, stopped("b"))
	again := *s.Nodes["b"]
	again.Wanted = Auto
	again.Address = "elsewhere:1"
	s = mustApply(t, s, Command{Join: &Join{Node: again}})
	if got := s.Nodes["b"].Wanted; got != Learner {
		t.Errorf("rejoining changed the role to %q", got)
	}
	for name, cmd := range map[string]Command{
		"an even number of voters": {SetVoting: &Voting{Limit: 2}},
		"a negative delay":         {SetVoting: &Voting{ReplaceAfter: -time.Second}},
	} {
		if _, result := s.Apply(s.Index+1, cmd); !errors.Is(result.Err, ErrInvalid) {
			t.Errorf("%s: %v", name, result.Err)
		}
	}
	_, result := s.Apply(s.Index+1, Command{SetRole: &SetRole{Node: "z", Role: Voter}})
	if !errors.Is(result.Err, ErrUnknownNode) {
		t.Errorf("SetRole for an unknown node: %v", result.Err)
	}
}
