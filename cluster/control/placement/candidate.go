package placement

import (
	"fmt"
	"slices"

	"vipd/cluster/core/state"
)

// Candidate is the evaluation of one node for one group. `vipctl why` shows the fields that have a JSON key.
type Candidate struct {
	Node string `json:"node"`
	// Eligible is set if the node may acquire the group.
	Eligible bool `json:"eligible"`
	// Priority is the effective priority. It is 0 if the node cannot hold the group.
	Priority int `json:"priority"`
	// HoldingPriority is the priority that another node must exceed to preempt this one.
	HoldingPriority int `json:"holding,omitempty"`
	// ApartConflicts counts the other groups of the same `apart` set on this node.
	ApartConflicts int `json:"apart_conflicts,omitempty"`
	// Terms add up to Priority before it is clamped.
	Terms []Term `json:"terms,omitempty"`
	// Damped is the reason why the node ranks below undamped nodes regardless of priority.
	Damped string `json:"damped,omitempty"`
	// Adjusted explains the difference between Priority and the configured priority.
	Adjusted string `json:"adjusted,omitempty"`
	// Why is the reason why the node is not eligible.
	Why string `json:"why,omitempty"`
	// Cause classifies Why for programs. It is set only if the node may not keep the group.
	Cause state.Cause `json:"cause,omitempty"`
	// Pending is set if the node has not yet reported whether it can hold the group.
	Pending bool `json:"pending,omitempty"`

	// Deficit is how much higher Priority would be on a fully healthy node.
	Deficit int `json:"-"`
	// Refused is set if the node can serve only part of the group. Damped then holds the reason.
	Refused bool `json:"-"`
	// OnlyFlapping is set if flapping is the only reason for Damped.
	OnlyFlapping bool `json:"-"`
	// MayKeep is set if the node may continue to hold the group. Eligible implies MayKeep.
	MayKeep bool `json:"-"`
	// AtFault is set if a failure, not an operator's choice, makes the node ineligible or Refused.
	AtFault bool `json:"-"`
}

// evaluate rates a node for a single group, ignoring `together` and `apart`.
func evaluate(n *state.Node, h NodeHealth, g *state.Group) Candidate {
	c := Candidate{Node: n.Name}
	c.Cause, c.Why = exclusion(n, h, g)
	if c.Cause != "" {
		c.AtFault = c.Cause == state.NodeUnhealthy && h.Unfit == ""
		return c
	}

	configured := g.PriorityOn(n.Name)
	c.MayKeep = true
	c.Priority = configured
	c.HoldingPriority = configured
	c.Terms = []Term{{configured, "the configured priority"}}
	c.Damped = h.Damped[g.Name]
	if c.Damped == "" && slices.Contains(h.Flapping, g.Name) {
		c.OnlyFlapping = true
		c.Damped = fmt.Sprintf("it lost %s twice within a minute or failed a retest, and is not preferred for at least %s",
			g.Name, state.BriefDuration(DampingTime(g)))
	}
	if h.Incarnation != n.Incarnation {
		c.Why = "it has not reported its health yet"
		return c
	}

	adjust := h.Adjust[g.Name]
	c.Priority = EffectivePriority(g, n.Name, h)
	c.HoldingPriority = clampPriority(configured + adjust.By - adjust.Mild)
	c.Adjusted = adjust.Why
	c.Deficit = adjust.Deficit
	c.Terms = append(c.Terms, adjust.Terms...)
	if why := h.Refused[g.Name]; why != "" {
		c.Damped = why
		c.OnlyFlapping = false
		c.Refused = true
		c.AtFault = true
	}

	switch {
	case h.Suspect != "":
		c.Why = h.Suspect
	case h.Unknown[g.Name] != "":
		c.Why = h.Unknown[g.Name]
		c.Pending = true
	default:
		c.Eligible = true
	}
	return c
}

// exclusion returns why a node can neither acquire nor keep a group. The cause is empty if nothing excludes the node.
func exclusion(n *state.Node, h NodeHealth, g *state.Group) (cause state.Cause, why string) {
	switch {
	case !n.Live():
		return state.NodeFailed, "it is down or unreachable"
	case n.IsWitness():
		return state.NodeExcluded, "it is a witness"
	case n.Leaving:
		return state.NodeLeaving, "it is leaving the cluster"
	case n.Drained:
		return state.NodeDrained, "it is drained"
	case g.Excludes(n) != "":
		return state.NodeExcluded, g.Excludes(n)
	case h.Incarnation != n.Incarnation:
		return "", "" // A stale report is no reason to move a group.
	case h.Unfit != "":
		return h.unfitCause(), h.Unfit
	case h.OtherRole[g.Name]:
		return state.LacksRole, h.Ineligible[g.Name]
	case h.Ineligible[g.Name] != "":
		return state.NodeUnhealthy, h.Ineligible[g.Name]
	}
	return "", ""
}

// EffectivePriority returns the priority with which a node of the given health competes for g. It is between 1
// and 254.
func EffectivePriority(g *state.Group, node string, h NodeHealth) int {
	return clampPriority(g.PriorityOn(node) + h.Adjust[g.Name].By)
}

// clampPriority limits an effective priority to 1..254, as keepalived does. No sum of weights can therefore make a node
// ineligible (0) or a VRRP address owner (255).
func clampPriority(priority int) int { return min(max(priority, 1), 254) }

// canPreempt reports whether c is in a position to take a group from a holder that may keep it.
func (c Candidate) canPreempt() bool { return c.Eligible && c.Damped == "" }

// outranks is the rule of preemption. It reports whether c is reason enough to move a group away from holder, leaving
// `balance` aside.
func (c Candidate) outranks(holder Candidate) bool {
	if c.ApartConflicts != holder.ApartConflicts {
		// Keeping groups apart is not worth moving one of them to a failing service.
		isAsHealthy := c.Deficit <= holder.Deficit
		return c.canPreempt() && c.ApartConflicts < holder.ApartConflicts && isAsHealthy
	}
	return c.canPreempt() && c.Priority > holder.HoldingPriority
}

// removalReason returns why the holder c must give up its group, given the best candidate. The cause is empty if c may
// keep the group.
func (c Candidate) removalReason(best Candidate) state.Reason {
	switch {
	case !c.MayKeep:
		return state.Reason{Cause: c.Cause, Node: c.Node, Detail: c.Why}
	case c.Refused && best.Eligible && !best.Refused:
		return state.Reason{Cause: state.NodeUnhealthy, Node: c.Node, Detail: c.Damped}
	}
	return state.Reason{}
}

// standing orders candidates by what they may do: 2 to acquire the group, 1 only to keep it, and 0 for neither.
func (c Candidate) standing() int {
	switch {
	case c.Eligible:
		return 2
	case c.MayKeep:
		return 1
	}
	return 0
}
