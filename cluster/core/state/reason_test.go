package state

import "testing"

func TestReasonString(t *testing.T) {
	for _, tt := range []struct {
		reason Reason
		want   string
	}{
		{Reason{}, ""},
		{Reason{Cause: NewGroup, Priority: 100}, "the group is new"},
		{Reason{Cause: NodeFailed, Node: "a", NoCandidate: true}, "a stopped responding, and no other node is eligible"},
		{
			Reason{Cause: NodeUnhealthy, Node: "a", Detail: "check x fails", Paused: true},
			"check x fails on a, while moves are paused",
		},
		{
			Reason{Cause: ForPriority, Node: "a", Priority: 100, OldPriority: 80, Detail: "nginx: -20"},
			"priority 100 preempts priority 80 on a (nginx: -20)",
		},
		{Reason{Cause: NodeStopped, Node: "a", Priority: 90}, "vipd on a was stopped"},
		{Reason{Cause: ByOperator}, "an operator moved it"},
		{
			Reason{Cause: SetSplit, Detail: "lan", Priority: 100},
			"set lan was split across several nodes",
		},
		{Reason{Cause: ForBalance, Node: "a", OldPriority: 5}, "the balance was uneven, with 5 groups on a and 0 on the new holder"},
		{Reason{Cause: ForApart, Node: "a"}, "a held other groups of the same `apart` set"},
		{Reason{Cause: ForTogether, Node: "a"}, "a holds the rest of the `together` set"},
		{Reason{Cause: NodeReturned, Node: "a", Paused: true}, "a is back, while moves are paused"},
	} {
		if got := tt.reason.String(); got != tt.want {
			t.Errorf("%#v.String() = %q, want %q", tt.reason, got, tt.want)
		}
	}
}
