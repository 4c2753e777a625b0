package world

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/status/overview"
	"vipd/e2e/need"
)

// These scenarios show that vipd's own judgement does not make an outage worse.

// The standby is the only prober, and its failed probes say nothing about the holder.
func TestStandbyWithABadCableGetsNothing(t *testing.T) {
	need.Time(t)
	Play(t, withWitness(managementNetwork, web()), func(w *World) {
		w.DamageCable(w.Host("b"), serviceNetwork, 0.4)
		w.Sleep(5 * time.Minute)
		if outages := w.outages("g1", w.began); len(outages) > 0 {
			w.Fail("the client had the outages %+v", outages)
		}
		for _, e := range eventsAt(w.Host("a"), w.began) {
			if e.Kind == state.EventFailing && e.Node == "a" {
				w.Fail("the history blames the holder: %s", overview.EventText(e))
			}
		}
	})
}

// Two other hosts with a clean link between them show whose cable is bad. The holder is replaced once, and gets its group back
// after the repair. A loss of a fifth takes longer to tell from one of a tenth, which must move nothing.
func TestHolderWithABadCableIsReplaced(t *testing.T) {
	need.Time(t)
	for loss, limit := range map[float64]time.Duration{0.2: 90 * time.Second, 0.3: 30 * time.Second, 0.4: 30 * time.Second} {
		t.Run(fmt.Sprint(loss), func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Spec: specOf(web())}, func(w *World) {
				a := w.Host("a")
				w.Sleep(placementTime)
				repair := w.DamageCable(a, serviceNetwork, loss)
				next := w.awaitTakeover("g1", a, limit)
				w.stays("g1", next, 3*time.Minute)
				if !warns(next, condition.FramesLost, "on "+serviceNetwork) {
					w.Fail("status does not name the bad cable")
				}
				repair()
				w.awaitHolder("g1", a, recoveryDelay+damping)
			})
		})
	}
}

// A loss that all hosts share says nothing against the holder.
func TestBadSwitchMovesNothing(t *testing.T) {
	need.Time(t)
	for hosts, loss := range map[int]float64{3: 0.07, 6: 0.1} { // At these rates, some links look clean by chance.
		Play(t, Setup{Hosts: hosts, Spec: specOf(web())}, func(w *World) {
			w.Sleep(placementTime)
			for _, h := range w.hosts {
				w.DamageCable(h, serviceNetwork, loss)
			}
			w.stays("g1", w.Host("a"), 3*time.Minute)
		})
	}
}

// A preferred host does not take a group back while it can tell, without the address, that its service is still broken.
func TestServiceIsRetestedOnLoopback(t *testing.T) {
	need.Time(t)
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		w.expect(failedCheck)
		w.Sleep(placementTime)
		a.SetService(false)
		w.awaitHolder("g1", b, checkFailoverTime)
		w.stays("g1", b, 4*damping)
		if !warns(b, condition.CheckFailing, "on its loopback address") {
			w.Fail("status has forgotten a service that is still broken")
		}
		a.SetService(true)
		w.awaitHolder("g1", a, recoveryDelay)
	})
}

// A preferred host tests its service before it takes a group from a working holder.
func TestPreferredHostStartsWithABrokenService(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		a.Stop()
		w.awaitHolder("g1", b, placementTime)
		a.SetService(false)
		a.Start()
		w.stays("g1", b, recoveryDelay)

		changed := w.setup.specification()
		changed.Checks[0].Timeout--
		mustCall(b, changed)
		w.stays("g1", b, recoveryDelay)
		a.SetService(true)
		w.awaitHolder("g1", a, recoveryDelay)
	})
}

// A service that fails on both hosts for a moment stays where it is, so that clients are served as soon as it is back.
func TestSharedFailureOfAServiceMovesNothing(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		w.Sleep(placementTime)
		b.SetService(false)
		w.Sleep(time.Second)
		a.SetService(false)
		w.stays("g1", a, damping/2)
		a.SetService(true)
		w.stays("g1", a, damping)
	})
}

