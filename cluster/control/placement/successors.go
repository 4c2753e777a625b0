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
	for holder, n := range s.Nodes {
		held := s.AssignedTo(holder)
		if len(held) == 0 {
			continue
		}
		targets := failoverTargets(s, h, n, held)
		for _, group := range held {
			first := targets[group]
			var candidates []string
			if first != "" {
				candidates = append(candidates, first)
			}
			for _, c := range holders.rank(s, h, s.Groups[group], maxSuccessors+1) {
				if c.Eligible && !c.Refused && c.Node != holder && c.Node != first {
					candidates = append(candidates, c.Node)
				}
			}
			if !isUpToDate(s.Assignments[group].Next, candidates) {
				changed[group] = slices.Clone(candidates[:min(len(candidates), maxSuccessors)])
			}
		}
	}
	return changed
}

// failoverTargets returns the node to which each of the held groups would move if n failed.
func failoverTargets(s *state.State, h Health, n *state.Node, held []string) map[string]string {
	targets := map[string]string{}
	if !n.Live() {
		return targets
	}
	failure := &state.Ended{Failed: true, Processes: []state.Process{{Node: n.Name, Incarnation: n.Incarnation}}}
	after, _ := s.Apply(s.Index, state.Command{Ended: failure})
	for _, m := range decide(after, h, 0, nil, slices.Clone(held)).Moves {
		for _, g := range m.Groups {
			targets[g.Group] = m.To
		}
	}
	return targets
}

// isUpToDate reports whether a list of successors starts with the best candidate and is filled with other candidates.
// The order after the first entry is ignored, which avoids rewriting every list whenever the load shifts.
func isUpToDate(successors, candidates []string) bool {
	if len(successors) != min(len(candidates), maxSuccessors) {
		return false
	}
	for _, node := range successors {
		if !slices.Contains(candidates, node) {
			return false
		}
	}
	return len(successors) == 0 || successors[0] == candidates[0]
}
