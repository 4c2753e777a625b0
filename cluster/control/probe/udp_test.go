package probe

import (
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

// listener drives a UDP probe with a manual clock.
type listener struct {
	*UDP
	t    *testing.T
	view *state.State
	now  uptime.Instant
}

// receives advances the clock by one renewal interval, and delivers a renewal or a report from each named node.
func (l *listener) receives(names ...string) (changed bool) {
	l.now = l.now.Add(l.view.Profile.Renew)
	messages := []wire.Message{wire.Voters{}}
	for i, name := range names {
		var message wire.Message = wire.Renewal{Node: name}
		if i%2 == 1 {
			message = wire.Report{Node: name, Incarnation: "r-" + name}
		}
		messages = append(messages, message)
	}
	return l.update(l.view, l.now, messages)
}

func TestUDP(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	l := &listener{NewUDP(UDPOptions{Node: "a"}), t, view, 1 << 40}
	for range 6 {
		if l.receives("b") {
			break
		}
	}
	clustertest.Diff(t, "unreachable", []string{"c"}, l.Unreachable())
	if l.receives("b") {
		t.Error("update reported a change although there was none")
	}
	elsewhere := []wire.Message{
		wire.Response{Voter: "c"}, wire.Report{Node: "c", Incarnation: "next"},
	}
	l.now = l.now.Add(view.Profile.Renew)
	if l.update(view, l.now, elsewhere) {
		t.Error("messages of another process counted as c's")
	}
	if !l.receives("b", "c") {
		t.Error("update reported no change when c became reachable")
	}
	clustertest.Diff(t, "unreachable after c recovered", nil, l.Unreachable())

	// A process that was stalled does not blame its peers.
	l.now = l.now.Add(time.Minute)
	l.receives("b")
	clustertest.Diff(t, "unreachable after a stall", nil, l.Unreachable())

	// Dead peers are not reported, and neither are those with a restart-hold.
	l.view = clustertest.Grow(t, view, state.Command{
		Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("c")}},
	})
	for range 6 {
		l.receives("b")
	}
	clustertest.Diff(t, "unreachable after c stopped", nil, l.Unreachable())

	// A peer that returns is not blamed for the time in which it was dead.
	l.view = view
	l.receives("b")
	clustertest.Diff(t, "unreachable after c returned", nil, l.Unreachable())

	view.Nodes["c"].ExtendedLease = time.Minute
	for range 6 {
		l.receives("b")
	}
	clustertest.Diff(t, "unreachable during c's restart-hold", nil, l.Unreachable())
}

// A learner receives nothing from other learners.
func TestUDPOfALearner(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	view.Voters.Names = []string{"a"}
	l := &listener{NewUDP(UDPOptions{Node: "b"}), t, view, 1 << 40}
	for range 6 {
		l.receives("b")
	}
	clustertest.Diff(t, "unreachable", []string{"a"}, l.Unreachable())
}