// If only one host listens on loopback, the other looks broken. It must still take over from a holder that is.
func TestLoopbackCannotKeepAGroupDown(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		w.expect(failedCheck)
		a.BindServiceToVIPs()
		w.Sleep(placementTime)
		a.SetService(false)
		w.awaitHolder("g1", b, checkFailoverTime)
		a.SetService(true)
		w.Sleep(2 * damping)
		b.SetService(false)
		w.awaitHolder("g1", a, checkFailoverTime)
		w.stays("g1", a, damping)
	})
}

// The group visits a standby whose service is broken too, and comes back before the log has the move.
func TestHistoryHasABriefVisit(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		w.judgeOnlySafety()
		w.Sleep(placementTime)
		began := time.Now()
		w.startClients()
		w.Sleep(historyResolution)
		a.SetService(false)
		w.awaitHolder("g1", b, checkFailoverTime)
		w.Sleep(2 * damping)
		b.SetService(false)
		w.Sleep(6 * time.Second)
		b.SetService(true)
		w.Sleep(recoveryDelay)
		for _, complaint := range w.judgeHistory(began) {
			w.Fail("%s", complaint)
		}
	})
}

// A move succeeds only if the service works on the new holder.
func TestMoveToABrokenService(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		w.expect(failedCheck)
		b.SetService(false)
		w.Sleep(2 * damping)
		expectRefusal(a, api.MoveRequest{Group: "g1", Node: b.Name}, "g1")
		w.awaitHolder("g1", a, checkFailoverTime)
	})
}

// A service that listens only on the VIP can be tested only with the group. While it stays broken on the preferred host, that
// happens less and less often, and each test is short.
func TestRetestsOfABrokenServiceAreCheap(t *testing.T) {
	need.Time(t)
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		w.expect(failedCheck)
		w.Sleep(settleTimeout)
		w.Host("a").BindServiceToVIPs()
		w.Host("b").BindServiceToVIPs()
		w.Sleep(2 * damping) // Otherwise the standby would seem to break together with the holder.
		w.Host("a").SetService(false)
		w.awaitHolder("g1", w.Host("b"), checkFailoverTime)
		w.Sleep(time.Second)
		began := time.Now()
		w.Sleep(8 * damping)
		outages := w.outages("g1", began)
		for _, o := range outages {
			if o.to.Sub(o.from) > 2*plannedDowntime {
				w.Fail("a retest took %v", o.to.Sub(o.from))
			}
		}
		if len(outages) != 3 {
			w.Fail("there were %d retests, want 3", len(outages))
		}
	})
}

// The standby returns from a long partition while its path to the leader stays cut. It has to get back in line through the witness.
func TestStandbyReturnsBehindACutLink(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [http]")), func(w *World) {
		w.expect(failedCheck, failover)
		a, b := w.Host("a"), w.Host("b")
		w.CutPath(a, b)
		w.failFor(8*time.Second, (*World).Isolate, b)
		w.Within(recoveryTime, "b is alive on the witness", func() bool { return nodeStatus(w.Host("c"), b).State == api.Alive })
		w.Sleep(placementTime)
		a.SetService(false)
		w.awaitHolder("g1", b, checkFailoverTime+failoverTime)
	})
}

// A host that has booted has no state, and the leader cannot send it one.
func TestStandbyBootsBehindACutLink(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [http]")), func(w *World) {
		w.expect(failedCheck, failover)
		a, b := w.Host("a"), w.Host("b")
		w.CutPath(a, b)
		b.PowerOff()
		w.Sleep(8 * time.Second)
		w.token(w.awaitLeader(b, w.Host("c")))
		b.Start()
		w.Within(recoveryTime, "b is next in line", func() bool { return len(w.why(w.Host("c"), "g1").Next) > 0 })
		a.SetService(false)
		w.awaitHolder("g1", b, checkFailoverTime+failoverTime)
	})
}

// Raft needs only TCP, so a leader that receives no datagrams is not deposed. It has to step down by itself.
func TestDeafLeaderStepsDown(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		leader, holder, third := roles(w)
		w.BlockUDP(leader)
		w.awaitLeader(leader)
		mustCall(third, api.DrainRequest{Node: holder.Name, On: true, Force: true})
		w.awaitHolder("g1", third, time.Second)
	})
}

