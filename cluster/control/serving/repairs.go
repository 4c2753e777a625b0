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
	wasFailing := map[string]bool{}
	loop.Run(ctx, loop.Subscribe(r.ActiveChanged()), func() time.Duration {
		isFailing := r.failuresHere(ctx)
		for group, fails := range isFailing {
			if !fails && wasFailing[group] {
				r.services.repair(group)
				r.opts.StatusChanged.Notify()
			}
		}
		wasFailing = isFailing
		return loop.UntilTick()
	})
	return nil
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
