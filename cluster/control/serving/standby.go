package serving

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// holderTimeout is how long the holder may take to run a check for a standby.
const holderTimeout = check.OnceTimeout + time.Second

// standbyTests has the [loopbackTest] of each group. It is safe for concurrent use.
type standbyTests struct {
	mu     sync.Mutex
	groups map[string]*loopbackTest
}

// localChecks returns the service checks of a group in the form that needs no virtual IP, or nil if there is none.
func localChecks(view *state.State, g *state.Group) (checks []state.Check) {
	for _, name := range view.ServiceChecks(g) {
		local, exists := view.CheckToRun(name).OnThisHost(g)
		if !exists {
			return nil
		}
		checks = append(checks, local)
	}
	return checks
}

// runsOnStandbys reports whether a group's service is expected to work without the group. One that a script starts, or that is not
// checked at a VIP, may well run on the holder alone.
func runsOnStandbys(view *state.State, g *state.Group) bool {
	names := view.ServiceChecks(g)
	isElsewhere := func(name string) bool { return !view.Checks[name].Targets(g) }
	return len(names) > 0 && !g.StartsService() && !slices.ContainsFunc(names, isElsewhere)
}

// of returns the test of a group. It starts over when the checks change, and is nil if they cannot run here. The caller holds mu.
func (s *standbyTests) of(view *state.State, g *state.Group) *loopbackTest {
	checks := localChecks(view, g)
	switch t := s.groups[g.Name]; {
	case len(checks) == 0:
		delete(s.groups, g.Name)
	case t == nil || !slices.EqualFunc(t.checks, checks, func(a, b state.Check) bool { return a.Same(&b) }):
		s.groups[g.Name] = &loopbackTest{checks: checks, trust: health.ProbationTime(g)}
	}
	return s.groups[g.Name]
}

