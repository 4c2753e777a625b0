package world

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// withService returns a pair with a witness, whose group g1 begins on a. The cluster uses the given network.
func withService(network string, keys ...string) Setup {
	return withWitness(network, web(append(keys, "service: web", "preempt: false")...))
}

// startOnA waits until a has run g1 for long enough to be trusted.
func startOnA(w *World) (a, b *Host) {
	w.judgeOnlySafety()
	a, b = w.Host("a"), w.Host("b")
	w.Move("g1", a)
	mustCall(a, api.MoveRequest{Group: "g1", Auto: true})
	w.awaitUnitOn(a, settleTimeout)
	w.Sleep(5 * time.Second)
	w.fault(func() { a.service.starts, b.service.starts = 1, 0 }, "the scenario begins")
	return a, b
}

func (w *World) awaitUnitOn(h *Host, limit time.Duration) {
	w.Within(limit, "the unit is active on "+h.Name, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return h.service.isActive
	})
}

func (w *World) expectStarts(want map[string]int) {
	if got := w.unitStarts(); !maps.Equal(got, want) {
		w.Fail("the unit has started %v, want %v", got, want)
	}
}

// The world fails any scenario in which the unit runs on two hosts.
func TestUnitFollowsEachFailure(t *testing.T) {
	need.Time(t)
	eachFailure(t, func(w *World, holder *Host, fail func() func()) {
		w.judgeOnlySafety()
		w.Move("g1", holder)
		g := groupsOf(w.setup)[0]
		g.Service = serviceUnit
		w.apply(w.Leader(), g)
		w.awaitUnitOn(holder, time.Second)
		w.Sleep(2 * time.Second)
		repair := fail()
		w.awaitUnitOn(w.awaitTakeover("g1", holder, failoverTime), prepareTime+time.Millisecond)
		repair()
		w.Sleep(5 * time.Second)
	})
}

// The move is neither undone nor hidden while the unit takes its time.
func TestMoveWaitsForASlowUnit(t *testing.T) {
	Play(t, withService(serviceNetwork), func(w *World) {
		a, b := startOnA(w)
		const slowness = 10 * time.Second
		w.fault(func() { a.service.slowness = slowness }, "the unit on a stops slowly")
		began := time.Now()
		w.inBackground(func() { callWithin(2*slowness, b, api.MoveRequest{Group: "g1", Node: "b"}) })
		if w.Sleep(slowness / 2); !warns(b, condition.GroupDown, "waiting for its service to stop on a") {
			w.Fail("the status is %v", w.statusAt(b).Conditions)
		}
		w.awaitUnitOn(b, slowness)
		w.Sleep(5 * time.Second)
		w.expectStarts(map[string]int{"a": 1, "b": 1})
		moves := slices.DeleteFunc(eventsAt(b, began), func(e *state.Event) bool { return e.Kind != state.EventHolder })
		if len(moves) != 1 || moves[0].Duration < slowness {
			w.Fail("the history has %d moves, the first with a downtime of %v", len(moves), moves[0].Duration)
		}
	})
}

func TestUnitRunsThroughARestartHold(t *testing.T) {
	Play(t, withService(serviceNetwork), func(w *World) {
		a, b := startOnA(w)
		began := time.Now()
		mustCall(a, api.RestartHoldRequest{Duration: 20 * time.Second})
		a.Stop()
		w.Sleep(5 * time.Second)
		a.Start()
		w.Sleep(30 * time.Second)
		w.expectStarts(map[string]int{"a": 1})
		if slices.ContainsFunc(eventsAt(b, began), (*state.Event).EndsOutage) {
			w.Fail("the history has an outage")
		}

		mustCall(a, api.RestartHoldRequest{Duration: 20 * time.Second})
		a.Stop()
		w.awaitUnitOn(b, 25*time.Second)
	})
}

// A new process that does not adopt the lease tells the voters to end it, so it has to kill the unit first.
func TestQuickRestartKillsTheUnit(t *testing.T) {
	Play(t, withService(serviceNetwork), func(w *World) {
		a, _ := startOnA(w)
		a.Kill()
		a.Start()
		w.Sleep(10 * time.Second)
		w.awaitUnitOn(w.Holder("g1"), time.Millisecond)
	})
}

