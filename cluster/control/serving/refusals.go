package serving

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/vip"
)

// maxRefusalBackoff is the longest time for which the node does not preempt a group whose addresses the kernel refused.
const maxRefusalBackoff = 10 * time.Minute

// recordRefusals starts a backoff for each group with an address that the kernel refused.
func (r *Reconciler) recordRefusals(served []state.Holding, outcome vip.Outcome) {
	if len(outcome.Failed) > 0 {
		r.retries++
	} else {
		r.retries = 0
	}
	problems := refusedGroups(served, outcome)
	now := r.opts.Clock.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range served {
		problem, refused := problems[h.Group]
		switch {
		case refused && r.refusals.fail(h.Group, problem, now):
			r.opts.Log.Warn("the kernel refused an address", "group", h.Group, "problem", problem)
			r.opts.StatusChanged.Notify()
		case !refused && r.refusals.succeed(h.Group):
			r.opts.Log.Info("the kernel has accepted all addresses of the group", "group", h.Group)
			r.opts.StatusChanged.Notify()
		}
	}
}

// refusedGroups describes, by group, an address that the kernel refused. It ignores interfaces that are missing or
// have IPv6 off: the health report covers those, and recovers as soon as they do.
func refusedGroups(served []state.Holding, outcome vip.Outcome) map[string]string {
	if len(outcome.Failed) == 0 {
		return nil
	}
	groupOf := map[vip.ID]string{}
	for _, h := range served {
		for _, a := range addressesOf(h) {
			groupOf[a.ID()] = h.Group
		}
	}
	problems := map[string]string{}
	for _, f := range outcome.Failed {
		hasNoIPv6 := f.Address.Prefix.Addr().Is6() && errors.Is(f.Err, syscall.EACCES)
		if group, ok := groupOf[f.Address.ID()]; ok && !errors.Is(f.Err, vip.ErrNoInterface) && !hasNoIPv6 {
			problems[group] = fmt.Sprintf("%s on %s: %v", f.Address.Prefix.Addr(), f.Address.Interface, f.Err)
		}
	}
	return problems
}

// addRefusals adds the groups with an address that the kernel has refused. The caller holds mu.
func (r *Reconciler) addRefusals(s *Status, view *state.State) {
	now := r.opts.Clock.Now()
	for name, reason := range r.refusals.running(now) {
		if g := view.Groups[name]; g != nil && r.refusals.age(name, now) < health.ProbationTime(g) {
			s.Refused[name] = reason
		} else {
			s.OnProbation = append(s.OnProbation, name)
		}
	}
}
