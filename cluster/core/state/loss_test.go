package state

import (
	"testing"
	"time"
)

// failover returns the command with which a successor records that it took web over from a.
func failover(s *State, cause Cause) Command {
	cmd := assign(s, "web", "b")
	cmd.Assign.Moves[0].Reason = Reason{Cause: cause, Node: "a"}
	cmd.Assign.Moves[0].Fault = true
	return cmd
}

func TestFailoverCountsAsOneLoss(t *testing.T) {
	s := serving(t)
	takeover := failover(s, NodeFailed)
	for name, commands := range map[string][]Command{
		"the takeover is committed first": {takeover, failed("a")},
		"the failure is committed first":  {failed("a"), takeover},
	} {
		next := s
		for _, cmd := range commands {
			next = mustApply(t, next, cmd)
		}
		if a := next.Assignments["web"]; a.Holder != "b" || len(a.Losses) != 1 || a.LastLoss("a").Repeated {
			t.Errorf("%s: got %+v, want holder b and a single loss", name, a)
		}
	}
}

func TestRepeatedLoss(t *testing.T) {
	restart := func(after time.Duration) Command {
		started := &Started{Process: Process{"a", "next"}, DataDirID: "i-a", Previous: processOf("a").Incarnation}
		return Command{At: noon.Add(after), Started: started}
	}
	for _, tt := range []struct {
		name    string
		between time.Duration
		cause   Cause
		then    []Command
		want    bool
	}{
		{"within the window", FlapWindow, NodeFailed, nil, true},
		{"outside the window", FlapWindow + 1, NodeFailed, nil, false},
		{"a loss of quorum is not the node's fault", time.Second, QuorumLost, nil, false},
		{"neither is a shutdown that is reported late", time.Second, NodeFailed, []Command{stopped("a")}, false},
		{"a prompt restart remembers it", time.Second, NodeFailed, []Command{restart(time.Second + FlapWindow)}, true},
		{"a later restart forgets it", time.Second, NodeFailed, []Command{restart(2*time.Second + FlapWindow)}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := serving(t)
			first := failover(s, NodeFailed)
			first.At = noon
			s = mustApply(t, s, first)
			s = mustApply(t, s, assign(s, "web", "a"))
			second := failover(s, tt.cause)
			second.At = noon.Add(tt.between)
			s = mustApply(t, s, second)
			for _, cmd := range tt.then {
				s = mustApply(t, s, cmd)
			}
			if got := s.Assignments["web"].LastLoss("a"); got.Repeated != tt.want {
				t.Errorf("last loss = %+v, want Repeated = %v", got, tt.want)
			}
		})
	}
}