// The unit's check notices at once that the unit has been killed, while the fence is still open. The host is not to blame for that.
func TestKilledUnitHasNotFailed(t *testing.T) {
	Play(t, withService(serviceNetwork), func(w *World) {
		a, b := startOnA(w)
		result, err := drillAt(b)
		if err != nil || !result.Passed {
			w.Fail("the drill ends with %+v and the error %v", result, err)
		}
		w.Sleep(time.Second)
		if status := w.statusAt(a); status.Health != api.OK {
			w.Fail("the status is %v", status.Conditions)
		}
	})
}

func TestDrillPassesWithManualFailback(t *testing.T) {
	Play(t, withService(serviceNetwork, "failback: manual"), func(w *World) {
		w.judgeOnlySafety()
		w.Sleep(10 * time.Second)
		if result, err := drillAt(w.Host("b")); err != nil || !result.Passed {
			w.Fail("the drill ends with %+v and the error %v", result, err)
		}
	})
}

func TestUnitOutlastsAChangeOfItsAddresses(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		w.judgeOnlySafety()
		a, groups := w.Host("a"), groupsOf(w.setup)
		w.Move("g1", a)
		g := groups[0]
		g.Service = serviceUnit
		for _, addresses := range [][]state.Address{g.Addresses, {g.Addresses[0], groups[1].Addresses[0]}, groups[1].Addresses} {
			g.Addresses = addresses
			mustCall(a, api.ApplyRequest{Groups: []state.Group{g}, Prune: true})
			w.Sleep(5 * time.Second)
		}
		w.expectStarts(map[string]int{"a": 1})
		g.Addresses = groups[0].Addresses
		if try(a, api.ApplyRequest{Groups: []state.Group{g}, Prune: true}) {
			w.Fail("the unit could lose all its addresses at once")
		}

		mustCall(a, api.ApplyRequest{Groups: []state.Group{}, Prune: true})
		w.Within(time.Second, "the unit is stopped and freed", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return !a.service.isRunning && !a.service.isReserved
		})
	})
}

// The only host that can hold a group starts its unit again, except during a pause.
func TestFailedUnitIsRestarted(t *testing.T) {
	Play(t, withService(serviceNetwork, "nodes: [a]"), func(w *World) {
		a, _ := startOnA(w)
		crash := func() { w.fault(a.killUnit, "the unit on a crashes") }
		crash()
		w.awaitUnitOn(a, 4*time.Second)
		w.Sleep(3 * time.Second)
		mustCall(a, api.PauseRequest{On: true})
		crash()
		w.Sleep(time.Minute)
		w.expectStarts(map[string]int{"a": 2})
	})
}

// The holder's port fails first and returns last, which is the worst order.
func TestServiceStaysThroughASwitchReboot(t *testing.T) {
	need.Time(t)
	faults := map[string]func(*World, *Host, string) func(){"carrier": (*World).PullCable, "silent": (*World).CutCable}
	for name, fault := range faults {
		for _, network := range []string{serviceNetwork, managementNetwork} {
			for _, lag := range []time.Duration{0, 3 * time.Second, time.Hour} {
				t.Run(fmt.Sprint(name, " ", network, " ", lag), func(t *testing.T) {
					Play(t, withService(network), func(w *World) {
						a, b := startOnA(w)
						repairHolder := fault(w, a, serviceNetwork)
						w.Sleep(200 * time.Millisecond)
						repairs := []func(){fault(w, b, serviceNetwork), fault(w, w.Host("c"), serviceNetwork)}
						w.Sleep(15 * time.Second)
						for _, repair := range repairs {
							repair()
						}
						if lag == time.Hour {
							w.awaitUnitOn(b, 9*time.Second)
							return
						}
						w.Sleep(lag)
						repairHolder()
						w.awaitUnitOn(a, 5*time.Second)
						w.Sleep(20 * time.Second)
						if network == managementNetwork { // The lease has lasted, so the unit has not even stopped.
							w.expectStarts(map[string]int{"a": 1})
						} else {
							w.expectStarts(map[string]int{"a": 2})
						}
					})
				})
			}
		}
	}
}

func TestAdversaryCannotRunAUnitTwice(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Witness: true, Groups: 1, WithAdversary: true}, func(w *World) {
		w.installRandomHooks()
		g := groupsOf(w.setup)[0]
		g.Service = serviceUnit
		w.apply(w.Leader(), g)
		a, _ := startOnA(w)
		w.Hijack()
		for range 10 {
			w.Sleep(15 * time.Second)
			w.failFor(2*time.Second, (*World).Isolate, a)
		}
		if starts := w.unitStarts(); starts["a"] < 2 || starts["b"] == 0 {
			w.Fail("the adversaries have hardly tried: %v", starts)
		}
	})
}
