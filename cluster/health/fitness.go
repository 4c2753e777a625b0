package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"vipd/cluster/check"
	"vipd/cluster/placement"
	"vipd/cluster/state"
)

// Health returns what a report means for each group. The report itself covers interfaces, checks and links, and names
// a group only where it has to.
func (a Report) Health(view *state.State) placement.NodeHealth {
	if a.isWell(view) {
		return a.HealthFor(view, view.Catalog().Checked)
	}
	return a.HealthFor(view, view.Groups)
}

// isWell reports whether nothing but checks could count against a node for any group. That is true of most nodes, and saves looking at
// a thousand groups for each.
func (a Report) isWell(view *state.State) bool {
	for name := range view.Catalog().ByInterface {
		if problem, reported := a.Interfaces[name]; !reported || problem != "" {
			return false
		}
	}
	return !a.Disk.Hangs && len(a.GroupProblems)+len(a.Avoided)+len(a.Blackholed)+len(a.NoIPv6)+len(a.Ports)+len(a.IsolatedOn)+len(a.NoTraffic)+len(a.Degraded) == 0
}

// HealthFor is Health for some of the groups. What it looks at has to be in isWell, too.
func (a Report) HealthFor(view *state.State, groups map[string]*state.Group) placement.NodeHealth {
	h := placement.NodeHealth{Incarnation: a.Disk.Incarnation, Unfit: a.Unfit, Stopping: a.Stopping, Ineligible: map[string]string{}, OtherRole: map[string]bool{}, Unknown: map[string]string{}, Adjust: map[string]placement.Adjustment{}, Refused: map[string]string{}, Damped: map[string]string{}}
	h.Flapping = a.Flaps
	maps.Copy(h.Refused, a.Refused)
	for name, g := range groups {
		if reason := a.Avoided[name]; reason != "" {
			h.Damped[name] = reason
		}
		if problem := a.GroupProblems[name]; problem != "" {
			h.Ineligible[name] = problem
		}
		if u, is := a.Blackholed[name]; is && !u.Everywhere && u.Generation == view.Assignments[name].Generation {
			h.Refused[name] = u.Why
		} else if is {
			h.Damped[name] = u.Why
		}
		a.scoreInterfaces(g, h)
		if a.Disk.Hangs {
			h.Damped[name] = "its disk hangs"
		}
		a.scoreChecks(view, g, h)
		a.scoreLinks(g, h)
	}
	return h
}

// defaultLinkWeight is what a missing link takes off a node's priority if the group has no link_weight.
const defaultLinkWeight = 10

// scoreLinks subtracts a group's link_weight for each missing member of the bonds below its addresses, be it directly
// or below a VLAN. A bond counts once, however many addresses are on it.
func (a Report) scoreLinks(g *state.Group, h placement.NodeHealth) {
	weight := defaultLinkWeight
	if g.LinkWeight != nil {
		weight = *g.LinkWeight
	}
	counted := map[string]bool{}
	for _, address := range g.Addresses {
		d := a.Degraded[address.Interface]
		by := -d.Missing * weight
		if by == 0 || counted[d.Link] {
			continue
		}
		counted[d.Link] = true
		change := placement.Adjustment{By: by, Deficit: -by}
		if g.LinkWeight == nil {
			change = placement.Adjustment{By: by, Mild: by} // a bond is there so that a lost cable moves nothing
		}
		adjust(h, g.Name, change, d.Why)
	}
}

