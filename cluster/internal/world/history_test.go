package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status/overview"
	"vipd/e2e/need"
)

// history returns a group's history since a time according to a host, and the latest reason that it records.
func (h *Host) history(group string, since time.Time) (overview.GroupHistory, state.Reason) {
	var events []*state.Event
	var reason state.Reason
	mustCall(h, api.EventsRequest{Group: group, Each: func(e *state.Event, _ bool) error {
		h.world.note("event on %s: %s", h.Name, overview.EventText(e))
		events = append(events, e)
		if e.Why.Cause != "" {
			reason = e.Why
		}
		return nil
	}})
	return overview.GroupHistories(h.world.statusAt(h).Groups, events, since, time.Now())[0], reason
}

// The history records the right cause for each kind of outage. Its downtime is never shorter than what a client
// observed, and not much longer.
func TestHistoryMatchesReality(t *testing.T) {
	need.Time(t)
	// These are the resolutions of the history's sources, and so how much it may overstate the downtime.
	var (
		lease   = failoverTime           // the holder may have failed at any time since its last renewal
		unknown = time.Duration(-1)      // no process has seen the outage begin
		renewal = 200 * time.Millisecond // a successor knows when the holder last renewed
	)
	type event func(w *World, holder *Host, others []*Host)
	type fault func(*World, *Host) (repair func())
	onHolder := func(d time.Duration, f fault) event {
		return func(w *World, holder *Host, _ []*Host) { w.failFor(d, f, holder) }
	}
	onOthers := func(f fault) event {
		return func(w *World, _ *Host, others []*Host) { w.failFor(10*time.Second, f, others...) }
	}
	onAll := func(f fault) event {
		return func(w *World, _ *Host, _ []*Host) { w.failFor(10*time.Second, f, w.hosts...) }
	}
	killAfterPartitions := func(w *World, holder *Host, others []*Host) {
		for _, other := range others {
			w.failFor(10*time.Second, (*World).Isolate, other)
		}
		w.Sleep(1500 * time.Millisecond) // members report what they hold once a second
		w.failFor(time.Second, kill, holder)
	}
	move := func(w *World, _ *Host, others []*Host) { w.Move("g1", others[1]) }

	for name, tt := range map[string]struct {
		cause     state.Cause
		tolerance time.Duration
		event     event
	}{
		"kill -9":                    {state.DaemonKilled, lease, onHolder(2*time.Second, kill)},
		"kill -9 and quick restart":  {state.DaemonKilled, lease, onHolder(100*time.Millisecond, kill)},
		"kill -9 after partitions":   {state.DaemonKilled, lease, killAfterPartitions},
		"power loss":                 {state.HostRebooted, lease, onHolder(5*time.Second, powerOff)},
		"SIGSTOP":                    {state.DaemonStalled, lease, onHolder(1500*time.Millisecond, halt)},
		"paused machine":             {state.VMPaused, lease, onHolder(5*time.Second, pauseMachine)},
		"partition":                  {state.NodePartitioned, lease, onHolder(10*time.Second, (*World).Isolate)},
		"clean stop":                 {state.NodeStopped, renewal, onHolder(time.Second, stop)},
		"move":                       {state.ByOperator, 0, move},
		"the others are partitioned": {state.QuorumLost, lease, onOthers((*World).Isolate)},
		"the others lose power":      {state.QuorumLost, lease, onOthers(powerOff)},
		"the switch fails":           {state.QuorumLost, lease, onAll((*World).Isolate)},
		"all hosts lose power":       {state.QuorumLost, unknown, onAll(powerOff)},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, holder, third := roles(w)
				w.Sleep(5 * time.Second)
				began := time.Now()
				tt.event(w, holder, []*Host{leader, third})
				w.Rejoined()
				w.Sleep(3 * time.Second)
				observed := w.outages("g1", began)
				history, reason := leader.history("g1", began.Add(-time.Second))
				if reason.Cause != tt.cause {
					w.Fail("the history says %q, which is %s; want %s", reason, reason.Cause, tt.cause)
				}
				if tt.tolerance != unknown {
					w.compareOutages(history.Outages, observed, tt.tolerance)
				} else if len(history.Outages) != 1 || !history.Outages[0].StartUnknown {
					w.Fail("the history has the outages %+v, want one of unknown length", history.Outages)
				}
			})
		})
	}
}

// compareOutages fails the scenario if the recorded outages are shorter than the observed ones, or longer by more than
// tolerance.
func (w *World) compareOutages(recorded []overview.Outage, observed []outage, tolerance time.Duration) {
	overlap := func(r overview.Outage, o outage) bool { return o.from.Before(r.To) && o.to.After(r.From) }
	for _, r := range recorded {
		var actual time.Duration
		for _, o := range observed {
			if overlap(r, o) {
				actual += o.to.Sub(o.from)
			}
		}
		if r.Duration() > actual+observeInterval+tolerance {
			w.Fail("the history records a downtime of %v, but a client observed only %v", r.Duration(), actual)
		}
	}
	for _, o := range observed {
		var longest time.Duration
		for _, r := range recorded {
			if overlap(r, o) {
				longest = max(longest, r.Duration())
			}
		}
		if actual := o.to.Sub(o.from); longest < actual-observeInterval {
			w.Fail("a client observed a downtime of %v, but the history records only %v", actual, longest)
		}
	}
}

// An address that is held but unreachable is down. The failover that ends such an outage is one event, and its downtime
// includes the time it took to detect the fault.
func TestHistoryIncludesUnreachableTime(t *testing.T) {
	for name, fail := range map[string]func(*World, *Host) func(){
		"the port stops forwarding":    (*World).Unplug,
		"the switch drops the address": (*World).FilterVIPs,
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				w.expect(filteredPort)
				enableProbes(w)
				holder := w.Holder("g1")
				began := time.Now()
				repair := fail(w, holder)
				w.awaitTakeover("g1", holder, 10*time.Second)
				actual := time.Since(began)
				w.Sleep(3 * time.Second)
				history, _ := w.Holder("g1").history("g1", began)
				if len(history.Outages) != 1 {
					w.Fail("the history has %d outages, want 1", len(history.Outages))
				}
				event := history.Outages[0].Event
				w.note("downtime %v, recorded as %v", actual, event.Duration)
				if event.Kind != state.EventHolder || event.From != holder.Name {
					w.Fail("the outage is not part of the move: %+v", event)
				}
				if event.Duration < actual-2*time.Millisecond || event.Duration > actual+2*time.Second {
					w.Fail("clients were cut off for %v, and the history says %v", actual, event.Duration)
				}
				repair()
			})
		})
	}
}
