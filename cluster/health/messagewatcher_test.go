package health

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// listener is a node's MessageWatcher and the time, which advances by the interval of renewals.
type listener struct {
	*MessageWatcher
	t    *testing.T
	view *state.State
	now  promise.Instant
	idle map[string]bool // members that need not ask
}

func (l *listener) silentFor(member string) time.Duration {
	if l.idle[member] {
		return 0
	}
	return time.Hour
}

// hears advances the time by an interval of renewals, in which these nodes send something.
func (l *listener) hears(names ...string) (changed bool) {
	l.now = l.now.Add(l.view.Profile.Renew)
	messages := []promise.Message{promise.SendVoters{}}
	for i, name := range names {
		messages = append(messages, []promise.Message{promise.RenewMessage{Node: name}, promise.ReportMessage{Node: name, Incarnation: "r-" + name}}[i%2])
	}
	return l.note(l.view, l.now, messages, l.silentFor)
}

func TestMessageWatcher(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	b, _ := baseOf("a", view)
	l := &listener{NewMessageWatcher(b), t, view, 1 << 40, nil}
	for range 2 * MissedRenewals {
		if l.hears("b") {
			break
		}
	}
	clustertest.Diff(t, "unheard", []string{"c"}, l.Unheard())
	if l.hears("b") {
		t.Error("it says again what is known")
	}
	elsewhere := []promise.Message{promise.RenewResponse{Voter: "c"}, promise.ReportMessage{Node: "c", Incarnation: "next"}}
	l.now = l.now.Add(view.Profile.Renew)
	if l.note(view, l.now, elsewhere, l.silentFor) {
		t.Error("it takes another process for c")
	}
	if !l.hears("b", "c") {
		t.Error("c is heard again, and nobody is told")
	}
	clustertest.Diff(t, "unheard, when all are heard again", nil, l.Unheard())

	l.idle = map[string]bool{"c": true}
	for range 2 * MissedRenewals {
		l.hears("b")
	}
	clustertest.Diff(t, "unheard while c is idle", nil, l.Unheard())
	l.idle = nil

	// A process that did not run heard nobody.
	l.now = l.now.Add(time.Minute)
	l.hears("b")
	clustertest.Diff(t, "unheard after a minute without a processor", nil, l.Unheard())

	// Nor is who is dead missed, or who said that it starts anew.
	l.view = clustertest.Grow(t, view, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.RunOf("c")}}})
	for range 2 * MissedRenewals {
		l.hears("b")
	}
	clustertest.Diff(t, "unheard of the dead", nil, l.Unheard())

	// Who lives again is not missed for the time before.
	l.view = view
	l.hears("b")
	clustertest.Diff(t, "unheard of who was dead", nil, l.Unheard())

	view.Nodes["c"].ExtendedLease = time.Minute
	for range 2 * MissedRenewals {
		l.hears("b")
	}
	clustertest.Diff(t, "unheard of who restarts", nil, l.Unheard())
}

// However short the leases are, a host that has no processor for a moment is not missed.
func TestShortestSilence(t *testing.T) {
	view := clustertest.ClusterOf(t, "a")
	view.Profile.Renew = 5 * time.Millisecond
	clustertest.Diff(t, "limit", minSilence, silenceLimit(view))
}

// A learner receives nothing from other learners.
func TestMessageWatcherOfALearner(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	view.Voters.Names = []string{"a"}
	b, _ := baseOf("b", view)
	l := &listener{NewMessageWatcher(b), t, view, 1 << 40, nil}
	for range 2 * MissedRenewals {
		l.hears("b")
	}
	clustertest.Diff(t, "unheard", []string{"a"}, l.Unheard())
}
