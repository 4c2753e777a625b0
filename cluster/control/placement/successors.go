package placement

import (
	"slices"

	"vipd/cluster/core/state"
)

// maxSuccessors limits how many nodes are in line for a group behind its holder.
const maxSuccessors = 4

// Successors returns the new list of successors for each group whose list must change.
//
// The first successor is the node that [Decide] would choose if the holder failed, so a failover spreads groups in the
// same way as any other placement. Successors returns nil while the health of some node is unsettled.
func Successors(s *state.State, h Health) map[string][]string {
	if h.Unsettled(s) {
		return nil
	}
	changed := map[string][]string{}
	holders := HoldersOf(s)
	for holder := range s.Nodes {
		held := s.AssignedTo(holder)
		if len(held) == 0 {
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
			if !isUpToDate(s.Assignments[group].Next, candidates, priorities) {
				changed[group] = slices.Clone(candidates[:min(len(candidates), maxSuccessors)])
			}
		}
	}
	return changed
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
