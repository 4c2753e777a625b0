package world

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// A fault that all hosts share moves nothing and removes nothing, whichever host notices its start or its end first.
func TestSharedFailureMovesNothing(t *testing.T) {
	for name, setup := range map[string]Setup{
		"host check":     withWitness(serviceNetwork, web("checks: [http]")),
		"weighted check": withWitness(serviceNetwork, web("checks: [{name: http, weight: -60}]")),
		"pair":           {Hosts: 2, Spec: specOf(web("checks: [http]", fallsBack))},
		"five hosts":     {Hosts: 5, Spec: specOf(web("checks: [http]"))},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, setup, func(w *World) {
				a := w.Host("a")
				for _, restarted := range w.Hosts(a) { // Its checks then run at other times than those of a.
					w.failFor(rand.N(time.Second), stop, restarted)
					w.Rejoined()
				}
				w.awaitHolder("g1", a, settleTimeout)
				for range 4 {
					w.stays("g1", a, 2*time.Second+rand.N(time.Second))
					repair := failService(w.hosts...)
					w.stays("g1", a, 2*time.Second+rand.N(time.Second))
					if status := w.statusAt(w.Host("b")); status.Health != api.Critical || !status.Conditions.Has(condition.ServiceFailing, "g1") {
						w.Fail("the status is %s: %s", status.Health, status.Summary)
					}
					repair()
				}
			})
		})
	}
}

// A preferred host that has lost the group is no better than the holder when that one fails too.
func TestSharedFailureEndsWithTheFirstRepair(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [http]")), func(w *World) {
		w.expect(failedCheck)
		a, b := w.Host("a"), w.Host("b")
		a.SetService(false)
		w.awaitHolder("g1", b, checkFailoverTime)
		b.SetService(false)
		w.stays("g1", b, 5*time.Second)
		a.SetService(true)
		w.awaitHolder("g1", a, checkFailoverTime)
	})
}

// No host would serve better, because the only one whose check passes may not hold the group.
func TestLastHostKeepsItsGroupDespiteACheck(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [http]")), func(w *World) {
		a := w.Host("a")
		mustCall(a, api.DrainRequest{Node: "b", On: true})
		a.SetService(false)
		w.stays("g1", a, 5*time.Second)
	})
}

func TestSharedFailureReleasesSomeGroups(t *testing.T) {
	for _, keys := range [][]string{
		{"checks: [http]", "on_shared_failure: release"},
		{"checks: [http]", "vrrp: {virtual_router_id: 51}"},
		{"checks: [primary]"},
	} {
		t.Run(fmt.Sprint(keys), func(t *testing.T) {
			Play(t, withWitness(serviceNetwork, web(keys...)), func(w *World) {
				failService(w.hosts...)
				w.Sleep(2 * checkFailoverTime)
				w.expectNoHolder("g1", "its check fails everywhere")
			})
		})
	}
}

// The check passes only while some host serves the address, so it must not keep the hosts from doing that.
func TestCheckOfTheOwnAddressCannotLockAGroupOut(t *testing.T) {
	specWith := func(about string) string {
		return "groups:\n" + web("checks: [own]", "on_shared_failure: release") + `checks: [{name: own, tcp: "10.0.1.1:80"` + about + "}]\n"
	}
	t.Run("by default", func(t *testing.T) {
		Play(t, Setup{Hosts: 3, Witness: true, Spec: specWith("")}, func(w *World) {
			w.expect(failedCheck)
			w.Sleep(placementTime)
			w.Host("a").SetService(false)
			w.awaitHolder("g1", w.Host("b"), checkFailoverTime)
		})
	})
	t.Run("as a host check", func(t *testing.T) {
		Play(t, Setup{Hosts: 3, Witness: true, Spec: specWith(", about: host")}, func(w *World) {
			w.expect(failedCheck)
			w.rebootAll()
			w.Settle()
			w.Sleep(placementTime)
			holder := w.Holder("g1")
			holder.PowerOff()
			w.awaitTakeover("g1", holder, failoverTime)
		})
	})
}

func TestApplyTriesANewCheck(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web()), func(w *World) {
		a := w.Host("a")
		request := func(check string) api.ApplyRequest {
			return Setup{Spec: specOf(web("checks: [" + check + "]"))}.specification()
		}
		repair := failService(w.hosts...)
		expectRefusal(a, request("http"), "no node could hold g1")
		expectRefusal(w.Host("b"), request("site"), "check site fails on a, which holds g1")
		repair()
		mustCall(a, request("site"))
	})
}

