package serving

import (
	"context"
	"maps"
	"slices"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// WatchRepairs tests this node's own service while that of a group fails on every host, until ctx ends. Moving the group is the
// only real test, and becomes rare in a long outage, so clients would otherwise wait for minutes after a repair.
//
// Only a change from failing to passing counts, because a test without the address cannot see every fault.
func (r *Reconciler) WatchRepairs(ctx context.Context) error {
	// repairedAt has the groups that have failed here, with the time since which they pass, or zero.
	repairedAt := map[string]time.Time{}
	loop.Run(ctx, loop.Subscribe(r.ActiveChanged()), func() time.Duration {
		view := r.opts.Health.Cluster().State
		isFailing := r.failuresHere(ctx)
		maps.DeleteFunc(repairedAt, func(group string, _ time.Time) bool {
			_, isStranded := isFailing[group]
			return !isStranded || view.Groups[group] == nil
		})
		for group, fails := range isFailing {
			switch since, hasFailed := repairedAt[group]; {
			case fails:
				repairedAt[group] = time.Time{}
			case !hasFailed:
			case since.IsZero():
				repairedAt[group] = time.Now()
			case time.Since(since) > riseTime(view, view.Groups[group]): // The holder would have noticed a repair of all hosts.
				delete(repairedAt, group)
				r.services.repair(group)
				r.opts.StatusChanged.Notify()
			}
		}
		return loop.UntilTick()
	})
	return nil
}

// riseTime returns how long a group's service checks take to notice a repair, and half a tick for the report.
func riseTime(view *state.State, g *state.Group) (longest time.Duration) {
	for _, c := range serviceChecks(view, g) {
		longest = max(longest, time.Duration(c.Rise)*c.Interval)
	}
	return longest + loop.Tick/2
}

// failuresHere reports, for each stranded group, whether a service check fails on this host without the group's addresses.
func (r *Reconciler) failuresHere(ctx context.Context) map[string]bool {
	cluster := r.opts.Health.Cluster()
	view := cluster.State
	groups := r.services.stranded(cluster)
	checks := map[string]state.Check{}
	for _, g := range groups {
		for _, name := range view.ServiceChecks(g) {
			if local, exists := view.CheckToRun(name).OnThisHost(g); exists {
				checks[name] = local
			}
		}
	}
	if len(checks) == 0 {
		return nil
	}
	results := r.opts.RunChecks(ctx, slices.Collect(maps.Values(checks)))
	isFailing := map[string]bool{}
	for _, g := range groups {
		isFailing[g.Name] = slices.ContainsFunc(view.ServiceChecks(g), func(name string) bool { return results[name].State != check.OK })
	}
	return isFailing
}
