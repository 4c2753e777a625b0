package admin

import (
	"fmt"
	"maps"
	"slices"

	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
	"vipd/cluster/wiring"
)

// checksToTry returns the new and changed checks of groups that have a holder now. The checks of a new group are not tried,
// because its service may be started later. after is the state with the proposed specification.
func (r *review) checksToTry(after *state.State) (checks []state.Check) {
	isSeen := map[string]bool{}
	for _, g := range r.changed {
		for _, use := range g.Checks {
			if r.holderOf(&g) == "" || isSeen[use.Name] {
				continue
			}
			isSeen[use.Name] = true
			if c := after.CheckToRun(use.Name); r.view.Checks[c.Name] == nil || !c.Same(new(r.view.CheckToRun(c.Name))) {
				checks = append(checks, c)
			}
		}
	}
	return checks
}

// mayTry reports whether the result of a check on a node would say something about the proposed specification. holds has the
// groups that the node serves now.
func (r *review) mayTry(after *state.State, c *state.Check, node string, holds map[string]uint64) bool {
	if c.About != state.AboutService {
		return after.UsedOn(node, c.Name)
	}
	return slices.ContainsFunc(after.Catalog().ByCheck[c.Name], func(g *state.Group) bool {
		// The service cannot work yet if it needs a new address, or if a new script or unit starts it.
		current := r.view.Groups[g.Name]
		return current != nil && !startsSomethingNew(current, g) && holds[g.Name] != 0 && c.Targets(g) == c.Targets(current)
	})
}

// startsSomethingNew reports whether next has a unit, or a script of its own, that current does not have.
func startsSomethingNew(current, next *state.Group) bool {
	added := next.Scripts()
	for _, old := range current.Scripts() {
		maps.DeleteFunc(added, func(_ string, s *state.ScriptCheck) bool { return s.Path == old.Path })
	}
	return len(added) > 0 || current.Service != next.Service
}

// warnOfUnfinished names the checks that were tried without a result, because their timeout is longer than an operator waits.
func (r *review) warnOfUnfinished(checks []state.Check, requests map[string]wiring.PreflightRequest) {
	for _, c := range checks {
		nodes := slices.DeleteFunc(slices.Sorted(maps.Keys(r.hosts)), func(node string) bool {
			_, hasResult := r.hosts[node].Checks[c.Name]
			return hasResult || !slices.ContainsFunc(requests[node].Checks, func(tried state.Check) bool { return tried.Name == c.Name })
		})
		if len(nodes) > 0 {
			r.warnings.add("check %s has not finished on %s within %s, so it is unknown whether it passes; "+
				"`vipctl checks` shows its results", c.Name, condition.Enumerate(nodes), check.OnceTimeout)
		}
	}
}

// checkService refuses a new service check that fails on the group's holder, because it would move a group that may be working.
func (r *review) checkService(after *state.State, g *state.Group) {
	holder := r.holderOf(g)
	for _, name := range after.ServiceChecks(g) {
		if result := r.hosts[holder].Checks[name]; result.State == check.Failing {
			problem := fmt.Sprintf("check %s fails on %s, which holds %s (%s)", name, holder, g.Name, result.Text)
			r.doc.Add(r.groupKey(g), problem, "fix that first; "+forceHint)
		}
	}
}

// passSomewhere reports whether a check that the hosts have tried has passed on one of them.
func (f hostFacts) passSomewhere(name string) bool {
	for _, host := range f {
		if host.Checks[name].State == check.OK {
			return true
		}
	}
	return false
}
