package status

import (
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/vip/clock"
)

// A node in a drill is judged like any other that has failed. This file applies the label, and allows for the one
// difference: the node serves until its fence closes.

// labelDrill replaces the conditions that describe a rehearsed failure with the one that names the drill.
func (c *cluster) labelDrill(list condition.List) condition.List {
	if c.State == nil || c.State.Drill == nil {
		return list
	}
	label := condition.OfNode(condition.Drill, c.State.Drill.Node, "")
	label.Since = c.startOf(label)
	return append(slices.DeleteFunc(list, c.isRehearsed), label)
}

// isRehearsed reports whether a condition merely describes the failure that the running drill rehearses.
func (c *cluster) isRehearsed(problem condition.Condition) bool {
	drill := c.State.Drill
	switch problem.Code {
	case condition.NodeFailed, condition.NodeWithoutLease:
		return problem.Node == drill.Node
	case condition.GroupUnverified: // The silent node may be the only one that can probe the new holder.
		return c.nodes[drill.Node] != api.Alive && slices.Contains(drill.Groups, problem.Subject)
	case condition.UDPBlocked, condition.SinglePointOfFailure:
		return true // These have no single culprit, and show again a few seconds later if they have another cause.
	default:
		return false
	}
}

// servesDuringDrill reports whether a node has stopped renewing its lease for a drill, and says that the lease is still valid.
func (c *cluster) servesDuringDrill(node string) bool {
	return c.State.Drill.Rehearses(node) && !c.report(node).NoLease
}

// servedWhileSilent returns for how long a node is known to have served after its last renewal. That is 0 for a real
// failure. The network of a node in a drill still works, so that node serves until its fence closes, or until its unit is killed.
func (c *cluster) servedWhileSilent(node string, g *state.Group) time.Duration {
	if !c.State.Drill.Rehearses(node) {
		return 0
	}
	return servedFor(c.State.Profile, g)
}

// DrillDowntime returns the part of a failover in which the old holder may already have stopped serving a group.
func DrillDowntime(p state.Profile, g *state.Group) time.Duration {
	return p.FailoverTime() - servedFor(p, g)
}

// servedFor returns for how long a group is certain to be served after the last renewal of a daemon that goes on running.
func servedFor(p state.Profile, g *state.Group) time.Duration {
	open := explain.FenceOpenFor(p.Lease) - p.Margin
	if g.Service != "" {
		return clock.TimeoutWithin(open) // A kernel timer kills the unit.
	}
	return open
}
