package serving

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// sceneWithHooks returns a scene in which the group web has been granted and its prepare script is running.
func sceneWithHooks(t *testing.T) *scene {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Prepare = &state.Hook{Path: "/prepare"}
	g.Release = &state.Hook{Path: "/release"}
	s.specify(g)
	s.move("web", "a")
	s.expectStep("while preparing")
	s.expectScript("prepare")
	return s
}

func (s *scene) expectScript(name string) {
	s.t.Helper()
	clustertest.Diff(s.t, "script", name, clustertest.Await(s.t, "a script starts", s.scriptStarted))
}

// endScript makes the running script exit.
func (s *scene) endScript(err error) {
	s.scriptResult <- err
	s.reconciler.scripts.workers.Wait()
}

// challenge assigns web to b, and lets b claim it.
func (s *scene) challenge() {
	s.assign("web", "b")
	s.challenged = map[netip.Addr]bool{firstIP: true}
}

func (s *scene) expectClaim(when string, rank int, retain bool) {
	s.t.Helper()
	clustertest.Diff(s.t, "rank and retention "+when, []any{rank, retain}, []any{s.wants[0].Rank, s.wants[0].Retain})
}

func TestPlannedMoveWaitsForTheNewHoldersClaim(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.assign("web", "b")
	s.expectStep("before b has claimed the address") // b may be dead
	s.expectClaim("while serving", 1, false)         // the former holder is now the first successor
	s.challenge()
	s.expectStep("once b has claimed it", removeFirst...)
	s.expectClaim("during the release", lease.None, false)
}

func TestStopGivesTheAddressBack(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.reconciler.SetStopping(true)
	s.expectStep("at a stop", removeFirst...)
	s.expectClaim("at a stop", lease.None, false)
	s.reconciler.SetStopping(false)
	s.expectStep("when the stop is called off", addFirst[1:]...)
	s.expectClaim("when the stop is called off", lease.Chosen, false)
}

// A node that serves nothing may still be in line. Its stop is complete only when it has withdrawn that claim.
func TestStopIsCompleteOnlyAfterAStep(t *testing.T) {
	s := newScene(t)
	s.specify(clustertest.Group("web", "10.0.0.1/24"))
	s.move("web", "b")
	s.step()
	s.reconciler.SetStopping(true)
	clustertest.Diff(t, "released before the step", false, s.reconciler.HasReleasedAll())
	s.step()
	clustertest.Diff(t, "released after the step", true, s.reconciler.HasReleasedAll())
}

func TestHandoverWaitsForTheScripts(t *testing.T) {
	for _, releaseErr := range []error{nil, errors.New("exit status 1")} {
		s := sceneWithHooks(t)
		s.endScript(nil)
		s.expectStep("after prepare", addFirst...)

		s.challenge()
		s.expectStep("before release", removeFirst...)
		s.expectScript("release")
		s.expectClaim("during release", lease.Leave, true)
		clustertest.Diff(t, "idle during release", false, s.reconciler.isIdle)

		s.endScript(releaseErr)
		s.expectStep("after release")
		s.expectClaim("after release", lease.None, false)
		clustertest.Diff(t, "idle after release", true, s.reconciler.isIdle)
		failed := condition.List(s.reconciler.Status().Conditions).Has(condition.ReleaseFailed, "web")
		clustertest.Diff(t, "failure reported", releaseErr != nil, failed)
	}
}

func TestFailedPrepareGivesTheGroupUp(t *testing.T) {
	s := sceneWithHooks(t)
	s.endScript(errors.New("no database"))
	s.expectStep("after the failure")
	s.expectScript("release")
	s.expectClaim("during release", lease.Leave, true)
	s.endScript(nil)
	s.expectStep("after release")
	s.expectClaim("after release", lease.None, false)
	why := map[string]string{"web": "its prepare script failed: no database"}
	status := s.reconciler.Status()
	clustertest.Diff(t, "ineligible", why, status.Ineligible)
	clustertest.Diff(t, "condition", true, condition.List(status.Conditions).Has(condition.PrepareFailed, "web"))

	s.clock.advance(minBackoff)
	status = s.reconciler.Status()
	clustertest.Diff(t, "ineligible after the backoff", 0, len(status.Ineligible))
	clustertest.Diff(t, "avoided after the backoff", why, status.Avoided)
	s.expectStep("in the retry")
	s.expectScript("prepare")
	s.endScript(nil)
	s.expectStep("after a success", addFirst...)
	status = s.reconciler.Status()
	clustertest.Diff(t, "problems after a success", 0, len(status.Avoided)+len(status.Conditions))
}

