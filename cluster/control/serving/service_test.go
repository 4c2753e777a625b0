package serving

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// sceneWithService returns a scene in which the group web has the service check site, and the given holder.
func sceneWithService(t *testing.T, holder string, startPeriod time.Duration) *scene {
	s := newScene(t)
	site := state.Check{
		Name: "site", TCP: "10.0.0.1:80", About: state.AboutService,
		Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2, StartPeriod: startPeriod,
	}
	s.commit(clustertest.Specification([]state.Check{site}, clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "site"})))
	s.move("web", holder)
	s.step()
	return s
}

// reportCheck delivers the report of a node that has one check, and holds web if the log says so.
func (s *scene) reportCheck(node, name string, status check.Status) {
	report := health.Report{Interfaces: map[string]string{"eth0": ""}, Checks: map[string]check.Status{name: status}}
	if s.raft.View().Assignments["web"].Holder == node {
		report.Holds = map[string]uint64{"web": s.generation("web")}
	}
	s.receive(node, report)
}

// serviceIs lets some virtual time pass, after which the holder of web reports the state of its service.
func (s *scene) serviceIs(after time.Duration, result check.State) {
	time.Sleep(after)
	s.clock.advance(after)
	holder := s.raft.View().Assignments["web"].Holder
	for _, node := range []string{"a", "b"} {
		s.reportCheck(node, "site", check.Status{State: result, Holder: holder, AsClient: node != holder})
	}
	s.step()
}

// The ways in which a node competes for a group.
const (
	asUsual    = "as usual"
	lastChoice = "last choice"
	refuses    = "refuses"
)

// stance returns how this node competes for web.
func (s *scene) stance() string {
	switch status := s.reconciler.Status(); {
	case status.Refused["web"] != "":
		return refuses
	case status.Avoided["web"] != "":
		return lastChoice
	}
	return asUsual
}

// A node whose service has failed gets another try after a backoff. If the service works nowhere, that would only pass the group
// back and forth.
func TestStanceAfterAFailedService(t *testing.T) {
	for name, tt := range map[string]struct {
		atFirst, onNextHolder check.State
		after                 time.Duration
		want                  string
	}{
		"during the backoff":            {check.OK, check.OK, time.Second, refuses},
		"after the backoff":             {check.OK, check.OK, maxPrepareBackoff, lastChoice},
		"after the damping time":        {check.OK, check.OK, state.DefaultDamping, asUsual},
		"it has only ever worked here":  {check.OK, check.Failing, maxPrepareBackoff, lastChoice},
		"it has only ever worked there": {check.Starting, check.OK, maxPrepareBackoff, lastChoice},
		"it has worked nowhere":         {check.Starting, check.Failing, maxPrepareBackoff, refuses},
		"that verdict ends too":         {check.Starting, check.Failing, state.DefaultDamping, asUsual},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := sceneWithService(t, "a", state.DefaultStartPeriod)
				s.serviceIs(time.Second, tt.atFirst)
				s.serviceIs(time.Second, check.Failing)
				s.move("web", "b")
				s.step() // This step releases the group, and the next one starts the backoff.
				s.step()
				s.serviceIs(tt.after, tt.onNextHolder)
				clustertest.Diff(t, "stance", tt.want, s.stance())
			})
		})
	}
}

// A drill does not wait for a service that no script starts, unless the user has said that it starts slowly.
func TestStartPeriodInADrill(t *testing.T) {
	for name, tt := range map[string]struct {
		drilled     string
		startPeriod time.Duration
		want        string
	}{
		"a drill of another group": {"db", state.DefaultStartPeriod, asUsual},
		"the default start period": {"web", state.DefaultStartPeriod, refuses},
		"a long start period":      {"web", time.Minute, asUsual},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := sceneWithService(t, "a", tt.startPeriod)
				s.raft.View().Drill = &state.Drill{Process: clustertest.ProcessOf("b"), Groups: []string{tt.drilled}}
				s.serviceIs(time.Second, check.Starting)
				clustertest.Diff(t, "stance", tt.want, s.stance())
			})
		})
	}
}

// testOnLoopback lets this node test its service as a standby, once per second. The check passes on its own loopback address and
// on the holder's as given.
func (s *scene) testOnLoopback(runs int, here check.State, passesOnHolder bool) {
	r := s.reconciler
	r.opts.RunChecks = func(context.Context, []state.Check) map[string]check.Status {
		return map[string]check.Status{"site": {State: here}}
	}
	r.opts.RunCheckOn = func(context.Context, string, state.Check) (bool, error) { return passesOnHolder, nil }
	for range runs {
		s.serviceIs(time.Second, check.OK)
		cluster := r.opts.Health.Cluster()
		for _, g := range r.dueTests(cluster) {
			r.testLocally(context.Background(), cluster, g)
		}
	}
}

// A service need not listen on loopback, so a failure there counts against a standby only while something shows that it should.
func TestStanceAfterTestsOnLoopback(t *testing.T) {
	for name, tt := range map[string]struct {
		events func(*scene)
		want   string
	}{
		"it passes":                    {func(s *scene) { s.testOnLoopback(5, check.OK, true) }, asUsual},
		"it fails on both hosts":       {func(s *scene) { s.testOnLoopback(5, check.Failing, false) }, asUsual},
		"it passes only on the holder": {func(s *scene) { s.testOnLoopback(5, check.Failing, true) }, lastChoice},
		"it has just stopped passing": {func(s *scene) {
			s.testOnLoopback(5, check.OK, false)
			s.testOnLoopback(1, check.Failing, false)
		}, refuses},
		"it is repaired": {func(s *scene) {
			s.testOnLoopback(5, check.Failing, true)
			s.testOnLoopback(5, check.OK, true)
		}, asUsual},
		"the holder stops listening on loopback too": {func(s *scene) {
			s.testOnLoopback(5, check.Failing, true)
			s.testOnLoopback(5, check.Failing, false)
		}, asUsual},
		"the service has worked here all the same": {func(s *scene) {
			s.testOnLoopback(5, check.Failing, true)
			for _, holder := range []string{"a", "b"} {
				s.move("web", holder)
				s.testOnLoopback(5, check.Failing, true)
			}
		}, asUsual},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := sceneWithService(t, "b", state.DefaultStartPeriod)
				tt.events(s)
				clustertest.Diff(t, "stance", tt.want, s.stance())
			})
		})
	}
}
