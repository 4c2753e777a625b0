package placement

import (
	"slices"

	"vipd/cluster/core/state"
)

// LastResort is the priority without a quorum of a node that should hold a group only if no other node can.
const LastResort = 1

// PriorityWithoutQuorum returns the priority with which a node competes for a group by VRRP, or 0 if it cannot hold the group. As
// with a quorum, the worst group of a `together` set counts. h must cover the whole set.
func PriorityWithoutQuorum(s *state.State, node *state.Node, h NodeHealth, g *state.Group) int {
	// Without a quorum, the log may not have this process as running.
	running := *node
	running.Incarnation = "running"
	h.Incarnation = running.Incarnation

	set := setOf(s, g)
	worst := evaluate(&running, h, g)
	for _, member := range set {
		worst = worse(worst, evaluate(&running, h, member))
	}
	switch {
	case !worst.Eligible || slices.ContainsFunc(set, func(member *state.Group) bool { return mustStayApart(s, node.Name, member) }):
		return 0
	case worst.Refused:
		return LastResort
	}
	return max(worst.Priority, LastResort+1)
}

// mustStayApart reports whether a node has to leave a group alone because of a strict `apart` set. Each virtual router decides by
// itself, so the node runs only one of them: that of the group which it was last assigned, or else the first.
func mustStayApart(s *state.State, node string, g *state.Group) bool {
	if !g.Apart.Strict {
		return false
	}
	var chosen *state.Group
	for _, other := range s.Catalog().ByApart[g.Apart.Set] {
		if other.FallsBack() && other.Allows(s.Nodes[node]) && (chosen == nil || s.Assignments[other.Name].Holder == node) {
			chosen = other
		}
	}
	return chosen != g
}
