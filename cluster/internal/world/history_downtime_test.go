package world

import (
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status/overview"
)

// The old holder's port drops the address, and the only host that could probe it is down. The outage lasts until that
// host is back, and nobody could see it before.
func TestHistoryIncludesTimeWithoutProber(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.judgeOnlySafety()
		enableProbes(w)
		holder := w.Holder("g1")
		standby := w.Hosts(holder, w.Host("c"))[0]
		standby.PowerOff()
		w.Sleep(5 * time.Second)
		began := time.Now()
		w.FilterVIPs(holder)
		w.Sleep(20 * time.Second)
		standby.Start()
		w.Within(settleTimeout, "the standby takes over", func() bool { return standby.Holds("g1") })
		w.expectDowntime(standby, time.Since(began))
	})
}

// The holder keeps serving while its path to the standby is cut, so the next move must not count that minute as downtime.
func TestHistoryExcludesTimeBehindCutPath(t *testing.T) {
	for name, leave := range map[string]func(w *World, holder, standby *Host){
		"move":       func(w *World, _, standby *Host) { w.Move("g1", standby) },
		"power loss": func(_ *World, holder, _ *Host) { holder.PowerOff() },
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				holder := w.Holder("g1")
				standby := w.Hosts(holder, w.Host("c"))[0]
				w.CutPath(holder, standby)
				w.Sleep(time.Minute)
				began := time.Now()
				leave(w, holder, standby)
				w.Sleep(statusDelay)
				moves := slices.DeleteFunc(eventsAt(standby, began), func(e *state.Event) bool { return e.Kind != state.EventHolder })
				if len(moves) != 1 || moves[0].Duration > 2*failoverTime {
					w.Fail("the history has %d moves, and the first is %q", len(moves), overview.EventText(moves[0]))
				}
			})
		})
	}
}

func TestNewGroupHasNoOutageOfItsNamesake(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		w.Move("g1", a)
		a.PowerOff()
		w.Within(settleTimeout, "the outage is recorded", func() bool { return w.why(b, "g1").LastOutage != nil })
		mustCall(b, api.ApplyRequest{Prune: true})
		mustCall(b, api.ApplyRequest{Groups: groupsOf(w.setup)})
		w.Sleep(2 * time.Second)
		if last := w.why(b, "g1").LastOutage; last != nil {
			w.Fail("the last outage of the new group is %q", overview.EventText(last))
		}
	})
}

// A group fails over to a host on which it was unreachable, and stays there until the other host is back to probe it.
func TestHistoryIncludesFailoverIntoBlackhole(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.expect(failover, filteredPort, plannedMove)
		filtered, other := w.Host("a"), w.Host("b")
		enableProbes(w)
		w.Move("g1", filtered)
		w.FilterVIPs(filtered)
		w.awaitTakeover("g1", filtered, 10*time.Second)
		w.Sleep(5 * time.Second)
		other.PowerOff()
		w.awaitTakeover("g1", other, failoverTime)
		began := time.Now()
		w.Sleep(12 * time.Second)
		other.Start()
		w.awaitHolder("g1", other, settleTimeout)
		w.expectDowntime(other, time.Since(began))
	})
}

// A new holder waits for more probes before it believes that its group is unreachable. That wait counts as downtime.
func TestHistoryIncludesMoveIntoBlackhole(t *testing.T) {
	for _, setup := range []Setup{pairWithWitness, {Hosts: 3, Groups: 1}} {
		Play(t, setup, func(w *World) {
			w.expect(filteredPort)
			filtered, other := w.Host("a"), w.Host("b")
			enableProbes(w)
			w.Move("g1", other)
			w.FilterVIPs(filtered)
			w.Move("g1", filtered)
			began := time.Now()
			next := w.awaitTakeover("g1", filtered, 10*time.Second)
			w.expectDowntime(next, time.Since(began))
		})
	}
}

// A firewall that drops all input of the preferred host lets its renewals and reports out, so the leader does not
// declare it failed. It has no lease, though, and must not be given the group again and again.
func TestHolderThatReceivesNothingFailsOverOnce(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby := w.Host("a"), w.Host("b")
		preferHost(w, holder)
		w.Sleep(5 * time.Second)
		began := time.Now()
		repair := w.CutDirection(w.Hosts(holder), []*Host{holder})
		w.awaitTakeover("g1", holder, 2*failoverTime)
		w.expectDowntime(standby, time.Since(began)-state.LAN.Renew)
		w.Sleep(15 * time.Second)
		repair()
		w.awaitHolder("g1", holder, settleTimeout)
		w.Sleep(3 * time.Second)
		var moves []string
		for _, e := range eventsAt(standby, began) {
			if e.Kind == state.EventHolder {
				moves = append(moves, overview.EventText(e))
			}
		}
		if len(moves) != 2 {
			w.Fail("the history has the moves %q, want a failover and a move back", moves)
		}
	})
}

// expectDowntime waits until the outage of g1 that has just ended is recorded, and fails if the history understates it.
func (w *World) expectDowntime(at *Host, actual time.Duration) {
	const pollError = 20 * time.Millisecond // the scenario notices a takeover that much later
	endedAt := time.Now()
	var last *state.Event
	w.Within(settleTimeout, "the outage is recorded", func() bool {
		last = w.why(at, "g1").LastOutage
		return last != nil && endedAt.Sub(last.ServedSince()) < time.Second
	})
	if last.Duration < actual-pollError {
		w.Fail("clients were cut off for %v, but the history says %q", actual, overview.EventText(last))
	}
}

func (w *World) why(at *Host, group string) api.GroupStatus {
	status, err := call(at, api.WhyRequest{Group: group})
	if err != nil {
		w.Fail("why: %v", err)
	}
	return status
}
