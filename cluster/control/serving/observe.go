package serving

import (
	"slices"
	"sync"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

func (r *Reconciler) observe(cluster health.Cluster) observation {
	view := cluster.State
	o := observation{
		now:             cluster.Now,
		view:            view,
		node:            r.opts.Self.Node,
		self:            r.opts.Self.EntryIn(view),
		stopping:        r.stopping.Load(),
		deadLinks:       map[string]bool{},
		suspended:       r.scripts.suspended(),
		scripts:         r.handovers.inProgress(),
		served:          r.Active().Groups,
		fallback:        r.opts.Fallback.Priorities(),
		granted:         r.opts.Gate.Granted(),
		challenged:      r.opts.Lease.Challenged(),
		leaseAcquiredAt: r.opts.Lease.Status().AcquiredAt,
		hasFailingCheck: func(g *state.Group) bool { return cluster.Own().FailingCheck(view, g) != "" },
		heldElsewhere:   func(group string, after uptime.Instant) bool { return heldElsewhere(cluster, group, after) },
		guardedByAll:    func(specIndex uint64) bool { return r.opts.GuardedByAll(view, specIndex) },
	}
	o.groups = r.relevant.update(view, o.node, o.granted)
	for name := range o.fallback {
		if g := view.Groups[name]; g != nil {
			o.groups[name] = g
		}
	}
	if o.mayHoldGroups() {
		o.fitness = cluster.HealthFor(cluster.Self, o.groups)
	}
	o.hasOutdatedHolder = sync.OnceValue(func() bool { return hasOutdatedHolder(cluster) })
	o.hasFitSuccessor = fitSuccessors(cluster, o.groups)
	// Looking up an interface that is not monitored yet is slow, so each is looked up once.
	for _, g := range o.groups {
		for _, address := range g.Addresses {
			if _, known := o.deadLinks[address.Interface]; !known {
				o.deadLinks[address.Interface] = r.opts.LinkHealth(address.Interface).Dead
			}
		}
	}
	return o
}

// fitSuccessors returns a function that reports whether a peer in line for one of the groups is fit for it.
func fitSuccessors(cluster health.Cluster, groups map[string]*state.Group) func(*state.Group) bool {
	fitness := map[string]placement.NodeHealth{}
	return func(g *state.Group) bool {
		return slices.ContainsFunc(cluster.State.Assignments[g.Name].Next, func(name string) bool {
			node := cluster.State.Nodes[name]
			if name == cluster.Self || !node.Live() || !cluster.IsCurrent(name) || cluster.Report(name).NoLease {
				return false
			}
			if _, isKnown := fitness[name]; !isKnown {
				fitness[name] = cluster.HealthFor(name, groups)
			}
			return isFit(node, fitness[name], g)
		})
	}
}

// heldElsewhere reports whether a peer's report that arrived after the given instant lists the group as held.
func heldElsewhere(cluster health.Cluster, group string, after uptime.Instant) bool {
	for node, report := range cluster.Reports() {
		if node != cluster.Self && report.Holds[group] != 0 && cluster.ReportedAt(node).After(after) {
			return true
		}
	}
	return false
}

// hasOutdatedHolder reports whether a running peer holds groups, and has not acted on the current specification.
func hasOutdatedHolder(cluster health.Cluster) bool {
	for node, report := range cluster.Current() {
		if node != cluster.Self && len(report.Holds) > 0 && report.SpecIndex < cluster.State.SpecIndex {
			return true
		}
	}
	return false
}
