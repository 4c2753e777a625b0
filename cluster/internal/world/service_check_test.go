package world

import (
	"context"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

const (
	startPeriod = 5 * time.Second
	// startTime is how long the simulated service takes to start after prepare has returned.
	startTime = 2500 * time.Millisecond
)

// runOnHolder makes prepare start the service and release stop it, and gives g1 a service check. The service does not start
// on the hosts in broken. It returns the holder and the other host.
func runOnHolder(w *World, broken map[*Host]bool) (holder, standby *Host) {
	holder, standby = w.Host("a"), w.Host("b")
	w.Move("g1", holder)
	standby.SetService(false)
	w.Install("/start", func(_ context.Context, h *Host) error {
		if !broken[h] {
			time.AfterFunc(startTime, func() { h.SetService(true) })
		}
		return nil
	})
	w.Install("/stop", func(_ context.Context, h *Host) error {
		h.SetService(false)
		return nil
	})
	check := ServiceCheck()
	check.Name = "site"
	check.About = state.AboutService
	check.StartPeriod = startPeriod
	g := groupsOf(w.setup)[0]
	g.Checks = []state.CheckUse{{Name: check.Name}}
	g.Prepare = &state.Hook{Path: "/start", Timeout: time.Minute}
	g.Release = &state.Hook{Path: "/stop", Timeout: time.Minute}
	w.applyWithCheck(holder, g, check)
	w.judgeOnlySafety() // The judge does not know a service that runs only on the holder.
	w.stays("g1", holder, 2*startPeriod)
	return holder, standby
}

// The standby's stopped service is no fault. The death of the holder's service moves the group, and is one outage that
// lasts until the new service has started.
func TestServiceCheckCountsOnlyOnTheHolder(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby := runOnHolder(w, nil)
		status := w.statusAt(standby)
		if status.Health != api.OK || status.FaultTolerance.Nodes != 1 || strings.Contains(status.Summary, "Only the address") {
			w.Fail("status is %s %q %v", status.Health, status.Summary, status.Conditions)
		}

		began := time.Now()
		holder.SetService(false)
		w.awaitHolder("g1", standby, checkFailoverTime)
		w.Within(time.Second, "status says that the service is starting", func() bool {
			return warns(holder, condition.ServiceStarting, standby.Name)
		})
		w.Within(startPeriod, "the service starts", func() bool { return !standby.serviceDown.Load() })
		actual := time.Since(began)
		w.stays("g1", standby, 30*time.Second)

		history, reason := standby.history("g1", began)
		if len(history.Outages) != 1 || !strings.Contains(reason.String(), "check site fails on a") {
			w.Fail("the history has %d outages because %q, want one that names the check", len(history.Outages), reason)
		}
		if recorded := history.Outages[0].Duration(); recorded < actual || recorded > actual+2*checkFailoverTime {
			w.Fail("the service was down for %v, and the history says %v", actual, recorded)
		}
		if w.statusAt(standby).FaultTolerance.Nodes != 0 || !warns(standby, condition.ServiceFailed, "when a last held it") {
			w.Fail("status counts on the host whose service has failed")
		}

		mustCall(standby, api.DrainRequest{Node: standby.Name, On: true, DryRun: true})
		mustCall(standby, api.DrillPlanRequest{Group: "g1"})
		w.Within(state.DefaultDamping/2, "the verdict ends", func() bool { return w.statusAt(standby).Health == api.OK })
	})
}

// An operator who has corrected a wrong check need not clear the failures that it has caused.
func TestReplacedServiceCheckEndsItsVerdict(t *testing.T) {
	Play(t, withWitness(serviceNetwork, web("checks: [site]")), func(w *World) {
		a := w.Host("a")
		w.judgeOnlySafety()
		w.Sleep(time.Minute) // until the start period is over
		a.FailOneRequest()
		w.Within(statusDelay, "status names the failure", func() bool { return warns(a, condition.ServiceFailed, "") })

		corrected := w.setup.specification()
		corrected.Checks[0].Name = "corrected"
		corrected.Groups[0].Checks[0].Name = "corrected"
		mustCall(a, corrected)
		w.Within(time.Second, "the failure is forgotten", func() bool { return !warns(a, condition.ServiceFailed, "") })
	})
}

func TestFailedServiceCheckNeedsNoCommit(t *testing.T) {
	for name, preventCommits := range withoutCommits {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				holder, standby := runOnHolder(w, nil)
				preventCommits(w)
				w.Within(time.Minute, "status names the missing leader", func() bool {
					return warns(standby, condition.NoLeader, "")
				})
				holder.SetService(false)
				w.awaitHolder("g1", standby, checkFailoverTime)
			})
		})
	}
}

