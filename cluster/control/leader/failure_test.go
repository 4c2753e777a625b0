package leader

import (
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestFailedProcesses(t *testing.T) {
	type nodes = []string
	timeout := state.LAN.Lease + state.LAN.Margin
	extended := func(s *state.State) { s.Nodes["d"].ExtendedLease = time.Minute }
	for _, tt := range []struct {
		name         string
		change       func(*state.State)
		sinceRenewal time.Duration // from d, at a
		udp          links
		want         nodes
	}{
		{"d is partitioned from a quorum", nil, timeout, links{"b": {"d"}}, nodes{"d"}},
		{"d is partitioned only from the leader", nil, time.Hour, links{"b": {"c"}, "c": nil}, nil},
		{"a learner does not count", nil, time.Hour, links{"d": {"d"}, "e": {"d"}}, nil},
		{"d renewed recently at the leader", nil, timeout - 1, links{"b": {"d"}, "c": {"d"}}, nil},
		{"d is not running", func(s *state.State) { s.Nodes["d"].Incarnation = "" }, time.Hour, links{"b": {"d"}}, nil},
		{"d is in a restart-hold, and no voter reports it", extended, timeout, nil, nodes{"d"}},
		{"d is leaving", func(s *state.State) { s.Nodes["d"].Leaving = true }, timeout, nil, nodes{"d"}},
		{
			"this node does not vote", func(s *state.State) { s.Voters.Names = nodes{"b", "c"} }, time.Hour,
			links{"b": {"d"}, "c": {"d"}}, nil,
		},
	} {
		view := clustertest.ClusterOf(t, "a", "b", "c", "d", "e")
		view.Voters.Names = nodes{"a", "b", "c"}
		if tt.change != nil {
			tt.change(view)
		}
		var want []state.Process
		for _, name := range tt.want {
			want = append(want, clustertest.ProcessOf(name))
		}
		clustertest.Diff(t, tt.name, want,
			failedProcesses(view, clustertest.ProcessOf("a"), func(node string) time.Duration {
				if node == "d" {
					return tt.sinceRenewal
				}
				return 0
			}, tt.udp))
	}
}
