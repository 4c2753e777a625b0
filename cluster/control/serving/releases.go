package serving

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/vip"
)

// A node that returns from a partition can get a group before it has seen that another one served it meanwhile. That node's
// report tells it, so that the history has the right downtime.

// releaseReportedFor outlasts the loss of one report.
const releaseReportedFor = 1500 * time.Millisecond

// noteReleases records the groups that worked on this node until this step. served has those that stay.
func (r *Reconciler) noteReleases(o observation, served []state.Holding) {
	if o.leaseAcquiredAt.After(o.now) && o.fallback == nil {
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
		if g := o.groups[name]; g != nil && isFit && !o.hasFailingCheck(g) {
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
func (r *Reconciler) recordInterruptions(revoked []string, since promise.Instant) {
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
