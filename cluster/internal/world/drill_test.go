package world

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// drillAt runs a drill of g1, requested at a host.
func drillAt(h *Host) (api.DrillResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// The holder stops renewing only once the order has reached it, and then uses its whole lease.
	holder := h.world.Holder("g1")
	h.world.touch(holder)
	defer time.AfterFunc(state.LAN.Renew, func() { h.world.touch(holder) }).Stop()
	return api.Call(ctx, h.Node(), api.DrillRequest{Group: "g1"})
}

// awaitHealthy waits until a host finds nothing wrong with the cluster.
func awaitHealthy(h *Host) {
	h.world.Within(settleTimeout, "the cluster is healthy", func() bool { return h.world.statusAt(h).Health == api.OK })
}

// Each drill goes from the new holder to the next, so that the leader, a follower and the requesting node all get their
// turn. The result must match what a client saw, and the history must show nothing but the drill.
func TestDrillOnHealthyCluster(t *testing.T) {
	need.Time(t)
	for name, setup := range map[string]Setup{
		"two hosts and a witness": {Hosts: 3, Groups: 1, Witness: true},
		"with a learner":          {Hosts: 4, Groups: 1},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, setup, func(w *World) {
				enableProbes(w)
				operator := w.Host("a")
				for range 2 {
					awaitHealthy(operator)
					w.Sleep(2 * time.Second)
					checkDrill(w, operator)
				}
			})
		})
	}
}

func checkDrill(w *World, operator *Host) {
	holder := w.Holder("g1")
	began := time.Now()
	result, err := drillAt(operator)
	outages := w.outages("g1", began)
	if err != nil || !result.Passed || len(outages) != 1 {
		w.Fail("drill: %+v, %v; the client saw the outages %v", result, err, outages)
	}

	failoverTime := result.Groups[0]
	if now := w.Holder("g1"); now == holder || failoverTime.Holder != now.Name || result.Plan.Groups[0].Successor != now.Name {
		w.Fail("g1 went from %s to %s, but the result is %+v", holder.Name, now.Name, result)
	}
	seen := outages[0].to.Sub(outages[0].from)
	resolution := 30 * time.Millisecond
	if role(operator, w.Holder("g1")) == "learner" {
		// A learner receives no renewals, so it counts from one renewal interval before the old holder's last report.
		resolution += loop.Tick + state.LAN.Renew
	}
	if failoverTime.Downtime < seen-2*time.Millisecond || failoverTime.Downtime > seen+resolution {
		w.Fail("the client saw %v of downtime, but the drill reports %v", seen, failoverTime.Downtime)
	}

	events := eventsAt(operator, began)
	isUnlabelled := func(e *state.Event) bool { return e.Why.Cause != state.ByDrill || e.Fault }
	if len(events) < 2 || events[0].Kind != state.EventDrill || slices.ContainsFunc(events[1:], isUnlabelled) {
		for _, e := range events {
			w.note("event: %+v", e)
		}
		w.Fail("the history should attribute everything to the drill")
	}
}

// The other nodes name the drill, and raise no alarm about the failure that it rehearses.
func TestStatusDuringDrill(t *testing.T) {
	need.Time(t)
	Play(t, pairWithWitness, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		witness := w.Host("c")
		standby := w.Hosts(holder, witness)[0]
		awaitHealthy(holder)
		w.background.Go(func() { _, _ = drillAt(holder) }) // TestDrillOnHealthyCluster checks the result.
		w.Within(settleTimeout, "the standby takes over", func() bool { return standby.Holds("g1") })
		w.Sleep(time.Second)
		for _, h := range []*Host{standby, witness} {
			status := w.statusAt(h)
			namesDrill := strings.HasSuffix(status.Summary, "it. A drill is rehearsing the failure of "+holder.Name+".")
			if status.Health != api.OK || status.Groups[0].Holder != standby.Name || !namesDrill {
				w.Fail("%s says: %s %v", h.Name, status.Summary, status.Conditions)
			}
		}
		awaitHealthy(holder)
		w.Sleep(5 * time.Second)
	})
}

// Two real failures within a minute would keep the group away from its preferred host.
func TestDrillsLeaveNoDamping(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		preferred := w.Leader()
		preferHost(w, preferred)
		for range 3 {
			w.Sleep(2 * time.Second)
			result, err := drillAt(preferred)
			if err != nil || !result.Passed || !result.Plan.Groups[0].Returns {
				w.Fail("drill: %+v, %v", result, err)
			}
			w.Within(time.Second, "g1 returns", func() bool { return preferred.Holds("g1") })
		}
	})
}

func TestDrillIsRefusedOnDegradedCluster(t *testing.T) {
	need.Time(t)
	for name, c := range map[string]struct {
		degrade func(w *World, holder, standby, witness *Host)
		want    string
	}{
		"witness is down": {func(_ *World, _, _, witness *Host) { witness.PowerOff() }, "no quorum"},
		"standby is down": {func(_ *World, _, standby, _ *Host) { standby.PowerOff() }, "no quorum"},
		"standby does not reach the witness": {
			func(w *World, _, standby, witness *Host) { w.CutPath(standby, witness) }, "no quorum",
		},
		"check fails on the standby": {func(_ *World, _, standby, _ *Host) { standby.SetService(false) }, "check service"},
		"standby lacks the role": {
			func(w *World, holder, standby, _ *Host) {
				role := ServiceCheck()
				role.About = state.AboutRole
				standby.SetService(false)
				g := groupsOf(w.setup)[0]
				g.Checks = []state.CheckUse{{Name: role.Name}}
				w.applyWithCheck(holder, g, role)
			},
			"g1 would be down",
		},
		"failover is paused": {
			func(w *World, holder, _, _ *Host) {
				if _, err := call(holder, api.PauseRequest{On: true}); err != nil {
					w.Fail("pause: %v", err)
				}
			},
			"paused",
		},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				holder := w.Host("a")
				preferHost(w, holder)
				c.degrade(w, holder, w.Host("b"), w.Host("c"))
				w.Sleep(5 * time.Second)
				began := time.Now()
				_, err := drillAt(holder)
				w.Sleep(2 * time.Second)
				if outages := w.outages("g1", began); err == nil || !strings.Contains(err.Error(), c.want) || len(outages) > 0 {
					w.Fail("drill: %v, with the outages %v; want a refusal that says %q", err, outages, c.want)
				}
			})
		})
	}
}