func (a Report) scoreInterfaces(g *state.Group, h placement.NodeHealth) {
	for _, address := range g.Addresses {
		name := address.Interface
		problem, reported := a.Interfaces[name]
		if !reported {
			h.Unknown[g.Name] = "it has not reported on interface " + name + " yet"
		}
		if problem != "" && h.Ineligible[g.Name] == "" {
			h.Ineligible[g.Name] = problem
		}
		if slices.Contains(a.NoIPv6, name) && address.Prefix.Addr().Is6() {
			h.Refused[g.Name] = "IPv6 is off on its interface " + name
		}
		// The addresses may work there, depending on the host's routes. That is better than no holder.
		if master := a.Ports[name]; master != "" {
			h.Refused[g.Name] = fmt.Sprintf("its interface %s is a port of %s, which gets what comes in", name, master)
		}
		if _, isolated := a.IsolatedOn[name]; isolated {
			h.Refused[g.Name] = "it is cut off from the other nodes on its interface " + name
		}
		if since, silent := a.NoTraffic[name]; silent {
			h.Damped[g.Name] = fmt.Sprintf("its interface %s has had its carrier for %d s, and has received nothing yet", name, since)
		}
	}
}

func (a Report) scoreChecks(view *state.State, g *state.Group, h placement.NodeHealth) {
	for _, u := range g.Checks {
		c, said := view.Checks[u.Name], a.Checks[u.Name]
		switch {
		case c == nil:
		case a.Outside[u.Name]:
			adjust(h, g.Name, placement.Adjustment{}, fmt.Sprintf("check %s fails on all nodes, so it does not count", u.Name))
		case said.State != check.OK && said.State != check.Failing:
			h.Unknown[g.Name] = fmt.Sprintf("it has not run check %s yet", u.Name)
		case c.File != "" && said.State == check.OK:
			scoreNumber(u, said.Value, g.Name, h)
		default:
			scoreResult(c, u, said, g.Name, h)
		}
	}
}

func scoreResult(c *state.Check, u state.CheckUse, said check.Status, group string, h placement.NodeHealth) {
	fails := said.State == check.Failing
	what := fmt.Sprintf("check %s is ok", u.Name)
	if fails {
		what = fmt.Sprintf("check %s fails", u.Name)
	}
	if u.Reverse {
		what += ", which is reversed"
	}
	if u.Excludes(fails) {
		exclude(h, group, what+because(said.Text), c.About == state.AboutRole)
		return
	}
	by, most := u.Adds(fails)
	adjust(h, group, placement.Adjustment{By: by, Deficit: most - by}, what)
}

// excludingNumber is the number in a file from which on the node may not hold the group, as in keepalived.
const excludingNumber = -254

// scoreNumber applies the number in a file, as keepalived does: without a weight any number but 0 is a failure.
func scoreNumber(u state.CheckUse, number int, group string, h placement.NodeHealth) {
	by := number * u.Weight
	what := fmt.Sprintf("the file of check %s says %d", u.Name, number)
	if u.Reverse {
		by, what = -by, what+", which is reversed"
	}
	switch {
	case u.Excludes(number != 0), by <= excludingNumber:
		exclude(h, group, what, false)
	default:
		adjust(h, group, placement.Adjustment{By: by, Deficit: max(-by, 0)}, what)
	}
}

// exclude makes the node ineligible for a group, by a fault of its own or because it lacks a role. The first reason is kept, and a fault
// counts more.
func exclude(h placement.NodeHealth, group, why string, otherRole bool) {
	if h.Ineligible[group] == "" || h.OtherRole[group] && !otherRole {
		h.Ineligible[group], h.OtherRole[group] = why, otherRole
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
	a.By, a.Mild, a.Deficit = a.By+by.By, a.Mild+by.Mild, a.Deficit+by.Deficit
	a.Terms = append(a.Terms, placement.Term{By: by.By, What: what})
	h.Adjust[group] = a
}

func because(text string) string {
	if text == "" {
		return ""
	}
	return ": " + text
}

// Failing returns the failing checks of a node with their messages, sorted, without those that look for a role.
func (a Report) Failing(view *state.State) []string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(a.Checks)) {
		if said := a.Checks[name]; said.State == check.Failing && !view.LooksForRole(name) {
			list = append(list, strings.TrimSpace(name+because(said.Text)))
		}
	}
	return list
}