// Reports about many checks do not fit into one frame, even if they are compressed.
func TestManyChecksNeedNoFragments(t *testing.T) {
	var groups, checks []string
	for i := range 48 {
		name := fmt.Sprintf("c%.24x", sha256.Sum256([]byte{byte(i)}))
		groups = append(groups, group(i+1, "checks: ["+name+"]", "priorities: {a: 150}"))
		checks = append(checks, fmt.Sprintf("- {name: %s, interface: %s}\n", name, serviceLink))
	}
	spec := "groups:\n" + strings.Join(groups, "") + "checks:\n" + strings.Join(checks, "")
	Play(t, Setup{Hosts: 3, Witness: true, Spec: spec}, func(w *World) {
		w.expect(failedCheck)
		for _, h := range w.hosts {
			w.BlockFragments(h)
		}
		w.failFor(3*time.Second, powerOff, w.Host("b"))
		w.Sleep(recoveryTime)
		w.Host("a").SetService(false)
		w.awaitHolder("g1", w.Host("b"), checkFailoverTime)
	})
}

// withoutQuorum plays a scenario on a pair that gets no renewals through, and so elects holders by VRRP.
func withoutQuorum(t *testing.T, groups []string, scenario func(w *World, a, b *Host)) {
	t.Helper()
	Play(t, Setup{Hosts: 2, Spec: specOf(groups...)}, func(w *World) {
		w.judgeOnlySafety()
		w.Sleep(settleTimeout)
		w.CutCable(w.Host("b"), managementNetwork)
		w.BlockUDP(w.Host("a"))
		w.BlockUDP(w.Host("b"))
		w.Sleep(settleTimeout)
		scenario(w, w.Host("a"), w.Host("b"))
	})
}

func TestFallbackMovesASetAsOne(t *testing.T) {
	withoutQuorum(t, router(fallsBack), func(w *World, a, b *Host) {
		w.PullCable(a, secondNetwork)
		w.awaitHolder("g1", b, keepalivedFailover+time.Second)
	})
}

func TestFallbackLeavesAFailedService(t *testing.T) {
	withoutQuorum(t, []string{web("checks: [site]", fallsBack)}, func(w *World, a, b *Host) {
		a.SetService(false)
		w.Within(checkFailoverTime+keepalivedFailover+time.Second, "only b serves", func() bool { return b.Holds("g1") && !a.Holds("g1") })
		w.stays("g1", b, 2*damping)
	})
}

func TestFallbackAndTheGateway(t *testing.T) {
	groups := []string{web("checks: [gateway]", fallsBack)}
	t.Run("the last host keeps serving", func(t *testing.T) {
		withoutQuorum(t, groups, func(w *World, a, b *Host) {
			b.PowerOff()
			w.MuteGateway()
			w.stays("g1", a, settleTimeout)
		})
	})
	t.Run("a host that reaches it takes over", func(t *testing.T) {
		withoutQuorum(t, groups, func(w *World, a, b *Host) {
			w.CutUplink(a)
			w.awaitHolder("g1", b, 4*time.Second+keepalivedFailover)
		})
	})
}

func TestFallbackKeepsStrictGroupsApart(t *testing.T) {
	const apart = "apart: {set: dns, strict: true}"
	Play(t, Setup{Hosts: 2, Groups: 2}, func(w *World) {
		w.judgeOnlySafety()
		mustCall(w.Host("a"), Setup{Spec: specOf(web(apart, fallsBack), group(2, apart, fallsBack))}.specification())
		w.Sleep(settleTimeout)
		holder := w.Holder("g1")
		w.Holder("g2").PowerOff()
		w.stays("g1", holder, settleTimeout)
		w.expectNoHolder("g2", "only the holder of g1 is left")
	})
}

func TestCleanStopHandsOverDuringAPause(t *testing.T) {
	for _, leads := range []victim{theHolder, leadingHolder} {
		setup := everydaySetups[0]
		Play(t, setup.Setup, func(w *World) {
			w.expect(plannedMove)
			holder := setup.prepare(w, leads)[theHolder]
			mustCall(holder, api.PauseRequest{On: true})
			holder.Stop()
			next := w.awaitTakeover("g1", holder, handoverTime)
			holder.Start()
			w.stays("g1", next, settleTimeout)
		})
	}
}

