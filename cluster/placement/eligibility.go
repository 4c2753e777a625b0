// Package placement decides which node should hold each group. It is a pure function of the replicated state and the newest
// health: the same input gives the same result, and each decision has a reason.
//
// [NextVoterChange] decides in the same way who votes.
package placement

import (
	"time"

	"vipd/cluster/state"
)

// Health has the newest known health of each node, by name.
type Health map[string]NodeHealth

// NodeHealth is what a node reports about itself, and what other nodes noticed about it.
type NodeHealth struct {
	Incarnation string // the process that reported; a report of an earlier one does not count
	// Unfit says why the node should hold nothing at all, for instance because it is stopping; empty: it may.
	Unfit string
	// Stopping says that it is unfit because its daemon stops.
	Stopping bool
	// Ineligible says, by group, why the node cannot hold it.
	Ineligible map[string]string
	// OtherRole says, by group, that Ineligible only means that another node has the role that a check looks for.
	OtherRole map[string]bool
	// Adjust changes the node's configured priority, by group, for instance for a failing check or a missing link.
	Adjust map[string]Adjustment
	// Unknown says, by group, what the node has not reported yet, so that it is unknown if it can hold the group. It
	// is not given such a group, but may keep it.
	Unknown map[string]string
	// Refused says, by group, which part of it the node's kernel refused. The node is given such a group, and keeps
	// it, only if no other node can hold all of it.
	Refused map[string]string
	// Damped says, by group, why the node is not preferred: for instance, it lost the group too often.
	Damped map[string]string
	// Suspect says why the node is given no further groups although it may keep its own, for instance because it has
	// not been heard for a moment.
	Suspect string
}

// Adjustment is what a node's health adds to its configured priority for a group.
type Adjustment struct {
	By int // negative: taken off
	// Mild is the part of By that counts only when a new holder is chosen. It is no reason to take the group away
	// from this node.
	Mild int
	// Deficit is how much more the priority would be if no check failed and no link were missing.
	Deficit int
	Why     string // in words, as "check haproxy fails: -20"; empty when By is 0
	Terms   []Term // whose sum is By
}

// Term is one addend of a priority, with its reason.
type Term struct {
	By   int    `json:"by"`
	What string `json:"what"`
}

// Candidate is the evaluation of a node for a group. `vipctl why` shows what has a name in JSON.
type Candidate struct {
	Node            string      `json:"node"`
	Eligible        bool        `json:"eligible"`                  // it may be given the group
	Priority        int         `json:"priority"`                  // effective; 0 when ineligible
	HoldingPriority int         `json:"holding,omitempty"`         // what another node's priority has to exceed while this one holds the group
	ApartConflicts  int         `json:"apart_conflicts,omitempty"` // groups on this node that should be apart from this one
	Terms           []Term      `json:"terms,omitempty"`           // their sum is Priority before it is limited to its bounds; nil if ineligible
	Damped          string      `json:"damped,omitempty"`          // why it is not preferred; empty if it may be
	Adjusted        string      `json:"adjusted,omitempty"`        // why Priority is not the configured one; empty when it is
	Why             string      `json:"why,omitempty"`             // why it is ineligible, or gets nothing new; empty otherwise
	Cause           state.Cause `json:"cause,omitempty"`           // the same as Why, for programs
	Deficit         int         `json:"-"`                         // how much more its priority would be if all were well
	Refused         bool        `json:"-"`                         // it yields the group to any node that is not Refused; Damped has the reason
	MayKeep         bool        `json:"-"`                         // it may keep the group if it holds it
	AtFault         bool        `json:"-"`                         // it is ineligible or Refused because of a failure, not because an operator wants so
	Pending         bool        `json:"-"`                         // it has not reported yet whether it can hold the group
}

// Better has, by group, the node that has been better than the holder, and since when. preempt_delay needs that.
type PendingPreemptions map[string]Preemption

// Since is a better node, and since when it has been better, by the caller's clock.
type Preemption struct {
	Node  string
	Since time.Duration
}

func evaluate(n *state.Node, h NodeHealth, g *state.Group) Candidate {
	c := Candidate{Node: n.Name}
	priority := g.PriorityOn(n.Name)
	known := h.Incarnation == n.Incarnation
	switch {
	case !n.Live():
		c.Cause, c.Why = state.NodeFailed, "it is off or cannot be reached"
	case n.IsWitness():
		c.Cause, c.Why = state.NodeExcluded, "it is a witness"
	case n.Leaving:
		c.Cause, c.Why = state.NodeLeaving, "it is leaving the cluster"
	case n.Drained:
		c.Cause, c.Why = state.NodeDrained, "it is drained"
	case g.Excludes(n) != "":
		c.Cause, c.Why = state.NodeExcluded, g.Excludes(n)
	case known && h.Unfit != "":
		c.Cause, c.Why = unfit(h), h.Unfit
	case known && h.OtherRole[g.Name]:
		c.Cause, c.Why = state.LacksRole, h.Ineligible[g.Name]
	case known && h.Ineligible[g.Name] != "":
		c.Cause, c.Why, c.AtFault = state.NodeUnhealthy, h.Ineligible[g.Name], true
	default:
		c.Priority, c.HoldingPriority = priority, priority
		c.Terms = []Term{{priority, "the configured priority"}}
		if adjust := h.Adjust[g.Name]; known {
			c.Priority, c.Adjusted = bounded(priority+adjust.By), adjust.Why
			c.HoldingPriority, c.Deficit = bounded(priority+adjust.By-adjust.Mild), adjust.Deficit
			c.Terms = append(c.Terms, adjust.Terms...)
		}
		c.Damped = h.Damped[g.Name]
		if why := h.Refused[g.Name]; known && why != "" {
			c.Damped, c.Refused, c.AtFault = why, true, true
		}
		c.MayKeep = true
		switch {
		case !known:
			c.Why = "it has not reported its health yet"
		case h.Suspect != "":
			c.Why = h.Suspect
		case h.Unknown[g.Name] != "":
			c.Why, c.Pending = h.Unknown[g.Name], true
		default:
			c.Eligible = true
		}
	}
	return c
}

// unfit returns why a node that should hold nothing loses its groups.
func unfit(h NodeHealth) state.Cause {
	if h.Stopping {
		return state.NodeStopped
	}
	return state.NodeUnhealthy
}

// bounded limits an effective priority. No adjustment makes a node ineligible, or an address owner (255 in VRRP).
func bounded(priority int) int { return min(max(priority, 1), 254) }
