package serving

import (
	"context"
	"maps"
	"slices"
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/vip"
)

// execute carries out a plan. The order matters: a release script starts only after its addresses are gone.
func (r *Reconciler) execute(o observation, p plan, actions handoverActions) lease.Update {
	for _, group := range actions.abort {
		r.scripts.abort(group)
	}
	for _, group := range actions.hurry {
		r.scripts.hurry(group)
	}
	r.opts.Lease.Claim(p.wants(func(group string) bool { return r.handovers.retains(o.groups[group]) }))
	update := r.opts.Server.Serve(addressesOf(actions.serve...))
	if update.Restored {
		r.restoredAt = time.Now()
	}
	r.streams.follow(o.view, r.opts.Server.OnHost(), update.Restored)
	r.recordRefusals(actions.serve, update.Outcome)
	r.unreleased.set(r.handovers.unreleased)
	r.lastHolders = lastHolders(o.view, o.node, r.handovers.groupsIn(preparing, serving), r.lastHolders)
	for _, g := range actions.prepare {
		arrival := Arrival{LastHolder: r.lastHolders[g.Name]}
		if a := o.view.Assignments[g.Name]; a.Holder == o.node && o.fallback == nil {
			arrival.Token = a.Generation
		}
		r.scripts.startPrepare(g, arrival, func(ctx context.Context) {
			r.streams.beforePrepare(ctx, g)
			r.unreleased.await()
		})
	}
	for _, g := range actions.release {
		r.scripts.startRelease(g, o.hasFailed(g))
	}
	for _, g := range actions.cleanUp {
		r.scripts.startLateRelease(g)
	}
	return update
}

// executeUnits starts the units of the served groups and stops all others. It returns the groups that are waiting for that.
func (r *Reconciler) executeUnits(
	own health.Report, o observation, p plan, served []state.Holding, update lease.Update,
) map[string]Handover {
	// A unit does not wait for an address that the kernel refuses, because the node is then the group's last resort.
	isMissing := func(a state.Address) bool {
		isRefused := func(f vip.Failure) bool { return f.Address.Prefix == a.Prefix }
		return !update.Has(a.Prefix.Addr()) && !slices.ContainsFunc(update.Outcome.Failed, isRefused)
	}
	// A unit is killed an eighth of a lease before the end, and must not start again for that moment.
	isLeaseEnding := r.opts.Lease.Status().Expiry.Sub(r.opts.Clock.Now()) < o.view.Profile.Lease/4
	return r.units.step(o.view, func(g *state.Group) unitInput {
		in := unitInput{group: g, isFinal: r.opts.Self.IsRegisteredIn(o.view)}
		if g == nil {
			return in
		}
		in.shouldRun = !p.leaving[g.Name] && slices.ContainsFunc(served, func(h state.Holding) bool { return h.Group == g.Name })
		in.mayStart = in.shouldRun && !isLeaseEnding && !slices.ContainsFunc(g.Addresses, isMissing)
		in.hasFailed = own.Checks[g.UnitCheck()].State == check.Failing && o.view.Paused == nil // A pause is for maintenance.
		in.isUrgent = o.hasFailed(g)
		return in
	})
}

// allHandovers adds what the units are doing to what the scripts are.
func (r *Reconciler) allHandovers(ofUnits map[string]Handover) map[string]Handover {
	all := r.handovers.inProgress()
	maps.Copy(all, ofUnits)
	return all
}
