package placement

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"vipd/cluster/state"
)

// apartConflicts returns how many other groups of g's `apart` set are on a node.
func (p *Holders) apartConflicts(g *state.Group, node string) int {
	n := p.apart[g.Apart.Set][node]
	if g.Apart.Set != "" && p.holder[g.Name] == node {
		n--
	}
	return n
}

// conflicting returns a group that keeps g off a node, because the two must be apart; "" if there is none. If both
// are there already, the one that came first stays.
func (p *Holders) conflicting(g *state.Group, node string) string {
	if !g.Apart.Strict || p.apartConflicts(g, node) == 0 {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(p.holder)) {
		other := p.state.Groups[name]
		if name == g.Name || p.holder[name] != node || other.Apart.Set != g.Apart.Set {
			continue
		}
		if p.holder[g.Name] == node && p.state.Assignments[g.Name].Generation < p.state.Assignments[name].Generation {
			continue
		}
		return name
	}
	return ""
}

// applyApart adds to a candidate the effect of the other groups in g's `apart` set.
func (p *Holders) applyApart(c Candidate, g *state.Group) Candidate {
	c.ApartConflicts = p.apartConflicts(g, c.Node)
	if rival := p.conflicting(g, c.Node); rival != "" && c.MayKeep {
		c = Candidate{Node: c.Node, ApartConflicts: c.ApartConflicts, Cause: state.NodeExcluded, Why: fmt.Sprintf("%s, which is kept apart from it, is there", rival)}
	}
	return c
}

// order sorts groups by when they are decided. Groups of an `apart` set come last, because they have to avoid the others.
// Among them, groups without a holder come first, beginning with the group that the fewest nodes can hold. Then come the
// groups that gain most, or lose least, by a move. Otherwise the order of the names stays.
func (d *decider) order(names []string) []string {
	turn := map[string]int{}
	for _, name := range names {
		turn[name] = d.orderKey(d.state.Groups[name])
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(turn[a], turn[b]) })
	return names
}

// orderKey returns the sort key of a group for order; lower is earlier.
func (d *decider) orderKey(g *state.Group) int {
	if g.Apart.Set == "" {
		return math.MinInt
	}
	able, best, holding := 0, 0, 0
	for _, c := range Rank(d.state, d.health, g, d.places) {
		switch {
		case c.Node == d.places.holder[g.Name] && c.MayKeep:
			holding = c.HoldingPriority
		case c.Eligible:
			able, best = able+1, max(best, c.Priority)
		}
	}
	if holding == 0 {
		return able - math.MaxInt/2
	}
	return holding - best
}
