package placement

import (
	"maps"
	"slices"

	"vipd/cluster/core/state"
)

// Targets returns the node to which the next decision would move each of the named groups. It has no entry for a group
// that would stay where it is, and "" for one that would lose its holder.
func Targets(s *state.State, h Health, groups []string) map[string]string {
	targets := map[string]string{}
	for _, m := range decide(s, h, 0, nil, slices.Clone(groups)).Moves {
		for _, g := range m.Groups {
			targets[g.Group] = m.To
		}
	}
	return targets
}

// Preferred returns the node that would preempt the holder of g if an operator had not pinned the group. It returns ""
// if the group is not pinned or would stay anyway. p must describe the holders in s.
func Preferred(s *state.State, h Health, g *state.Group, p *Holders) string {
	a := s.Assignments[g.Name]
	if !a.Pinned {
		return ""
	}
	d := decider{state: s, health: h, holders: p}
	set := setOf(s, g)
	ranking := d.rank(set)
	i := slices.IndexFunc(ranking, func(c Candidate) bool { return c.Node == a.Holder })
	if i < 0 {
		return ""
	}
	return d.improvement(set, ranking[i], ranking).To
}

// IfFailed returns the state after the leader has declared some members failed.
func IfFailed(s *state.State, nodes ...string) *state.State {
	failure := &state.Ended{Failed: true}
	for _, name := range nodes {
		failure.Processes = append(failure.Processes, state.Process{Node: name, Incarnation: s.Nodes[name].Incarnation})
	}
	after, _ := s.Apply(s.Index, state.Command{Ended: failure})
	return after
}

// IfDrained returns the state after an operator has drained a member.
func IfDrained(s *state.State, node string) *state.State {
	after, _ := s.Apply(s.Index, state.Command{Drain: &state.Drain{Node: node, On: true}})
	return after
}

// IsPaused reports whether `vipctl pause` keeps [Decide] from moving a group.
func IsPaused(s *state.State, g *state.Group) bool {
	d := decider{state: s}
	return d.isFrozen(setOf(s, g))
}

// AtBest returns the health of the members of s if every report and every result that is still missing turns out well.
func (h Health) AtBest(s *state.State) Health {
	best := Health{}
	for name, n := range s.Nodes {
		health := h[name]
		if health.Incarnation != n.Incarnation {
			health = NodeHealth{Incarnation: n.Incarnation}
		}
		health.Suspect = ""
		health.Unknown = nil
		best[name] = health
	}
	return best
}

// WithAllRoles returns the health if every node had the roles that it lacks now. A database replica, for example, is
// promoted when the primary crashes.
func (h Health) WithAllRoles() Health {
	promoted := Health{}
	for name, health := range h {
		health.Ineligible = maps.Clone(health.Ineligible)
		maps.DeleteFunc(health.Ineligible, func(group, _ string) bool { return health.OtherRole[group] })
		health.OtherRole = nil
		promoted[name] = health
	}
	return promoted
}