// The preferred host looks healthy, but cannot learn that it has been given the group.
func TestHistoryHasNoMovesToAHostWithoutTCP(t *testing.T) {
	setup := everydaySetups[0]
	Play(t, setup.Setup, func(w *World) {
		w.expect(failedCheck)
		a := setup.prepare(w, theHolder)[theHolder]
		a.SetService(false)
		b := w.awaitTakeover("g1", a, checkFailoverTime)
		w.Sleep(placementTime)
		began := time.Now()
		w.BlockTCP(a)
		a.SetService(true)
		w.Sleep(settleTimeout)
		generation := w.why(b, "g1").Generation
		w.stays("g1", b, settleTimeout)
		if now := w.why(b, "g1").Generation; now != generation {
			w.Fail("the leader keeps assigning the group: generation %d follows %d", now, generation)
		}
		for _, e := range eventsAt(b, began) {
			if e.Kind == state.EventHolder {
				w.Fail("the history has the move %s", overview.EventText(e))
			}
		}
		if !warns(b, condition.SinglePointOfFailure, "it does not follow the cluster's log") {
			w.Fail("the status counts on a: %s", w.statusAt(b).Summary)
		}
	})
}

func TestDrainFailsWhileItsGroupIsDown(t *testing.T) {
	t.Run("no host takes over", func(t *testing.T) {
		Play(t, withWitness(serviceNetwork, web()), func(w *World) {
			b := w.Host("b")
			mustCall(b, api.DrainRequest{Node: "b", On: true})
			mustCall(b, api.PauseRequest{On: true})
			w.Host("a").PowerOff()
			w.Sleep(recoveryTime)
			expectRefusal(b, api.DrainRequest{Node: "a", On: true, DryRun: true}, "g1 has been down since a lost it")
			expectRefusal(b, api.DrainRequest{Node: "a", On: true}, "a is drained, but its groups are down (g1: ")
		})
	})
	t.Run("the service does not start", func(t *testing.T) {
		Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
			w.judgeOnlySafety()
			w.Host("b").SetService(false)
			_, err := callWithin(time.Minute, w.Host("a"), api.DrainRequest{Node: "a", On: true})
			if err == nil || !strings.Contains(err.Error(), "g1: a health check failed on b") {
				w.Fail("the drain ends with %v", err)
			}
		})
	})
}

func TestPreferredHostWithABadCableDoesNotPreempt(t *testing.T) {
	Play(t, withWitness(managementNetwork, web("checks: [http]")), func(w *World) {
		w.expect(failedCheck)
		a, b := w.Host("a"), w.Host("b")
		a.SetService(false)
		repair := w.DamageCable(a, serviceNetwork, 0.4)
		w.Sleep(damping)
		a.SetService(true)
		w.stays("g1", b, damping)
		repair()
		w.awaitHolder("g1", a, damping)
	})
}

// The hosts cannot compare what they reach, but the holder has lost its clients and the witness hears the standby.
func TestDeadPortBehindACutPath(t *testing.T) {
	Play(t, withWitness(managementNetwork, web()), func(w *World) {
		w.expect(deadPort, failover) // The cut path adds a lease.
		a, b := w.Host("a"), w.Host("b")
		w.CutPath(a, b)
		w.stays("g1", a, settleTimeout)
		w.CutCable(a, serviceNetwork)
		w.awaitHolder("g1", b, portFailoverTime)
	})
}

// No script starts the service, so a drill has no reason to sit out the start period.
func TestDrillEndsAtADeadService(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		w.judgeOnlySafety()
		a := w.Host("a")
		awaitHealthy(a)
		w.Host("b").SetService(false)
		began := time.Now()
		result, err := drillAt(a)
		if took := time.Since(began); err != nil || result.Passed || !a.Holds("g1") || took > 6*time.Second {
			w.Fail("the drill took %v: %+v, %v", took, result, err)
		}
	})
}

