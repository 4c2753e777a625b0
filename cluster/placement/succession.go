package placement

import (
	"slices"

	"vipd/cluster/state"
)

// successors bounds how many nodes are in line for a group after its holder.
const successors = 4

// Successors returns the lines that have to change: by group, who takes over if the holder dies, in order. The first is the node
// that [Decide] would choose then, so the groups of a dead node are spread like any others; but see heirStands. It returns nothing while the
// health of a node is unclear, which is over soon.
func Successors(s *state.State, h Health) map[string][]string {
	if h.Unsettled(s) {
		return nil
	}
	changed, places := map[string][]string{}, HoldersOf(s)
	for name, n := range s.Nodes {
		held := s.AssignedTo(name)
		if len(held) == 0 {
			continue
		}
		first := heirs(s, h, n, held)
		for _, group := range held {
			ranking := places.rank(s, h, s.Groups[group], successors+1)
			if line := s.Assignments[group].Next; len(line) > 0 && heirStands(s, s.Groups[group], ranking, line[0], first[group]) {
				first[group] = line[0]
			}
			var able []string
			if first[group] != "" {
				able = append(able, first[group])
			}
			for _, c := range ranking {
				if c.Eligible && !c.Refused && c.Node != name && c.Node != first[group] {
					able = append(able, c.Node)
				}
			}
			if !isLine(s.Assignments[group].Next, able) {
				changed[group] = slices.Clone(able[:min(len(able), successors)])
			}
		}
	}
	return changed
}

// heirs returns, by group, which node would get the groups that a node holds if it died.
func heirs(s *state.State, h Health, n *state.Node, held []string) map[string]string {
	heir := map[string]string{}
	if !n.Live() {
		return heir
	}
	after, _ := s.Apply(s.Index, state.Command{Ended: &state.Ended{Failed: true, Processes: []state.Process{{Node: n.Name, Incarnation: n.Incarnation}}}})
	for _, m := range decide(after, h, 0, nil, slices.Clone(held)).Moves {
		for _, g := range m.Groups {
			heir[g.Group] = m.To
		}
	}
	return heir
}

// heirStands reports whether a node remains the first in line for a group, although the best one has fewer groups. In a large cluster it does,
// if they differ in nothing else. Otherwise a node that returns without groups would become the first in nearly every line, and all members
// would have to take in all lines anew, and again if it fails. Sets of groups follow the best node, for their lines depend on each other.
func heirStands(s *state.State, g *state.Group, ranking []Candidate, heir, best string) bool {
	if !s.IsLarge() || g.Together != "" || g.Apart.Set != "" || heir == s.Assignments[g.Name].Holder {
		return false
	}
	i := slices.IndexFunc(ranking, func(c Candidate) bool { return c.Node == heir })
	j := slices.IndexFunc(ranking, func(c Candidate) bool { return c.Node == best })
	return i >= 0 && j >= 0 && ranking[i].Eligible && ranking[i].Damped == "" && ranking[i].Priority == ranking[j].Priority
}

// isLine reports whether a line need not change: it begins with the first able node, and has as many others as it can. Their
// order does not matter.
func isLine(line, able []string) bool {
	if len(line) != min(len(able), successors) {
		return false
	}
	return len(line) == 0 || line[0] == able[0] && !slices.ContainsFunc(line, func(n string) bool { return !slices.Contains(able, n) })
}

// Unsettled reports whether a live node is silent for a moment or has not reported yet.
func (h Health) Unsettled(s *state.State) bool {
	for name, n := range s.Nodes {
		if n.Live() && (h[name].Suspect != "" || h[name].Incarnation != n.Incarnation) {
			return true
		}
	}
	return false
}

// Starting reports whether a daemon is heard that the state does not know yet.
func (h Health) Starting(s *state.State) bool {
	for name, n := range s.Nodes {
		if of := h[name]; of.Incarnation != "" && of.Incarnation != n.Incarnation && of.Suspect == "" && !of.Stopping {
			return true
		}
	}
	return false
}
