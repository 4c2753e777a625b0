package world

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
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
	})
}

// A preferred host whose service stays broken is tested again less and less often, and each test is short.
func TestRetestsOfABrokenServiceAreCheap(t *testing.T) {
	need.Time(t)
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		w.expect(failedCheck)
		w.Sleep(settleTimeout)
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

// Reports about many checks do not fit into one frame unless they are compressed.
func TestManyChecksNeedNoFragments(t *testing.T) {
	var groups, checks []string
	for i := range 32 {
		groups = append(groups, group(i+1, fmt.Sprintf("checks: [c%d]", i), "priorities: {a: 150}"))
		checks = append(checks, fmt.Sprintf("- {name: c%d, interface: %s}\n", i, serviceLink))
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

// withoutQuorum plays a scenario on a pair that has lost the link between its hosts, and so elects holders by VRRP.
func withoutQuorum(t *testing.T, groups []string, scenario func(w *World, a, b *Host)) {
	t.Helper()
	Play(t, Setup{Hosts: 2, Spec: specOf(groups...)}, func(w *World) {
		w.judgeOnlySafety()
		w.Sleep(settleTimeout)
		w.CutCable(w.Host("b"), managementNetwork)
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
