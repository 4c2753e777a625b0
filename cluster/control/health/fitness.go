package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"vipd/cluster/control/check"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
)

// Health returns the node's fitness for every group.
func (r Report) Health(view *state.State) placement.NodeHealth {
	if r.hasOnlyChecks(view) {
		return r.HealthFor(view, view.Catalog().Checked)
	}
	return r.HealthFor(view, view.Groups)
}

// HasWorkingInterface reports whether the node has reported on an interface, and has found no problem with it.
func (r Report) HasWorkingInterface(name string) bool {
	problem, reported := r.Interfaces[name]
	return reported && problem == ""
}

// hasOnlyChecks reports whether nothing but checks can count against the node. That is true of most nodes, and saves
// going through a thousand groups for each of them.
func (r Report) hasOnlyChecks(view *state.State) bool {
	for name := range view.Catalog().ByInterface {
		if !r.HasWorkingInterface(name) {
			return false
		}
	}
	problems := len(r.GroupProblems) + len(r.Avoided) + len(r.Blackholed) + len(r.NoIPv6) + len(r.Ports) +
		len(r.IsolatedOn) + len(r.NoTraffic) + len(r.Degraded) + len(r.LosesFrames) + len(r.BadCables) + len(r.Defers)
	return problems == 0 && !r.Disk.Hangs
}

// HealthFor is Health for some of the groups. Every field that it scores must also appear in hasOnlyChecks.
func (r Report) HealthFor(view *state.State, groups map[string]*state.Group) placement.NodeHealth {
	h := placement.NodeHealth{
		Incarnation: r.Incarnation,
		Unfit:       r.Unfit,
		Stopping:    r.Stopping,
		Ineligible:  map[string]string{},
		OtherRole:   map[string]bool{},
		Unknown:     map[string]string{},
		Adjust:      map[string]placement.Adjustment{},
		Refused:     map[string]string{},
		Damped:      map[string]string{},
	}
	h.Flapping = r.Flaps
	h.Scripts = r.Scripts
	maps.Copy(h.Refused, r.Refused)
	for name, g := range groups {
		if reason := r.Avoided[name]; reason != "" {
			h.Damped[name] = reason
		}
		if problem := r.GroupProblems[name]; problem != "" {
			h.Ineligible[name] = problem
		}
		if reason := r.Defers[name]; reason != "" {
			h.Unknown[name] = reason
		}
		blackhole, found := r.Blackholed[name]
		// The group may have been assigned to a node that cannot learn of it, and only gets it if this one yields.
		isHandingOver := blackhole.For > 0 && r.Holds[name] != 0
		switch {
		case !found:
		case !blackhole.Everywhere && (blackhole.Generation == view.Assignments[name].Generation || isHandingOver):
			h.Refused[name] = blackhole.Why
		default:
			h.Damped[name] = blackhole.Why
		}
		r.scoreInterfaces(g, r.Holds[name] != 0 && view.Catalog().Sticky[name] != nil, h)
		if r.Disk.Hangs {
			h.Damped[name] = "its disk hangs"
		}
		r.scoreChecks(view, g, h)
		r.scoreLinks(g, h)
	}
	return h
}

// dampWithoutLease makes a node that has no lease the last choice for the groups of other nodes. The leader does not
// declare such a node failed if its renewals still arrive, as they do when a firewall drops only its input, but the
// node could not take a group over.
func dampWithoutLease(view *state.State, node string, h placement.NodeHealth) {
	for name, assignment := range view.Assignments {
		if assignment.Holder != node && assignment.Holder != "" {
			h.Damped[name] = "it has no lease"
		}
	}
}

// defaultLinkWeight is what each lost link of a bond costs if the group has no link_weight.
const defaultLinkWeight = 10

// scoreLinks subtracts the group's link_weight for each lost link of the bonds below its addresses. A bond counts once,
// however many addresses or VLANs are on it.
func (r Report) scoreLinks(g *state.Group, h placement.NodeHealth) {
	weight := defaultLinkWeight
	if g.LinkWeight != nil {
		weight = *g.LinkWeight
	}
	counted := map[string]bool{}
	for _, address := range g.Addresses {
		d := r.Degraded[address.Interface]
		by := -d.Missing * weight
		if by == 0 || counted[d.Link] {
			continue
		}
		counted[d.Link] = true
		change := placement.Adjustment{By: by, Deficit: -by}
		if g.LinkWeight == nil {
			change = placement.Adjustment{By: by, Mild: by} // by default, one lost cable does not move the group
		}
		adjust(h, g.Name, change, d.Why)
	}
}

// scoreInterfaces leaves a sticky group with its holder for as long as no other node can take it; see shared_fault.go.
func (r Report) scoreInterfaces(g *state.Group, sticks bool, h placement.NodeHealth) {
	for _, address := range g.Addresses {
		name := address.Interface
		problem, reported := r.Interfaces[name]
		if !reported {
			h.Unknown[g.Name] = "it has not reported on interface " + name + " yet"
		}
		switch {
		case sticks && slices.Contains(r.JustFailed, name):
			continue
		case sticks && problem != "":
			h.Refused[g.Name] = problem
			continue
		case problem != "" && h.Ineligible[g.Name] == "":
			h.Ineligible[g.Name] = problem
		}
		if slices.Contains(r.NoIPv6, name) && address.Prefix.Addr().Is6() {
			h.Refused[g.Name] = "IPv6 is off on its interface " + name
		}
		// The addresses may still work there, depending on the routes, so the node remains a last resort.
		if master := r.Ports[name]; master != "" {
			h.Refused[g.Name] = fmt.Sprintf("its interface %s is a port of %s, which receives its traffic", name, master)
		}
		if slices.Contains(r.BadCables, name) {
			h.Refused[g.Name] = "its link on " + name + " loses many frames"
		}
		if _, isolated := r.IsolatedOn[name]; isolated {
			h.Refused[g.Name] = "it is isolated from the other nodes on its interface " + name + because(r.NoUplink[name])
		}
		if slices.Contains(r.LosesFrames, name) {
			h.Damped[g.Name] = "frames get lost on " + name + " between it and the other hosts"
		}
		if since, found := r.NoTraffic[name]; found {
			h.Damped[g.Name] = fmt.Sprintf("its interface %s has had its carrier for %d s, and has received nothing yet",
				name, since)
		}
	}
}

