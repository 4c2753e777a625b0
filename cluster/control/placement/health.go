package placement

import "vipd/cluster/core/state"

// Health maps each node name to the latest known health of that node.
type Health map[string]NodeHealth

// NodeHealth combines a node's own report with what other nodes have observed about it.
//
// The maps are keyed by group name. Their strings are messages for the operator; placement only tests whether a message
// is empty.
type NodeHealth struct {
	// Incarnation identifies the process that sent the report. A report from any process other than the registered one
	// is ignored.
	Incarnation string
	// Unfit is the reason why the node must not hold any group.
	Unfit string
	// Stopping is set if the node is unfit because its daemon is shutting down.
	Stopping bool
	// Ineligible lists the groups that the node cannot hold.
	Ineligible map[string]string
	// OtherRole marks the entries of Ineligible that are not faults: a check looks for a role, such as database
	// primary, that another node has.
	OtherRole map[string]bool
	// Adjust holds the changes to the configured priority that result from weighted checks and missing links.
	Adjust map[string]Adjustment
	// Unknown lists the groups for which a result is still missing, such as the first run of a check. The node may keep
	// such a group but cannot acquire it.
	Unknown map[string]string
	// Refused lists the groups that the node can serve only in part, for example because the kernel rejected an
	// address. The node holds such a group only if no other node can serve all of it.
	Refused map[string]string
	// Damped lists the groups for which the node is a last resort, for example because its link has not passed any
	// traffic yet.
	Damped map[string]string
	// Flapping names the groups that the node has lost repeatedly; see [Flaps]. The effect is that of Damped, except
	// that the node still takes over from a less healthy one.
	Flapping []string
	// Scripts says what each group is waiting for on the node, such as "prepare".
	Scripts map[string]string
	// Suspect is the reason why the node may keep its groups but cannot acquire more, typically an overdue report.
	Suspect string
}

// Yields reports whether the node, if it holds a group, offers that group to its successors without waiting for the leader.
func (h NodeHealth) Yields(group string) bool {
	return h.Ineligible[group] != "" || h.Refused[group] != ""
}

// unfitCause returns the cause to record when an unfit node loses its groups.
func (h NodeHealth) unfitCause() state.Cause {
	if h.Stopping {
		return state.NodeStopped
	}
	return state.NodeUnhealthy
}

// Adjustment is the effect of a node's health on its priority for one group.
type Adjustment struct {
	// By is added to the configured priority. It may be negative.
	By int
	// Mild is the part of By that applies only when a new holder is chosen. It never causes the node to lose the group.
	Mild int
	// Deficit is how much higher the priority would be if no check failed and no link were missing.
	Deficit int
	// Why describes By, for example "check haproxy fails: -20". It is empty if By is 0.
	Why string
	// Terms add up to By.
	Terms []Term
}

// Term is one contribution to a priority.
type Term struct {
	By   int    `json:"by"`
	What string `json:"what"`
}

// Unsettled reports whether some live node is suspect, or its registered process has not reported. That usually ends within a
// second, but lasts for as long as a node is down during its restart-hold, or cannot register because its disk has failed.
func (h Health) Unsettled(s *state.State) bool {
	for name, n := range s.Nodes {
		if n.Live() && (h[name].Suspect != "" || h[name].Incarnation != n.Incarnation) {
			return true
		}
	}
	return false
}

// Starting reports whether a daemon may be about to register in the replicated state: its reports arrive already, or no
// report has arrived at all, as right after a restart of the whole cluster.
func (h Health) Starting(s *state.State) bool {
	for name, n := range s.Nodes {
		reported := h[name]
		unregistered := !n.Live() || (reported.Incarnation != "" && reported.Incarnation != n.Incarnation)
		if unregistered && reported.Suspect == "" && !reported.Stopping {
			return true
		}
	}
	return false
}
