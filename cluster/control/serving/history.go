package serving

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
	"vipd/vip"
)

// This file tells the history what only the reconciler knows. None of it affects what is served.

// releaseReportedFor is how long the node reports that it has released a group, and outlasts the loss of one report. A node that
// returns from a partition can get a group before it has seen that this one served it meanwhile, and would overstate the downtime.
const releaseReportedFor = 1500 * time.Millisecond

// recordTakeovers passes on the takeovers that the log has confirmed.
func (r *Reconciler) recordTakeovers(o observation, p plan, served []state.Holding) {
	// A holder reports why it yields before it releases anything, but that report may be newer than the beginning of this step.
	latest := r.opts.Health.Cluster()
	latest.State = o.view
	confirmed := r.takeovers.update(takeoverInput{
		now:           r.opts.Clock.Now(),
		view:          o.view,
		node:          o.node,
		waiting:       p.allocation.Waiting,
		served:        served,
		preparing:     r.handovers.groupsIn(waiting, preparing),
		leaving:       p.leaving,
		downtimeSince: r.opts.MaxDowntime,
		quorumLoss:    r.opts.LastLoss(),
		heldElsewhere: o.heldElsewhere,
		whyYielded:    yieldReasons(latest, o.groups),
	})
	if len(confirmed) > 0 {
		r.opts.RecordTakeovers(confirmed)
	}
}

// yieldReasons returns a function that says why the assigned holder of a group reports that it is ineligible, or returns a zero
// Reason. It rates each holder once, because all groups of a large set arrive in the same step.
func yieldReasons(cluster health.Cluster, groups map[string]*state.Group) func(group string) state.Reason {
	byHolder := map[string]placement.NodeHealth{}
	return func(group string) state.Reason {
		holder := cluster.State.Assignments[group].Holder
		fitness, isRated := byHolder[holder]
		if !isRated {
			fitness = cluster.HealthFor(holder, groups)
			byHolder[holder] = fitness
		}
		why := cmp.Or(fitness.Ineligible[group], fitness.Refused[group])
		switch {
		case why == "":
			return state.Reason{}
		case fitness.OtherRole[group]:
			return state.Reason{Cause: state.LacksRole, Node: holder, Detail: why}
		}
		return state.Reason{Cause: state.NodeUnhealthy, Node: holder, Detail: why}
	}
}

// noteReleases records the groups that worked on this node until this step. served has those that stay. A group with a
// service has stopped working before its unit has.
func (r *Reconciler) noteReleases(o observation, served []state.Holding) {
	loss := r.opts.LastLoss()
	wasStalled := loss.Until == 0 && loss.Why.Cause == state.DaemonStalled && !r.Active().WithoutLease
	if wasStalled || (o.leaseAcquiredAt.After(o.now) && o.fallback == nil) {
		return // The fence closed some time ago.
	}
	released := maps.Clone(r.Active().Groups)
	for _, h := range served {
		delete(released, h.Group)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for name := range released {
		isFit := o.fitness.Ineligible[name] == "" && o.fitness.Refused[name] == ""
		if g := o.groups[name]; g != nil && g.Service == "" && isFit && !o.hasFailingCheck(g) {
			r.releasedAt[name] = o.now
		}
	}
}

// recentReleases returns [Status.Released]. The caller holds mu.
func (r *Reconciler) recentReleases() map[string]time.Duration {
	now := r.opts.Clock.Now()
	ages := map[string]time.Duration{}
	for group, at := range r.releasedAt {
		if ages[group] = now.Sub(at); ages[group] > releaseReportedFor {
			delete(ages, group)
			delete(r.releasedAt, group)
		}
	}
	return ages
}

// revokedGroups returns the served groups whose addresses the lease has removed since the last step, sorted.
func (r *Reconciler) revokedGroups() (groups []string) {
	view := r.opts.Health.Cluster().State
	onHost := map[netip.Addr]bool{}
	for _, ip := range vip.IPs(r.opts.Server.OnHost()) {
		onHost[ip] = true
	}
	for name := range r.Active().Groups {
		if g := view.Groups[name]; g != nil && !slices.ContainsFunc(g.IPs(), func(ip netip.Addr) bool { return onHost[ip] }) {
			groups = append(groups, name)
		}
	}
	slices.Sort(groups)
	return groups
}

// recordInterruptions tells the history of the revoked groups that were granted again before a step could report their loss.
func (r *Reconciler) recordInterruptions(revoked []string, since uptime.Instant) {
	now := r.opts.Clock.Now()
	var resumed []Takeover
	for _, group := range revoked {
		if generation := r.Active().Groups[group]; generation != 0 {
			resumed = append(resumed, Takeover{Group: group, Generation: generation, At: now, Gap: now.Sub(since), Continues: true})
		}
	}
	if len(resumed) > 0 {
		r.opts.RecordTakeovers(resumed)
	}
}
