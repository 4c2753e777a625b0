package state

import "testing"

func TestReasonString(t *testing.T) {
	for _, tt := range []struct {
		reason Reason
		want   string
	}{
		{Reason{}, ""},
		{Reason{Cause: NewGroup, Priority: 100}, "new group; best priority is 100"},
		{Reason{Cause: NodeFailed, Node: "a", NoCandidate: true}, "a stopped responding; no other node is eligible"},
		{
			Reason{Cause: NodeUnhealthy, Node: "a", Detail: "check x fails", Paused: true},
			"a: check x fails; moves are paused",
		},
		{
			Reason{Cause: ForPriority, Node: "a", Priority: 100, OldPriority: 80, Detail: "nginx: -20"},
			"preempt: priority 100 is higher than 80 on a (nginx: -20)",
		},
		{Reason{Cause: NodeStopped, Node: "a", Priority: 90}, "vipd on a was stopped; best priority is 90"},
		{Reason{Cause: ByOperator}, "moved by an operator"},
		{
			Reason{Cause: SetSplit, Detail: "lan", Priority: 100},
			"set lan was split across several nodes; best priority is 100",
		},
		{Reason{Cause: ForBalance, Node: "a", OldPriority: 5}, "balance: a held 5 groups, the new holder 0"},
		{Reason{Cause: ForApart, Node: "a"}, "apart: a held other groups of the same set"},
		{Reason{Cause: ForTogether, Node: "a"}, "together: a holds the rest of the set"},
		{Reason{Cause: NodeReturned, Node: "a", Paused: true}, "a is back; moves are paused"},
	} {
		if got := tt.reason.String(); got != tt.want {
			t.Errorf("%#v.String() = %q, want %q", tt.reason, got, tt.want)
		}
	}
}
