package placement

import (
	"slices"

	"vipd/cluster/core/state"
)

// maxSuccessors limits how many nodes are in line for a group behind its holder.
const maxSuccessors = 4

// Successors returns the new list of successors for each group whose list must change, except for the frozen groups.
//
// The first successor is the node that [Decide] would choose if the holder failed, so a failover spreads groups in the
// same way as any other placement. While the health of some node is unsettled, the lists only grow: that node keeps its
// place, and a node that has become eligible need not wait for it.
func Successors(s *state.State, h Health, frozen ...string) map[string][]string {
	isFrozen := map[string]bool{}
	for _, group := range frozen {
		isFrozen[group] = true
	}
	isUnsettled := h.Unsettled(s)
	changed := map[string][]string{}
	holders := HoldersOf(s)
	for holder := range s.Nodes {
		held := s.AssignedTo(holder)
		mayChange := func(group string) bool {
			return !isFrozen[group] && (!isUnsettled || hasRoomForAHost(s, s.Assignments[group]))
		}
		if !slices.ContainsFunc(held, mayChange) {
			continue
		}
		targets := Targets(IfFailed(s, holder), h, held)
		for _, group := range held {
			first := targets[group]
			var candidates []string
			if first != "" {
				candidates = append(candidates, first)
			}
			priorities := map[string]int{}
			for _, c := range holders.rank(s, h, s.Groups[group], maxSuccessors+1) {
				priorities[c.Node] = c.Priority
				if c.Eligible && !c.Refused && c.Node != holder && c.Node != first {
					candidates = append(candidates, c.Node)
				}
			}
			current := s.Assignments[group].Next
			switch {
			case isFrozen[group]:
			case isUnsettled:
				if longer := withNewcomers(current, candidates); len(longer) > len(current) {
					changed[group] = longer
				}
			case !isUpToDate(current, candidates, priorities):
				changed[group] = slices.Clone(candidates[:min(len(candidates), maxSuccessors)])
			}
		}
	}
	return changed
}

// hasRoomForAHost reports whether a running host could be added to a line. It saves ranking a thousand groups in the middle of
// a failover.
func hasRoomForAHost(s *state.State, a *state.Assignment) bool {
	for name, node := range s.Nodes {
		if node.Live() && !node.IsWitness() && !node.Drained && a.Place(name) < 0 {
			return len(a.Next) < maxSuccessors
		}
	}
	return false
}

// withNewcomers returns a list of successors, followed by as many of the other candidates as fit.
func withNewcomers(successors, candidates []string) []string {
	longer := slices.Clone(successors)
	for _, node := range candidates {
		if len(longer) < maxSuccessors && !slices.Contains(longer, node) {
			longer = append(longer, node)
		}
	}
	return longer
}

// isUpToDate reports whether a list of successors starts with the best candidate and is filled with other candidates.
// After the first entry, the order among nodes of equal priority is ignored, which avoids rewriting every list whenever the
// load shifts.
func isUpToDate(successors, candidates []string, priorities map[string]int) bool {
	if len(successors) != min(len(candidates), maxSuccessors) {
		return false
	}
	for i, node := range successors {
		if !slices.Contains(candidates, node) || priorities[node] != priorities[candidates[i]] {
			return false
		}
	}
	return len(successors) == 0 || successors[0] == candidates[0]
}