// If the service fails everywhere, some host always has the address, and the hosts try it less and less often.
func TestServiceThatFailsOnEveryHost(t *testing.T) {
	need.Time(t)
	Play(t, pairWithWitness, func(w *World) {
		broken := map[*Host]bool{w.Host("a"): true, w.Host("b"): true}
		holder, _ := runOnHolder(w, broken)
		holder.SetService(false)
		w.Sleep(3 * time.Minute)
		moves := 0
		for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); w.Sleep(time.Millisecond) {
			if w.Holder("g1") != holder {
				w.HeldWithin(plannedDowntime)
				holder = w.Holder("g1")
				moves++
			}
		}
		if moves > 4 {
			w.Fail("the group moved %d times in two minutes, want once in 30 s at most", moves)
		}

		delete(broken, w.Host("b"))
		w.Within(2*time.Minute, "the repaired host serves", func() bool { return w.truthAbout("g1") == w.Host("b") })
		w.stays("g1", w.Host("b"), 2*time.Minute)
	})
}

// truthAbout returns the host that serves a group with a running service, or nil.
func (w *World) truthAbout(group string) *Host {
	if h := w.Holder(group); h != nil && !h.serviceDown.Load() {
		return h
	}
	return nil
}

// If a host check notices the same fault as the service check, the group returns when that check has recovered.
func TestHostCheckClearsAServiceFailure(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		preferred, standby := w.Host("a"), w.Host("b")
		site, host := ServiceCheck(), ServiceCheck()
		site.Name = "site"
		site.About = state.AboutService
		host.Fall = 3
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{preferred.Name: formedPriority + 10}
		g.Preempt = true
		g.Checks = []state.CheckUse{{Name: site.Name}, {Name: host.Name}}
		mustCall(preferred, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{site, host}})
		w.awaitHolder("g1", preferred, 5*time.Second)
		w.Sleep(5 * time.Second)

		preferred.SetService(false)
		w.awaitHolder("g1", standby, checkFailoverTime)
		w.stays("g1", standby, 10*time.Second)
		preferred.SetService(true)
		w.awaitHolder("g1", preferred, checkFailoverTime+placementTime)
	})
}

// A prepare script that has disappeared makes a standby ineligible, but does not cost the holder its group.
func TestMissingPrepareScript(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby := runOnHolder(w, nil)
		script, _ := w.scripts.LoadAndDelete("/start")
		w.stays("g1", holder, 5*time.Second)
		if w.statusAt(holder).FaultTolerance.Nodes != 0 || !warns(holder, condition.CannotHold, standby.Name+" cannot hold g1") {
			w.Fail("status counts on a standby that cannot run prepare")
		}
		w.scripts.Store("/start", script)
		w.Within(5*time.Second, "the standby counts again", func() bool { return w.statusAt(holder).Health == api.OK })
	})
}

// The history counts the time in which a failed check kept clients from the service, whether or not the group moved.
func TestHistoryIncludesFailedChecks(t *testing.T) {
	need.Time(t)
	for name, pause := range map[string]time.Duration{"the group moves": 0, "moves are paused": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				holder, standby := useServiceCheck(w)
				mustCall(holder, api.PauseRequest{On: pause > 0})
				began := time.Now()
				holder.SetService(false)
				if pause > 0 {
					w.Sleep(pause)
					holder.SetService(true)
				}
				w.Within(checkFailoverTime, "clients are served", func() bool { return w.truthAbout("g1") != nil })
				actual := time.Since(began)
				w.Sleep(3 * time.Second)
				if last := w.why(standby, "g1").LastOutage; last == nil || last.Duration < actual-10*time.Millisecond {
					w.Fail("the service was down for %v, but the last outage is %+v", actual, last)
				}
			})
		})
	}
}

// During a pause, a holder keeps its group although it has lost its role. Status must not call the group served.
func TestHolderWithoutItsRole(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder := w.Host("a")
		w.Move("g1", holder)
		role := ServiceCheck()
		role.About = state.AboutRole
		g := groupsOf(w.setup)[0]
		g.Checks = []state.CheckUse{{Name: role.Name}}
		w.applyWithCheck(holder, g, role)
		w.Sleep(time.Second)
		mustCall(holder, api.PauseRequest{On: true})
		holder.SetService(false)
		w.Within(checkFailoverTime, "status names the check", func() bool {
			return warns(holder, condition.ServiceFailing, role.Name)
		})
	})
}

// A service check that is changed starts over, which is no outage.
func TestChangedServiceCheckIsNoOutage(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, _ := runOnHolder(w, nil)
		began := time.Now()
		spec := mustCall(holder, api.SpecRequest{})
		spec.Checks[0].Fall++
		mustCall(holder, api.ApplyRequest{Groups: spec.Groups, Checks: spec.Checks})
		w.Sleep(5 * time.Second)
		if history, _ := holder.history("g1", began); len(history.Outages) > 0 {
			w.Fail("the history has the outages %+v", history.Outages)
		}
	})
}

// After one host has died, status has one problem, and that is its failure.
func TestTheCauseComesFirst(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		enableProbes(w)
		w.Host("b").PowerOff()
		w.Sleep(recoveryTime)
		status := w.statusAt(w.Host("a"))
		isOnlyProblem := len(status.Conditions) == 1 && status.Conditions[0].Code == condition.NodeFailed
		if !isOnlyProblem || len(status.Conditions[0].Consequences) == 0 || !strings.HasPrefix(status.Summary, "b has failed.") {
			w.Fail("status says %q, with the conditions %v", status.Summary, status.Conditions)
		}
	})
}
