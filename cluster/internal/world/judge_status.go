package world

import (
	"fmt"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// This file compares what vipd tells an operator with what clients get. It sends the requests that vipctl would.

const (
	// statusDelay is how long status may lag behind the world.
	statusDelay = 10 * time.Second
	// recoveryDelay is how long after a repair the cluster may differ from a healthy one, in addition to the groups' damping.
	recoveryDelay = 15 * time.Second
)

// judgeStatus compares the status of every running member with a world that has not changed for statusDelay.
func (w *World) judgeStatus() (found complaints) {
	for _, h := range w.hosts {
		if !h.isResponsive() {
			continue
		}
		status, err := call(h, api.StatusRequest{})
		if err != nil {
			found.add("status on %s: %v", h.Name, err)
			continue
		}
		w.mu.Lock()
		for _, g := range status.Groups {
			if truth := w.contradiction(g, status); truth != "" {
				found.add("%s says that %s is %s on %q, and %q, but %s", h.Name, g.Name, g.State, g.Holder, status.Summary, truth)
			}
		}
		for _, cause := range w.unnamedCauses(status) {
			found.add("%s does not report that %s", h.Name, cause)
		}
		w.mu.Unlock()
	}
	return found
}

// unnamedCauses returns the faults and orders that a status omits, although their host is alive in it. The caller holds mu.
func (w *World) unnamedCauses(status api.Status) (causes []string) {
	conditions := status.Conditions.Unfolded()
	for _, node := range status.Nodes {
		h := w.Host(node.Name)
		if !status.Quorum || node.State != api.Alive || h.isWitness() {
			continue
		}
		if node.Drained != w.orders.drained[h.Name] {
			causes = append(causes, fmt.Sprintf("the drain of %s is on: %t", h.Name, !node.Drained))
		}
		if at := w.Host(status.Node); at.isWitness() && !w.network.connects(w.setup.clusterNetwork(), h, at) {
			if !conditions.Has(condition.UDPBlocked, at.Name) { // The host's reports do not arrive, so that is all there is to say.
				causes = append(causes, "it does not hear "+h.Name)
			}
			continue
		}
		lacksCarrier := func(c *client) bool { return h.ports[c.address.Interface].noCarrier > 0 }
		if slices.ContainsFunc(w.clients, lacksCarrier) && !conditions.Has(condition.InterfaceDown, h.Name) {
			causes = append(causes, "a cable of "+h.Name+" is pulled")
		}
		isLinkCut := len(h.links) > 0 && !h.ports[managementNetwork].forwards()
		if isLinkCut && !conditions.Has(condition.LinkDown, h.Name) {
			causes = append(causes, "a link of "+h.Name+" is down")
		}
		if w.orders.checks[localCheck] != nil && h.serviceDown.Load() && !conditions.Has(condition.CheckFailing, h.Name) {
			causes = append(causes, "the service on "+h.Name+" is down")
		}
	}
	return causes
}

// contradiction returns the fact that refutes what a status says about one group, if any. The caller holds mu.
func (w *World) contradiction(g api.GroupStatus, status api.Status) string {
	clients := w.clientsOf(g.Name)
	if len(clients) == 0 {
		return ""
	}
	c, ordered := clients[0], w.orders.groups[g.Name]
	isServed := !slices.ContainsFunc(clients, func(c *client) bool { return c.isDown })
	var standbys []*Host
	for _, h := range w.Hosts(c.holder()) {
		// A broken service or a filter for the VIP can only show on a host that has held the group.
		hasHiddenFault := !slices.Contains(c.holders, h) && h.runsVipd() && (h.filtersVIPs() || h.serviceDown.Load())
		if h.mightTakeOver(ordered) || hasHiddenFault {
			standbys = append(standbys, h)
		}
	}
	claimsTolerance := status.FaultTolerance != nil && status.FaultTolerance.Nodes > 0
	switch {
	case !isServed && (g.State == api.GroupServing || status.Health == api.OK || claimsTolerance):
		return "clients are not served"
	case !status.Quorum:
		return ""
	case isServed && !g.State.Up():
		return "clients are served"
	case isServed && g.Holder != c.holder().Name:
		return c.holder().Name + " holds it"
	case g.Standbys > len(standbys) || (claimsTolerance && len(standbys) == 0):
		return fmt.Sprintf("only %q could take over", names(standbys))
	case status.Health == api.OK && slices.ContainsFunc(w.hosts, (*Host).isMissing):
		return "a node is down"
	}
	return ""
}

// judgeHealth lists everything in which the cluster differs from a healthy one.
func (w *World) judgeHealth() (found complaints) {
	for _, h := range w.hosts {
		status, err := call(h, api.StatusRequest{})
		if err != nil || (status.Health != api.OK && len(status.Conditions) == 0) {
			found.add("the status on %s is %q: %v", h.Name, status.Health, err)
		}
		for _, c := range status.Conditions.Unfolded() {
			if status.Health != api.OK {
				found.add("%s reports %s for %q", h.Name, c.Code, c.Subject)
			}
		}
	}
	for _, h := range w.fullNodes() {
		if _, err := call(h, api.DrainRequest{Node: h.Name, On: true, DryRun: true}); err != nil {
			// The caller compares complaints with those before the event. The hosts may have swapped roles, so this names none.
			found.add("a drain is refused on a host that holds g1: %t", h.Holds("g1"))
		}
	}
	if _, err := call(w.hosts[0], api.DrillPlanRequest{Group: w.clients[0].group}); err != nil {
		found.add("a drill is refused")
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.clients {
		g := w.orders.groups[c.group]
		isPreferred := func(h *Host) bool { return h.isEligible(g) && g.PriorityOn(h.Name) > g.PriorityOn(c.holder().Name) }
		if c.isDown {
			found.add("%s is down", c)
		} else if g.Preempt && g.Apart.Set == "" && slices.ContainsFunc(w.hosts, isPreferred) {
			found.add("%s is on %s, which is not the preferred host", c, c.holder().Name)
		}
	}
	return found
}
