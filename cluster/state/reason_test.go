package state

import "testing"

func TestReasonInWords(t *testing.T) {
	for want, r := range map[string]Reason{
		"":                                {},
		"new group; best priority is 100": {Cause: NewGroup, Priority: 100},
		"a: it fell silent; no other node is eligible":                     {Cause: NodeFailed, Node: "a", NoCandidate: true},
		"a: check nginx fails; moves are paused":                           {Cause: NodeUnhealthy, Node: "a", Detail: "check nginx fails", Paused: true},
		"preempt: priority 100 is better than 80 of a (nginx: -20)":        {Cause: ForPriority, Node: "a", Priority: 100, OldPriority: 80, Detail: "nginx: -20"},
		"a: it stopped; best priority is 90":                               {Cause: NodeStopped, Node: "a", Priority: 90},
		"moved by an operator":                                             {Cause: ByOperator},
		"set lan is on several nodes; best priority is 100":                {Cause: SetSplit, Detail: "lan", Priority: 100},
		"balance: a holds 5 groups, and this node 0":                       {Cause: ForBalance, Node: "a", OldPriority: 5},
		"apart: a has more of the groups that this one is kept apart from": {Cause: ForApart, Node: "a"},
		"goes together with what a holds":                                  {Cause: ForTogether, Node: "a"},
		"a is back; moves are paused":                                      {Cause: NodeReturned, Node: "a", Paused: true},
	} {
		if got := r.String(); got != want {
			t.Errorf("%+v: %q; want %q", r, got, want)
		}
	}
}