func TestHistoryBlamesAFailedScriptOnTheScript(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		var isBroken atomic.Bool
		w.Install("/prepare", func(ctx context.Context, h *Host) error {
			if h == a && isBroken.Load() && loop.Sleep(ctx, time.Second) {
				return errors.New("no database")
			}
			return nil
		})
		g := groupsOf(w.setup)[0]
		g.Priorities, g.Preempt = map[string]int{"a": formedPriority + 10}, true
		g.Prepare = &state.Hook{Path: "/prepare", Timeout: time.Minute}
		w.apply(a, g)
		w.awaitHolder("g1", a, settleTimeout)
		w.failFor(2*time.Second, kill, a)
		isBroken.Store(true)
		since := time.Now()
		w.Sleep(15 * time.Second)
		if move := lastMove(b, since); move.Node != "b" || !strings.Contains(move.Why.String(), "no database") {
			w.Fail("the last move is %+v", move)
		}
	})
}

// b's service recovers just before the group returns to a.
func TestHistoryEndsWithTheHolder(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [http]")), func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		for range 8 {
			since := time.Now()
			failService(a, b)
			w.Sleep(3 * time.Second)
			w.failFor(3*time.Second+rand.N(time.Second), stop, a)
			w.Sleep(25 * time.Second)
			b.SetService(true)
			w.Sleep(rand.N(time.Second))
			a.SetService(true)
			w.Sleep(25 * time.Second)
			if move := lastMove(a, since); move.Node != w.Holder("g1").Name {
				w.Fail("the last move is %+v", move)
			}
		}
	})
}

// lastMove returns the newest change of a holder since a time.
func lastMove(at *Host, since time.Time) (move state.Event) {
	for _, e := range eventsAt(at, since) {
		if e.Kind == state.EventHolder {
			move = *e
		}
	}
	return move
}

// The leader hears nothing from a holder that has restarted under a restart-hold, but the witness does. The leader must give way
// before the hold ends, or it would declare the holder failed.
func TestPathCutDuringARestartHold(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web()), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		w.Sleep(placementTime)
		upgrade(w, a)
		w.Sleep(time.Second)
		if leader := w.awaitLeader(); leader != b {
			w.Fail("%s leads, want b", leader.Name)
		}
		w.CutPath(a, b)
		cutAt := time.Now()
		w.stays("g1", a, 20*time.Second)
		if slices.ContainsFunc(eventsAt(b, cutAt), func(e *state.Event) bool { return e.Kind == state.EventLost }) {
			w.Fail("the holder was declared failed")
		}
	})
}

// The holder stays MASTER when its vrrp section changes, so its successor has no reason to start listening all over again.
func TestFailoverRightAfterAChangeOfTheVRRPSection(t *testing.T) {
	const unicast = "vrrp: {virtual_router_id: %d, unicast_peers: [10.0.1.200]}" // The standby hears no advert of the holder.
	Play(t, withWitness(serviceNetwork, web(fmt.Sprintf(unicast, 51))), func(w *World) {
		w.expect(failover)
		a, b := w.Host("a"), w.Host("b")
		w.Sleep(settleTimeout)
		w.CutDirection([]*Host{a}, []*Host{b})
		mustCall(b, withWitness(serviceNetwork, web(fmt.Sprintf(unicast, 52))).specification())
		a.PowerOff()
		w.awaitHolder("g1", b, 2*time.Second)
	})
}

// A service that keeps failing on the standby's loopback address is not untested, so no group is drained onto it.
func TestDrainIsRefusedWhileTheStandbysServiceIsDown(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		drain := api.DrainRequest{Node: "a", On: true}
		awaitHealthy(a)
		b.SetService(false)
		for _, wait := range []time.Duration{checkFailoverTime, damping} {
			w.stays("g1", a, wait)
			expectRefusal(a, drain, "g1 would be down, because the service of b fails its check on the loopback address")
			if !warns(a, condition.SinglePointOfFailure, "the service of b") {
				w.Fail("status does not say that g1 depends on a")
			}
		}
		b.SetService(true)
		w.stays("g1", a, recoveryDelay)
		mustCall(a, drain)
	})
}

