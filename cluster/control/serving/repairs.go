package serving

import (
	"context"
	"maps"
	"slices"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// The only real test of a host's service is to give it the group, and clients pay for one that fails. So a host whose service has
// failed also runs the service checks against its loopback address. That cannot see every fault, and a service need not listen
// there, so only two results count:
//
//   - The checks fail here but pass on the holder's loopback address. The service is still broken.
//   - The checks have failed here, and pass now. The service has been repaired.

// localTest is what the runs on the loopback address have shown since a group left this node.
type localTest struct {
	next         time.Time
	hasFailed    bool
	passingSince time.Time
}

// WatchRepairs tests the services that have failed on this node, without their addresses, until ctx ends.
func (r *Reconciler) WatchRepairs(ctx context.Context) error {
	tests := map[string]*localTest{} // by group
	loop.Run(ctx, loop.Subscribe(r.ActiveChanged()), func() time.Duration {
		cluster := r.opts.Health.Cluster()
		failed := r.services.failedEarlier(cluster)
		maps.DeleteFunc(tests, func(group string, _ *localTest) bool { return failed[group] == nil })
		var due []*state.Group
		for _, group := range slices.Sorted(maps.Keys(failed)) {
			if tests[group] == nil {
				tests[group] = &localTest{}
			}
			if time.Until(tests[group].next) < loop.Tick/2 {
				due = append(due, failed[group])
			}
		}
		run := func(g *state.Group) bool { return r.testLocally(ctx, cluster, g, tests[g.Name]) }
		for _, changed := range loop.Parallel(due, run) {
			if changed {
				r.opts.StatusChanged.Notify()
			}
		}
		return loop.UntilTick()
	})
	return nil
}

// testLocally runs the service checks of a group once, and reports whether that has changed the node's status.
func (r *Reconciler) testLocally(ctx context.Context, cluster health.Cluster, g *state.Group, test *localTest) (changed bool) {
	view := cluster.State
	var checks []state.Check
	var interval, riseTime time.Duration
	for _, name := range view.ServiceChecks(g) {
		local, exists := view.CheckToRun(name).OnThisHost(g)
		if !exists {
			return false
		}
		checks = append(checks, local)
		interval = max(interval, local.Interval)
		riseTime = max(riseTime, time.Duration(local.Rise)*local.Interval)
	}
	test.next = time.Now().Add(interval)
	results := r.opts.RunChecks(ctx, checks)

	switch i := slices.IndexFunc(checks, func(c state.Check) bool { return results[c.Name].State != check.OK }); {
	case i >= 0:
		test.hasFailed, test.passingSince = true, time.Time{}
		// A service that a script starts, or that is not tested at a VIP, may well run on the holder alone.
		mayBeStopped := g.StartsService() || !view.Checks[checks[i].Name].Targets(g)
		return !mayBeStopped && !r.services.isConfirmed(g.Name) &&
			r.opts.PassesOn(ctx, cluster.HolderOf(g.Name), checks[i]) && r.services.confirm(g.Name)
	case !test.hasFailed:
	case test.passingSince.IsZero():
		test.passingSince = time.Now()
	case time.Since(test.passingSince) > riseTime+loop.Tick/2: // If all hosts were repaired at once, the holder has reported it by now.
		test.hasFailed = false
		return r.services.repair(g.Name)
	}
	return false
}