func (r Report) scoreChecks(view *state.State, g *state.Group, h placement.NodeHealth) {
	for _, u := range g.Checks {
		c := view.Checks[u.Name]
		status := r.Checks[u.Name]
		switch {
		case c == nil:
		case c.About == state.AboutService:
			// The holder may keep the group if no other node can take it. A client's result moves nothing.
			if status.State == check.Failing && r.Holds[g.Name] != 0 && !status.AsClient {
				h.Refused[g.Name] = describeFailure(u.Name, status)
			}
		case status.State == check.Failing && (view.IsCompared(g, u) || !u.Reverse && view.GroupOf(status.Reaches) == g):
			r.scoreCompared(c, u, g.Name, h)
		case status.State != check.OK && status.State != check.Failing:
			h.Unknown[g.Name] = fmt.Sprintf("it has not run check %s yet", u.Name)
		case c.File != "" && status.State == check.OK:
			scoreNumber(u, status.Value, g.Name, h)
		default:
			scoreResult(c, u, status, g.Name, h)
		}
	}
}

// scoreCompared applies a failure that counts only as far as another host is better. It never leaves a group without a holder.
func (r Report) scoreCompared(c *state.Check, u state.CheckUse, group string, h placement.NodeHealth) {
	switch status := r.Checks[u.Name]; {
	case status.Scope == check.Shared:
		// The node loses no group, but nothing says that it would serve one better than its holder does.
		by, _ := u.Adds(false)
		adjust(h, group, placement.Adjustment{By: by}, fmt.Sprintf("check %s fails on all nodes, so it does not count", u.Name))
		h.Damped[group] = describeFailure(u.Name, status)
	case u.Weight == 0 && (status.Scope == check.Unknown || r.Holds[group] != 0):
		h.Refused[group] = describeFailure(u.Name, status)
	default:
		scoreResult(c, u, status, group, h)
	}
}

func scoreResult(c *state.Check, u state.CheckUse, status check.Status, group string, h placement.NodeHealth) {
	fails := status.State == check.Failing
	what := fmt.Sprintf("check %s is ok", u.Name)
	if fails {
		what = fmt.Sprintf("check %s fails", u.Name)
	}
	if u.Reverse {
		what += " (reversed)"
	}
	if u.Excludes(fails) {
		exclude(h, group, what+because(status.Text), status.LacksRole(c))
		return
	}
	by, most := u.Adds(fails)
	adjust(h, group, placement.Adjustment{By: by, Deficit: most - by}, what)
}

// excludingNumber is the weighted number in a file at or below which the node may not hold the group, as in keepalived.
const excludingNumber = -254

// scoreNumber applies the number in a file, as keepalived does: without a weight any number but 0 is a failure.
func scoreNumber(u state.CheckUse, number int, group string, h placement.NodeHealth) {
	by := number * u.Weight
	what := fmt.Sprintf("check %s has the value %d", u.Name, number)
	if u.Reverse {
		by = -by
		what += " (reversed)"
	}
	switch {
	case u.Excludes(number != 0), by <= excludingNumber:
		exclude(h, group, what, false)
	default:
		adjust(h, group, placement.Adjustment{By: by, Deficit: max(-by, 0)}, what)
	}
}

// exclude makes the node ineligible for a group, because of a fault or because it lacks a role. The first reason is
// kept, except that a fault replaces a missing role.
func exclude(h placement.NodeHealth, group, why string, otherRole bool) {
	faultReplacesRole := h.OtherRole[group] && !otherRole
	if h.Ineligible[group] == "" || faultReplacesRole {
		h.Ineligible[group] = why
		h.OtherRole[group] = otherRole
	}
}

// adjust adds to a node's priority for a group.
func adjust(h placement.NodeHealth, group string, by placement.Adjustment, what string) {
	a := h.Adjust[group]
	if by.By != 0 && a.Why != "" {
		a.Why += "; "
	}
	if by.By != 0 {
		a.Why += fmt.Sprintf("%s: %+d", what, by.By)
	}
	a.By += by.By
	a.Mild += by.Mild
	a.Deficit += by.Deficit
	a.Terms = append(a.Terms, placement.Term{By: by.By, What: what})
	h.Adjust[group] = a
}

func because(text string) string {
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}

// Failing returns the node's failing checks with their messages, sorted. It omits checks with `about: role`.
func (r Report) Failing(view *state.State) []string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(r.Checks)) {
		if status := r.Checks[name]; status.State == check.Failing && !status.AsClient && !status.LacksRole(view.Checks[name]) {
			list = append(list, strings.TrimSpace(name+because(status.Text)))
		}
	}
	return list
}
