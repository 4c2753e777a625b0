package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/overview"
	"vipd/cluster/state"
)

// history returns what a host tells of a group since a time, and the newest reason that it has for that.
func (h *Host) history(group string, since time.Time) (told overview.GroupHistory, why state.Reason) {
	ctx := context.Background()
	s, err := api.Call(ctx, h.Node(), api.StatusRequest{})
	if err != nil {
		h.world.Fail("status: %v", err)
	}
	var events []*state.Event
	_, err = api.Call(ctx, h.Node(), api.EventsRequest{Group: group, Each: func(e *state.Event, _ bool) error {
		h.world.note("%s tells: %s", h.Name, overview.EventText(e))
		events = append(events, e)
		if e.Why.Cause != "" {
			why = e.Why
		}
		return nil
	}})
	if err != nil {
		h.world.Fail("events: %v", err)
	}
	return overview.GroupHistories(s.Groups, events, since, time.Now())[0], why
}

// At 3 a.m. a group moved, or nobody answered for it. Afterwards the history says why, and has each interruption as long as a client
// saw it: never shorter, and not much longer.
func TestHistoryIsTrue(t *testing.T) {
	const (
		lease = failover               // for so long the voters wait for a holder that may be silent already
		disk  = 4 * time.Second        // the disk says when a host lost its power
		asked = 200 * time.Millisecond // a successor knows when the holder last asked it for a promise
	)
	down := func(w *World, hosts []*Host, fail func(h *Host) (mend func())) {
		var ends []func()
		for _, h := range hosts {
			ends = append(ends, fail(h))
		}
		w.Sleep(10 * time.Second)
		for _, end := range ends {
			end()
		}
	}
	off := func(h *Host) func() { h.PowerOff(); return h.Start }
	for name, c := range map[string]struct {
		why     state.Cause
		atMost  time.Duration // longer than the client saw
		happens func(w *World, holder *Host, others []*Host)
	}{
		"its daemon was killed": {state.DaemonKilled, lease, func(w *World, h *Host, _ []*Host) { h.Kill(); w.Sleep(2 * time.Second); h.Start() }},
		"and restarted at once": {state.DaemonKilled, lease, func(w *World, h *Host, _ []*Host) { h.Kill(); w.Sleep(100 * time.Millisecond); h.Start() }},
		"the others were away before": {state.DaemonKilled, lease, func(w *World, h *Host, others []*Host) {
			for _, other := range others {
				down(w, []*Host{other}, w.Isolate)
			}
			w.Sleep(1500 * time.Millisecond) // members say what they hold once a second
			h.Kill()
			w.Sleep(time.Second)
			h.Start()
		}},
		"it lost its power":           {state.HostRebooted, lease, func(w *World, h *Host, _ []*Host) { h.PowerOff(); w.Sleep(5 * time.Second); h.Start() }},
		"its daemon was late":         {state.DaemonStalled, lease, func(w *World, h *Host, _ []*Host) { h.Halt(); w.Sleep(1500 * time.Millisecond); h.Continue() }},
		"its machine was paused":      {state.VMPaused, lease, func(w *World, h *Host, _ []*Host) { h.Pause(); w.Sleep(5 * time.Second); h.Resume() }},
		"its cable was pulled":        {state.NodePartitioned, lease, func(w *World, h *Host, _ []*Host) { down(w, []*Host{h}, w.Isolate) }},
		"it was stopped":              {state.NodeStopped, asked, func(w *World, h *Host, _ []*Host) { h.Stop(); w.Sleep(time.Second); h.Start() }},
		"an operator moved it":        {state.ByOperator, time.Millisecond, func(w *World, _ *Host, others []*Host) { w.Move("g1", others[1]) }},
		"the others were cut off":     {state.QuorumLost, lease, func(w *World, _ *Host, others []*Host) { down(w, others, w.Isolate) }},
		"the others lost their power": {state.QuorumLost, lease, func(w *World, _ *Host, others []*Host) { down(w, others, off) }},
		"the switch was off":          {state.QuorumLost, lease, func(w *World, _ *Host, _ []*Host) { down(w, w.Hosts(), w.Isolate) }},
		"all lost their power":        {state.QuorumLost, disk, func(w *World, _ *Host, _ []*Host) { down(w, w.Hosts(), off) }},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, holder, third := roles(w)
				w.Sleep(5 * time.Second)
				began, end := time.Now(), w.recordOutages("g1")
				c.happens(w, holder, []*Host{leader, third})
				w.Rejoined()
				w.Sleep(3 * time.Second)
				heard := end()
				told, why := leader.history("g1", began.Add(-disk))
				if why.Cause != c.why {
					w.Fail("the history says %q, which is %s; want %s", why, why.Cause, c.why)
				}
				silent := func(from, to time.Time) (d time.Duration) {
					for _, s := range heard {
						if s.from.Before(to) && s.to.After(from) {
							d += s.to.Sub(s.from)
						}
					}
					return d
				}
				for _, i := range told.Outages {
					if saw := silent(i.From, i.To); i.Duration() > saw+c.atMost {
						w.Fail("the history says that nobody answered for %v, and a client saw that for %v", i.Duration(), saw)
					}
				}
				for _, s := range heard {
					longest := time.Duration(0)
					for _, i := range told.Outages {
						if s.from.Before(i.To) && s.to.After(i.From) {
							longest = max(longest, i.Duration())
						}
					}
					if saw := s.to.Sub(s.from); longest < saw-2*time.Millisecond {
						w.Fail("a client got no answer for %v, and the history says %v", saw, longest)
					}
				}
			})
		})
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
				enableProbes(w)
				holder := w.Holder("g1")
				began := time.Now()
				repair := fail(w, holder)
				w.Within(10*time.Second, "the standby takes over", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
				actual := time.Since(began)
				w.Sleep(3 * time.Second)
				told, _ := w.Holder("g1").history("g1", began)
				if len(told.Outages) != 1 {
					w.Fail("the history has %d outages", len(told.Outages))
				}
				event := told.Outages[0].Event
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