// The standby's absence and its return are no evidence that it would serve better.
func TestSharedFailureOutlastsTheStandbysFaults(t *testing.T) {
	for name, setup := range map[string]Setup{
		"witness": withWitness(serviceNetwork, web("checks: [http]")),
		"pair":    {Hosts: 2, Network: serviceNetwork, Spec: specOf(web("checks: [http]", fallsBack))},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, setup, func(w *World) {
				w.judgeOnlySafety()
				a, b := w.Host("a"), w.Host("b")
				w.failFor(500*time.Millisecond, stop, b) // Its checks then run at other times than those of a.
				w.Rejoined()
				failService(a, b)
				for range 24 {
					w.stays("g1", a, 3*time.Second+rand.N(time.Second))
					repair := w.PullCable(b, serviceNetwork)
					w.stays("g1", a, 3*time.Second+rand.N(time.Second))
					repair()
				}
			})
		})
	}
}

// The holder's check begins to fail while it cannot ask its peer, which then returns with the same fault.
func TestStandbyReturnsWithTheHoldersFault(t *testing.T) {
	const slowCheck = "checks: [{name: slow, http: http://127.0.0.1/, interval: 3s}]\n"
	Play(t, Setup{Hosts: 2, Network: serviceNetwork, Spec: "groups:\n" + web("checks: [slow]", fallsBack) + slowCheck}, func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		w.failFor(1500*time.Millisecond, stop, b)
		w.Rejoined()
		for range 12 {
			reconnect := w.PullCable(b, serviceNetwork)
			w.Sleep(3 * time.Second)
			repair := failService(a, b)
			w.stays("g1", a, 3*time.Second+rand.N(3*time.Second))
			reconnect()
			w.stays("g1", a, 6*time.Second)
			repair()
			w.stays("g1", a, 4*time.Second)
		}
	})
}

// The retests of a service that fails everywhere become rare, but a repair is noticed within seconds.
func TestRepairedStandbyEndsALongOutage(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		w.judgeOnlySafety()
		failService(w.hosts...)
		w.Sleep(100 * time.Second)
		standby := w.Hosts(w.Holder("g1"), w.Host("c"))[0]
		standby.SetService(true)
		w.awaitHolder("g1", standby, 4*time.Second)
		w.stays("g1", standby, 10*time.Second)
	})
}

// A firewall that drops the connection fails a check as surely as a closed port does.
func TestApplyTriesACheckThatHangs(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web()), func(w *World) {
		a := w.Host("a")
		request := func(keys string) api.ApplyRequest {
			checks := `checks: [{name: mute, tcp: "10.0.1.99:80", ` + keys + "}]\n"
			return Setup{Spec: "groups:\n" + web("checks: [mute]") + checks}.specification()
		}
		expectRefusal(a, request("about: role"), "check mute fails (timed out after 1s)")
		expectRefusal(a, request("about: service, interval: 2s"), "check mute fails on a, which holds g1 (timed out after 2s)")
		warnings := mustCall(a, request("interval: 1m")).Warnings
		if !strings.Contains(strings.Join(warnings, "\n"), "check mute has not finished on a and b") {
			w.Fail("apply does not say that the check is untested: %q", warnings)
		}
	})
}

// Status names what is wrong with the standby, whether a quorum or VRRP would make it the holder.
func TestPairNamesTheFaultOfItsStandby(t *testing.T) {
	Play(t, Setup{Hosts: 2, Spec: specOf(web("checks: [http]", fallsBack))}, func(w *World) {
		failService(w.hosts...)
		w.stays("g1", w.Host("a"), 2*checkFailoverTime)
		expectRefusal(w.Host("a"), api.DrainRequest{Node: "a", On: true, DryRun: true}, "check http is failing on b")
	})
}

// The standby compares its failed service with the holder's, which takes long if that hangs or cannot be reached. It must report
// its own failure first.
func TestSharedFailureOfAServiceIsReportedInTime(t *testing.T) {
	setup := withWitness(serviceNetwork, web())
	setup.Spec = "groups:\n" + web("checks: [site]") + "checks: [{name: site, http: http://10.0.1.1/, fall: 3}]\n"
	Play(t, setup, func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		awaitHealthy(a)
		w.Sleep(placementTime)
		w.BlockTCP(a)
		failService(a, b)
		w.stays("g1", a, damping/2)
	})
}
