package health

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
)

func TestSilent(t *testing.T) {
	type who = []string
	promised := state.LAN.Lease + state.LAN.Margin
	extended := func(s *state.State) { s.Nodes["d"].ExtendedLease = time.Minute }
	for _, tt := range []struct {
		name    string
		change  func(*state.State)
		silence time.Duration // of d, for a
		unheard Connectivity
		want    who
	}{
		{"a majority does not hear it", nil, promised, Connectivity{"b": {"d"}}, who{"d"}},
		{"only this voter does not", nil, time.Hour, Connectivity{"b": {"c"}, "c": nil}, nil},
		{"a learner does not count", nil, time.Hour, Connectivity{"d": {"d"}, "e": {"d"}}, nil},
		{"this voter heard it lately", nil, promised - 1, Connectivity{"b": {"d"}, "c": {"d"}}, nil},
		{"it does not run", func(s *state.State) { s.Nodes["d"].Incarnation = "" }, time.Hour, Connectivity{"b": {"d"}}, nil},
		{"it restarts", extended, time.Minute, Connectivity{"b": {"d"}}, nil},
		{"it should be back by now, and others do not say that it is not", extended, time.Minute + state.LAN.Margin, nil, who{"d"}},
		{"it leaves", func(s *state.State) { s.Nodes["d"].Leaving = true }, promised, nil, who{"d"}},
		{"this node does not vote", func(s *state.State) { s.Voters.Names = who{"b", "c"} }, time.Hour, Connectivity{"b": {"d"}, "c": {"d"}}, nil},
	} {
		view := clustertest.ClusterOf(t, "a", "b", "c", "d", "e")
		view.Voters.Names = who{"a", "b", "c"}
		if tt.change != nil {
			tt.change(view)
		}
		var want []state.Process
		for _, name := range tt.want {
			want = append(want, clustertest.RunOf(name))
		}
		clustertest.Diff(t, tt.name, want, Silent(view, clustertest.RunOf("a"), func(node string) time.Duration {
			if node == "d" {
				return tt.silence
			}
			return 0
		}, tt.unheard))
	}
}