// A standby whose service merely ignores the loopback address looks broken. A drill shows that it is not.
func TestDrillClearsAStandbyThatFailsOnLoopback(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		w.judgeOnlySafety()
		a := w.Host("a")
		w.Host("b").BindServiceToVIPs()
		w.stays("g1", a, damping+placementTime)
		if plan := mustCall(a, api.DrillPlanRequest{Group: "g1"}); !strings.Contains(plan.Risk, "the service of b fails") {
			w.Fail("the plan %+v does not warn that the service may be down", plan)
		}
		if result, err := drillAt(a); err != nil || !result.Passed {
			w.Fail("the drill ends with %+v, %v", result, err)
		}
		w.awaitHolder("g1", a, recoveryDelay)
		w.Sleep(recoveryDelay)
		mustCall(a, api.DrainRequest{Node: "a", On: true, DryRun: true})
	})
}

// The preferred host can test its service only with the address. No script starts the service, so waiting for it would only
// lengthen an outage that nothing called for.
func TestPreemptionEndsAtADeadService(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		a.BindServiceToVIPs()
		b.BindServiceToVIPs()
		a.Stop()
		w.awaitHolder("g1", b, placementTime)
		a.SetService(false)
		a.Start()
		var held time.Duration
		const step = 50 * time.Millisecond
		for range damping / 2 / step {
			if w.Sleep(step); a.Holds("g1") {
				held += step
			}
		}
		if held > time.Second {
			w.Fail("a has held the group for %v without a service", held)
		}
	})
}

// Once a standby is known to lose frames, it alone is named, and no drain moves a group there.
func TestDrainIsRefusedWhileTheStandbyLosesFrames(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web()), func(w *World) {
		w.judgeOnlySafety()
		a := w.Host("a")
		w.DamageCable(w.Host("b"), serviceNetwork, 0.4)
		w.Within(time.Minute, "b is singled out", func() bool { return warns(a, condition.FramesLost, "the other hosts exchange") })
		for range 120 {
			w.Sleep(500 * time.Millisecond)
			if try(a, api.DrainRequest{Node: "a", On: true, DryRun: true}) {
				w.Fail("a could be drained")
			}
			if status := w.statusAt(a); status.Conditions.Has(condition.FramesLost, "b") && status.Conditions.Has(condition.FramesLost, "a") {
				w.Fail("the status is %v", status.Conditions)
			}
		}
	})
}

// With two hosts on a network, either cable may be at fault. Nothing moves, but the status is not OK.
func TestStatusWarnsOfALossyLinkBetweenTwoHosts(t *testing.T) {
	Play(t, withWitness(managementNetwork, web()), func(w *World) {
		a := w.Host("a")
		repair := w.DamageCable(w.Host("b"), serviceNetwork, 0.4)
		w.stays("g1", a, time.Minute)
		if !warns(a, condition.FramesLost, "on "+serviceNetwork) {
			w.Fail("the status says: %s", w.statusAt(a).Summary)
		}
		repair()
		w.Sleep(damping)
		awaitHealthy(a)
	})
}

// A host that was cut off has failed to reach the holder, which says nothing about that holder once the host is back.
func TestReconnectedHostDoesNotBlameTheHolder(t *testing.T) {
	const slowCheck = "checks: [{name: slow, http: http://10.0.1.1/, interval: 5s, timeout: 1s}]\n"
	setup := withWitness(managementNetwork, web())
	setup.Spec = "groups:\n" + web("checks: [slow]") + slowCheck
	Play(t, setup, func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		awaitHealthy(a)
		began := time.Now()
		repair := w.CutCable(a, serviceNetwork)
		w.awaitHolder("g1", b, portFailoverTime)
		w.Sleep(7 * time.Second)
		repair()
		w.awaitHolder("g1", a, recoveryDelay)
		w.Sleep(placementTime)
		for _, e := range eventsAt(a, began) {
			if text := overview.EventText(e); strings.Contains(text, "check slow fails") {
				w.Fail("the history says: %s", text)
			}
		}
	})
}
