package placement

import (
	"cmp"
	"fmt"
	"slices"

	"vipd/cluster/state"
)

// setOf returns the groups that have to be on the same node as g, sorted by name. It is g alone if g is in no
// `together` set.
func setOf(s *state.State, g *state.Group) []*state.Group {
	if g.Together == "" {
		return []*state.Group{g}
	}
	return s.Catalog().ByTogether[g.Together]
}

// MovesWith returns the names of the groups that move when g does.
func MovesWith(s *state.State, g *state.Group) []string {
	var names []string
	for _, member := range setOf(s, g) {
		names = append(names, member.Name)
	}
	return names
}

// evaluateSet evaluates a node for a set of groups. The result is the evaluation for the worst group, since a node that
// cannot hold one of them cannot hold any. The reasons are worded for g.
func (p *Holders) evaluateSet(n *state.Node, h NodeHealth, set []*state.Group, g *state.Group) Candidate {
	worst := p.applyApart(evaluate(n, h, g), g)
	for _, member := range set {
		if member == g {
			continue
		}
		c := p.applyApart(evaluate(n, h, member), member)
		if c.Why != "" && c.Why != worst.Why {
			c.Why = fmt.Sprintf("%s goes with it: %s", member.Name, c.Why)
		}
		worst = worse(worst, c)
	}
	return worst
}

// HoldingPriority returns the priority of a node for a group that it holds, by its health; 0 if it cannot hold it. In a set,
// the lowest one counts.
func HoldingPriority(s *state.State, node string, h NodeHealth, g *state.Group) int {
	if s.Nodes[node] == nil {
		return 0
	}
	lowest := evaluate(s.Nodes[node], h, g).HoldingPriority
	for _, member := range setOf(s, g) {
		lowest = min(lowest, evaluate(s.Nodes[node], h, member).HoldingPriority)
	}
	return lowest
}

// worse combines two evaluations of one node.
func worse(a, b Candidate) Candidate {
	a.ApartConflicts += b.ApartConflicts
	b.ApartConflicts = a.ApartConflicts
	if rank(b) < rank(a) {
		a, b = b, a // a is the worse one
	}
	if a.MayKeep && b.Priority < a.Priority {
		a.Priority, a.Adjusted, a.Terms, a.Deficit = b.Priority, b.Adjusted, b.Terms, b.Deficit
	}
	if a.MayKeep {
		a.HoldingPriority = min(a.HoldingPriority, b.HoldingPriority)
		a.Damped = cmp.Or(a.Damped, b.Damped)
		a.Refused = a.Refused || b.Refused
	}
	a.Pending = a.Pending || a.MayKeep && b.Pending
	return a
}

func rank(c Candidate) int {
	switch {
	case c.Eligible:
		return 2
	case c.MayKeep:
		return 1
	}
	return 0
}

// holders returns the nodes that hold a group of a set, sorted.
func (d *decider) holders(set []*state.Group) []string {
	var holders []string
	for _, g := range set {
		if holder := d.places.holder[g.Name]; holder != "" {
			holders = append(holders, holder)
		}
	}
	slices.Sort(holders)
	return slices.Compact(holders)
}

// reasonOf returns why a set moves: what its first holder lacks, or why it has no holder.
func (d *decider) reasonOf(set []*state.Group, ranking []Candidate) state.Reason {
	for _, holder := range d.holders(set) {
		for _, c := range ranking {
			if why := c.removalReason(ranking); c.Node == holder && why.Cause != "" {
				return why
			}
		}
	}
	if len(d.holders(set)) > 1 {
		return state.Reason{Cause: state.SetSplit, Detail: set[0].Together}
	}
	return d.state.Assignments[set[0].Name].Reason.Lost()
}

// moveSet moves the groups of a set that are elsewhere.
func (d *decider) moveSet(set []*state.Group, move state.Move) {
	for _, g := range set {
		if d.state.Assignments[g.Name].Holder != move.To {
			d.add(g, move)
		}
	}
}
