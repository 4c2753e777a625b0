package probe

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// listener is a node's UDP probe and the time, which advances by the interval of renewals.
type listener struct {
	*UDP
	t    *testing.T
	view *state.State
	now  promise.Instant
}

// receives advances the time by an interval of renewals, in which these nodes send something.
func (l *listener) receives(names ...string) (changed bool) {
	l.now = l.now.Add(l.view.Profile.Renew)
	messages := []promise.Message{promise.SendVoters{}}
	for i, name := range names {
		messages = append(messages, []promise.Message{promise.RenewMessage{Node: name}, promise.ReportMessage{Node: name, Incarnation: "r-" + name}}[i%2])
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
		t.Error("it says again what is known")
	}
	elsewhere := []promise.Message{promise.RenewResponse{Voter: "c"}, promise.ReportMessage{Node: "c", Incarnation: "next"}}
	l.now = l.now.Add(view.Profile.Renew)
	if l.update(view, l.now, elsewhere) {
		t.Error("it takes another process for c")
	}
	if !l.receives("b", "c") {
		t.Error("c is heard again, and nobody is told")
	}
	clustertest.Diff(t, "unreachable, when all are heard again", nil, l.Unreachable())

	// A process that was stalled does not blame its peers.
	l.now = l.now.Add(time.Minute)
	l.receives("b")
	clustertest.Diff(t, "unreachable after a minute without a processor", nil, l.Unreachable())

	// Dead peers are not reported, and neither are those with a restart-hold.
	l.view = clustertest.Grow(t, view, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("c")}}})
	for range 6 {
		l.receives("b")
	}
	clustertest.Diff(t, "unreachable of the dead", nil, l.Unreachable())

	// A peer that returns is not blamed for the time in which it was dead.
	l.view = view
	l.receives("b")
	clustertest.Diff(t, "unreachable of who was dead", nil, l.Unreachable())

	view.Nodes["c"].ExtendedLease = time.Minute
	for range 6 {
		l.receives("b")
	}
	clustertest.Diff(t, "unreachable of who restarts", nil, l.Unreachable())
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