// servicesOf returns the groups with a service check that a node may hold, sorted.
func servicesOf(view *state.State, node string) (groups []*state.Group) {
	for name, c := range view.Checks {
		if c.About == state.AboutService {
			groups = append(groups, view.Catalog().ByCheck[name]...)
		}
	}
	slices.SortFunc(groups, func(a, b *state.Group) int { return cmp.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(slices.Compact(groups), func(g *state.Group) bool { return !g.Allows(view.Nodes[node]) })
}

// TestAsStandby tests the services of the groups that other nodes hold, until ctx ends.
func (r *Reconciler) TestAsStandby(ctx context.Context) error {
	loop.Run(ctx, loop.Subscribe(r.ActiveChanged().Later()), func() time.Duration {
		cluster := r.opts.Health.Cluster()
		for _, changed := range loop.Parallel(r.dueTests(cluster), func(g *state.Group) bool { return r.testLocally(ctx, cluster, g) }) {
			if changed {
				r.opts.StatusChanged.Notify()
			}
		}
		return loop.UntilTick()
	})
	return nil
}

// dueTests returns the groups whose service has to be tested now.
func (r *Reconciler) dueTests(cluster health.Cluster) (due []*state.Group) {
	view, s := cluster.State, &r.standby
	served, failed := r.Active().Groups, r.services.failedEarlier()
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.groups, func(name string, _ *loopbackTest) bool { return view.Groups[name] == nil })
	for _, g := range servicesOf(view, cluster.Self) {
		switch t := s.of(view, g); {
		case t == nil:
		case served[g.Name] != 0:
			// What the holder's own check says overrules the runs on loopback, which begin afresh when the group leaves.
			if health.ServiceVerdictOf(view, g, cluster.Self, cluster.Current()).Own.State == check.OK {
				t.isBlind = t.isBlind || (t.failures > 0 && t.passingSince.IsZero())
				t.failures, t.passedAt, t.nextAt = 0, time.Time{}, time.Time{}
			}
		case time.Until(t.nextAt) < loop.Tick/2 && (runsOnStandbys(view, g) || failed[g.Name]):
			due = append(due, g)
		}
	}
	return due
}

// testLocally runs the service checks of a group once, and reports whether that may have changed the node's status.
func (r *Reconciler) testLocally(ctx context.Context, cluster health.Cluster, g *state.Group) (changed bool) {
	view, s := cluster.State, &r.standby
	s.mu.Lock()
	t := s.of(view, g)
	before := *t
	s.mu.Unlock()

	results := r.opts.RunChecks(ctx, t.checks)
	i := slices.IndexFunc(t.checks, func(c state.Check) bool { return results[c.Name].State != check.OK })
	var passesOnHolder, hasHolderRun bool
	// A failure that counts by itself must not wait for the holder. If that shares the fault, it is about to give the group up.
	needsHolder := i >= 0 && !before.hasJustWorked(time.Now())
	if holder := cluster.HolderOf(g.Name); needsHolder && holder != "" && runsOnStandbys(view, g) && !failsOnHolder(cluster, g) {
		ctx, cancel := context.WithTimeout(ctx, holderTimeout)
		defer cancel()
		passes, err := r.opts.RunCheckOn(ctx, holder, t.checks[i])
		passesOnHolder, hasHolderRun = passes, err == nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	now, slowest := time.Now(), slowestOf(t.checks)
	t.nextAt = now.Add(slowest.Interval)
	if hasHolderRun {
		t.ranOnHolder(passesOnHolder, slowest.Fall)
	}
	if i >= 0 {
		t.failed(fmt.Sprintf("%s, on its loopback address (%s)", t.checks[i].Name, cmp.Or(results[t.checks[i].Name].Text, "no response")))
	} else if t.passed(now, slowest.Fall, time.Duration(slowest.Rise)*slowest.Interval+loop.Tick/2) {
		r.services.repair(g.Name)
		return true
	}
	return t.isBroken(now) != before.isBroken(now) || t.isPending() != before.isPending()
}

// slowestOf returns the longest interval, and the highest rise and fall, of some checks.
func slowestOf(checks []state.Check) (slowest state.Check) {
	for _, c := range checks {
		slowest.Interval, slowest.Rise, slowest.Fall = max(slowest.Interval, c.Interval), max(slowest.Rise, c.Rise), max(slowest.Fall, c.Fall)
	}
	return slowest
}

// doubts reports whether the tests give reason not to wait for the service of a group that has just arrived. Either the service
// was known not to work here, or nothing showed that it runs and the previous holder could have kept the group.
func (s *standbyTests) doubts(view *state.State, g *state.Group) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.of(view, g)
	if t == nil || t.failures == 0 || !t.passingSince.IsZero() || !runsOnStandbys(view, g) {
		return false
	}
	cause := view.Assignments[g.Name].Reason.Cause
	isPreemption := cause == state.ForPriority || cause == state.ForApart || cause == state.ForBalance
	return t.isBroken(time.Now()) || (isPreemption && !startsSlowly(view, g))
}

// addTo adds what the tests say against this node to its status.
func (s *standbyTests) addTo(status *Status, cluster health.Cluster) {
	view := cluster.State
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range servicesOf(view, cluster.Self) {
		holder := view.Assignments[g.Name].Holder
		if holder == "" || holder == cluster.Self || status.Groups[g.Name] != 0 || !runsOnStandbys(view, g) {
			continue
		}
		switch t := s.of(view, g); {
		case t == nil:
		case t.isBroken(time.Now()):
			status.Avoided[g.Name] = "its service fails check " + t.why
			// The holder keeps the group through a failure that both share. A later try costs little, and finds what loopback hides.
			if t.hasJustBroken(time.Now()) {
				status.Refused[g.Name] = status.Avoided[g.Name]
			}
			if t.failures >= slowestOf(t.checks).Fall {
				status.FailsOnLoopback = append(status.FailsOnLoopback, g.Name)
				status.Conditions = append(status.Conditions, condition.OfNode(condition.CheckFailing, cluster.Self, t.why))
			}
		case t.isPending() && g.PriorityOn(cluster.Self) > g.PriorityOn(holder):
			status.Avoided[g.Name] = "it has not tested its service yet"
		}
	}
}