func TestLosingTheLeaseWaitsForNoScript(t *testing.T) {
	s := sceneWithHooks(t)
	s.gate.Shut()
	s.expectStep("during prepare")
	s.reconciler.scripts.workers.Wait() // returns only if the script is killed
	s.step()
	s.expectScript("late release")
	clustertest.Diff(t, "conditions", 0, len(s.reconciler.Status().Conditions))

	s.grantAssigned()
	s.expectStep("with a new lease")
	clustertest.Diff(t, "handovers", map[string]Handover{"web": Releasing}, s.reconciler.Active().Handovers)
	s.endScript(nil)
	s.expectStep("after the late release")
	s.expectScript("prepare")
	s.endScript(nil)
	s.expectStep("after prepare", addFirst...)
	s.gate.Shut()
	s.expectStep("while serving", removeFirst...)
	s.expectScript("late release")
	s.endScript(nil)
	s.step()
	clustertest.Diff(t, "idle", true, s.reconciler.isIdle)
}

func TestMoveDuringPrepareKillsItAndRunsRelease(t *testing.T) {
	s := sceneWithHooks(t)
	s.challenge()
	s.expectStep("to abort")
	s.expectClaim("while prepare is being killed", lease.Leave, true)
	s.reconciler.scripts.workers.Wait()
	s.expectStep("to release")
	s.expectScript("release")
	s.expectClaim("during release", lease.Leave, true)
}

func TestPrepareWaitsForTheWholeGroup(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")
	g.Prepare = &state.Hook{Path: "/prepare"}
	s.specify(g)
	s.assign("web", "a")
	s.grant("10.0.0.1")
	s.expectStep("with one grant")
	clustertest.Diff(t, "idle", true, s.reconciler.isIdle)
	s.grant("10.0.0.2")
	s.expectStep("with both grants")
	s.expectScript("prepare")
}

// A large group is given back in batches, and between them no challenge may be known.
func TestPartlyReleasedGroupIsNotServedAgain(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24", "10.0.0.2/24")
	s.challenge()
	s.step()
	s.gate.Revoke([]netip.Addr{firstIP})
	s.challenged = nil
	s.expectStep("between the batches")
}

func TestScriptFailsWhileItsGroupIsDeleted(t *testing.T) {
	s := sceneWithHooks(t)
	s.specify()
	s.endScript(errors.New("no database"))
	s.step()
	clustertest.Diff(t, "conditions", 0, len(s.reconciler.Status().Conditions))
}

// Clients are without service after a failed check, even one that only lowers the priority, so the move must not wait for a
// release script that hangs on the same fault.
func TestReleaseIsCutShortOnlyAfterAFailure(t *testing.T) {
	for name, tt := range map[string]struct {
		weight int
		result check.State
		want   time.Duration
	}{
		"a planned move":         {0, check.OK, time.Minute},
		"a check fails":          {0, check.Failing, releaseAfterFailure},
		"a weighted check fails": {-20, check.Failing, releaseAfterFailure},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				g := clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "nginx", Weight: tt.weight})
				g.Release = &state.Hook{Path: "/release"}
				s.commit(clustertest.Specification([]state.Check{clustertest.CheckNamed("nginx")}, g))
				s.move("web", "a")
				s.step()
				time.Sleep(time.Second)
				s.reportCheck("a", "nginx", check.Status{State: tt.result, Scope: check.Own})
				s.challenge()
				s.step()
				s.expectScript("release")

				began := time.Now()
				timeout := time.AfterFunc(time.Minute, func() { s.scriptResult <- nil })
				defer timeout.Stop()
				s.reconciler.scripts.workers.Wait()
				clustertest.Diff(t, "time that the script may take", tt.want, time.Since(began))
			})
		})
	}
}

// An operator who replaces a script that has failed need not wait for its verdict to end.
func TestReplacedScriptEndsItsVerdict(t *testing.T) {
	s := sceneWithHooks(t)
	s.endScript(errors.New("exit status 1"))
	s.step()
	s.move("web", "b")
	g := *s.raft.View().Groups["web"]
	g.Release = &state.Hook{Path: "/other-release"}
	s.specify(g)
	s.step()
	clustertest.Diff(t, "stance after a change of the other script", lastChoice, s.stance())

	g.Prepare = &state.Hook{Path: "/repaired"}
	s.specify(g)
	s.step()
	clustertest.Diff(t, "stance after a change of the script", asUsual, s.stance())
	clustertest.Diff(t, "ineligible", nil, s.reconciler.Status().Ineligible)
	clustertest.Diff(t, "conditions", nil, s.reconciler.Status().Conditions)
}