// A switch port that drops the virtual IP cannot be detected while the host is a standby. Finding it is what a drill is for.
func TestDrillFindsUnreachableStandby(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.judgeOnlySafety()
		enableProbes(w)
		holder := w.Holder("g1")
		awaitHealthy(holder)
		w.FilterVIPs(w.Hosts(holder, w.Host("c"))[0])
		began := time.Now()
		result, err := drillAt(holder)
		outages := w.outages("g1", began)
		if err != nil || result.Passed || result.Groups[0].Holder != holder.Name || len(result.Conditions) == 0 {
			w.Fail("drill: %+v, %v", result, err)
		}
		// The client was cut off from the first gap until the end of the last one.
		seen := time.Duration(0)
		if len(outages) > 0 {
			seen = outages[len(outages)-1].to.Sub(outages[0].from)
		}
		if got := result.Groups[0].Downtime; got < seen-5*time.Millisecond || !holder.Holds("g1") {
			w.Fail("the client was cut off for %v, but the drill reports %v", seen, got)
		}
	})
}

// Preemption moves the group back as soon as the drill is over. A node whose log lags sees that move before it learns of
// the drill's end, and must not take the move for the outcome.
func TestDrillResultOmitsTheMoveBack(t *testing.T) {
	for name, operator := range map[string]string{"requested at the successor": "b", "requested at a third host": "c"} {
		t.Run(name, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				w.judgeOnlySafety()
				preferred, successor := w.Host("a"), w.Host("b")
				w.Install("/start", func(ctx context.Context, h *Host) error {
					if h == preferred {
						loop.Sleep(ctx, 5*time.Second) // The group is still on its way back when the log catches up.
					}
					return nil
				})
				g := groupsOf(w.setup)[0]
				g.Preempt = true
				g.Priorities = map[string]int{preferred.Name: 120, successor.Name: 110}
				g.Prepare = &state.Hook{Path: "/start", Timeout: time.Minute}
				w.apply(preferred, g)
				w.awaitHolder("g1", preferred, settleTimeout)
				awaitHealthy(w.Host(operator))

				var result api.DrillResult
				var err error
				done := w.inBackground(func() { result, err = drillAt(w.Host(operator)) })
				w.awaitHolder("g1", successor, settleTimeout)
				w.stays("g1", successor, time.Second)
				repair := w.BlockTCP(w.Host(operator))
				w.Within(settleTimeout, "the move back begins", func() bool { return !successor.Holds("g1") })
				repair()

				<-done
				if err != nil || !result.Passed || result.Groups[0].Holder != successor.Name {
					w.Fail("drill: %+v, %v", result, err)
				}
			})
		})
	}
}

func TestDrillEndsByItself(t *testing.T) {
	for name, disturb := range map[string]func(holder, standby *Host){
		"the requesting node dies": func(_, standby *Host) { standby.PowerOff() },
		"the holder restarts": func(holder, _ *Host) {
			holder.Kill()
			holder.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				w.judgeOnlySafety()
				holder := w.Holder("g1")
				standby := w.Hosts(holder, w.Host("c"))[0]
				w.Sleep(2 * time.Second)
				ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
				defer cancel()
				if _, err := api.Call(ctx, standby.Node(), api.DrillRequest{Group: "g1"}); ctx.Err() == nil {
					w.Fail("drill: %v", err)
				}
				if _, err := drillAt(holder); err == nil || !strings.Contains(err.Error(), state.ErrDrillRunning.Error()) {
					w.Fail("second drill: %v", err)
				}
				disturb(holder, standby)
				w.Sleep(3 * time.Second)
				w.HeldWithin(2 * time.Second)
				w.Within(settleTimeout, "the drill is over", func() bool {
					status := w.statusAt(holder)
					return status.Quorum && !slices.ContainsFunc(status.Conditions, isDrill)
				})
			})
		})
	}
}

func isDrill(c condition.Condition) bool { return c.Code == condition.Drill }

// An operator who repairs a service at once can ask for a drill before its host would claim the group again.
func TestDrillRightAfterAFailedService(t *testing.T) {
	Play(t, Setup{Hosts: 3, Network: serviceNetwork, Spec: specOf(group(1, "checks: [site]", "priorities: {a: 150, b: 120}"))}, func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		awaitHealthy(a)
		a.SetService(false)
		w.awaitHolder("g1", b, settleTimeout)
		a.SetService(true)
		order(a, api.DrainRequest{Node: "c", On: true})
		w.Within(settleTimeout, "a drill is accepted", func() bool {
			_, err := call(a, api.DrillPlanRequest{Group: "g1"})
			return err == nil
		})
		if result, err := drillAt(a); err != nil || !result.Passed || result.Groups[0].Downtime > time.Second/2 {
			w.Fail("the drill ends with %+v, %v", result, err)
		}
	})
}
