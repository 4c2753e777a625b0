package hold

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
)

// A node that is back knows what had kept it away, and for how long.
func TestWhyANodeWasAway(t *testing.T) {
	for cause, away := range map[state.Cause]func(s *hosts, a *memberHost){
		state.DaemonKilled: func(s *hosts, a *memberHost) {
			a.dead = true
			s.run(time.Second)
			s.start("a", nil)
		},
		state.HostRebooted: func(s *hosts, a *memberHost) {
			a.dead, a.disk.Last.Boot = true, "earlier"
			s.run(time.Second)
			s.start("a", nil)
		},
		state.DaemonStalled: func(s *hosts, a *memberHost) {
			a.dead = true
			s.run(time.Second)
			a.dead = false
		},
		state.NodePartitioned: func(s *hosts, a *memberHost) {
			a.down = true
			s.run(time.Second)
			a.down = false
		},
		state.HostSuspended: func(s *hosts, a *memberHost) {
			a.clock.slept += time.Second
			a.clock.now = a.clock.in(time.Second)
		},
	} {
		s := hostsHolding(t, "a", "b", "c")
		a := s.members["a"]
		clustertest.Diff(t, "before", 0, a.Absence().Lasted())
		away(s, a)
		s.run(time.Second)
		back := a.Absence()
		clustertest.Diff(t, "why", state.Reason{Cause: cause, Node: "a"}, state.Reason{Cause: back.Why.Cause, Node: back.Why.Node})
		if took := back.Lasted(); cause != state.DaemonKilled && cause != state.HostRebooted && (took < time.Second || took > 2*time.Second) { // those go by the wall clock
			t.Errorf("%s: away for %v", cause, took)
		}
	}
}
