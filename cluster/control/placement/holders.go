package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"vipd/cluster/core/state"
)

// Holders tracks which node holds each group. Ranking needs it for `apart` and to break ties by load. It is not safe
// for concurrent use.
type Holders struct {
	state  *state.State
	nodes  []string                  // all members, sorted
	holder map[string]string         // group name to node name
	load   map[string]int            // number of groups on each node
	apart  map[string]map[string]int // for each `apart` set, the number of its groups on each node

	// Buffers that rank reuses, because the leader ranks every group after every change.
	entries []rankEntry
	top     []*rankEntry
	ranking []Candidate
}

// HoldersOf returns the holders that s assigns.
func HoldersOf(s *state.State) *Holders {
	p := &Holders{
		state:  s,
		nodes:  slices.Sorted(maps.Keys(s.Nodes)),
		holder: map[string]string{},
		load:   map[string]int{},
		apart:  map[string]map[string]int{},
	}
	for name, g := range s.Groups {
		if a := s.Assignments[name]; a != nil {
			p.move(g, a.Holder)
		}
	}
	return p
}

// move records that g is now on the node to. An empty name leaves the group without a holder.
func (p *Holders) move(g *state.Group, to string) {
	if from := p.holder[g.Name]; from != "" {
		p.count(g, from, -1)
		delete(p.holder, g.Name)
	}
	if to != "" {
		p.count(g, to, 1)
		p.holder[g.Name] = to
	}
}

func (p *Holders) count(g *state.Group, node string, delta int) {
	p.load[node] += delta
	if g.Apart.Set == "" {
		return
	}
	if p.apart[g.Apart.Set] == nil {
		p.apart[g.Apart.Set] = map[string]int{}
	}
	p.apart[g.Apart.Set][node] += delta
}

// of returns the nodes that hold any group of set, sorted.
func (p *Holders) of(set []*state.Group) []string {
	var nodes []string
	for _, g := range set {
		if holder := p.holder[g.Name]; holder != "" {
			nodes = append(nodes, holder)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// evaluateSet rates a node for a `together` set. A node is only as good for the set as for the set's worst group.
// Messages are worded from the point of view of g, which must be in the set.
func (p *Holders) evaluateSet(n *state.Node, h NodeHealth, set []*state.Group, g *state.Group) Candidate {
	worst := p.evaluate(n, h, g)
	for _, member := range set {
		if member == g {
			continue
		}
		c := p.evaluate(n, h, member)
		if c.Why != "" && c.Why != worst.Why {
			c.Why = forSetMember(c.Why, member.Name)
		}
		worst = worse(worst, c)
	}
	return worst
}

// evaluate rates a node for a single group, given where the groups are and have been.
func (p *Holders) evaluate(n *state.Node, h NodeHealth, g *state.Group) Candidate {
	if a := p.state.Assignments[g.Name]; a != nil && a.IsStale(n.Name) {
		return Candidate{Node: n.Name, Cause: state.NodeExcluded, Why: "it is stale, because another host has taken the group since"}
	}
	return p.applyApart(evaluate(n, h, g), g)
}

// applyApart adds the effect of g's `apart` set (anti-affinity) to a candidate.
func (p *Holders) applyApart(c Candidate, g *state.Group) Candidate {
	c.ApartConflicts = p.apart[g.Apart.Set][c.Node]
	if g.Apart.Set != "" && p.holder[g.Name] == c.Node {
		c.ApartConflicts-- // A group does not conflict with itself.
	}
	if !g.Apart.Strict || c.ApartConflicts == 0 || !c.MayKeep {
		return c
	}
	other := p.strictConflict(g, c.Node)
	if other == "" {
		return c
	}
	return Candidate{
		Node:           c.Node,
		ApartConflicts: c.ApartConflicts,
		Cause:          state.NodeExcluded,
		Why:            fmt.Sprintf("it holds %s, which must be kept apart", other),
	}
}

// strictConflict returns a group of g's `apart` set that keeps g off the node, or "" if there is none. If both groups
// are already on the node, the one that arrived first stays.
func (p *Holders) strictConflict(g *state.Group, node string) string {
	assignments := p.state.Assignments
	for _, name := range slices.Sorted(maps.Keys(p.holder)) {
		if name == g.Name || p.holder[name] != node || p.state.Groups[name].Apart.Set != g.Apart.Set {
			continue
		}
		arrivedFirst := p.holder[g.Name] == node && assignments[g.Name].Generation < assignments[name].Generation
		if !arrivedFirst {
			return name
		}
	}
	return ""
}

// rank is like [Rank], but it sorts only the best n candidates, and its result is valid only until the next call. Most
// decisions need just the best node.
func (p *Holders) rank(s *state.State, h Health, g *state.Group, n int) []Candidate {
	set := setOf(s, g)
	current := s.Assignments[set[0].Name]
	hashKey := cmp.Or(g.Together, g.Name)
	p.entries = p.entries[:0]
	for _, node := range p.nodes {
		p.entries = append(p.entries, rankEntry{
			Candidate: p.evaluateSet(s.Nodes[node], h[node], set, g),
			holds:     current != nil && current.Holder == node,
			load:      p.load[node],
			hash:      tieBreaker(hashKey, node),
		})
	}
	waiveDamping(p.entries)

	p.top = p.top[:0]
	for i := range p.entries {
		entry := &p.entries[i]
		if len(p.top) < n || entry.compare(p.top[n-1]) < 0 {
			at, _ := slices.BinarySearchFunc(p.top, entry, (*rankEntry).compare)
			p.top = slices.Insert(p.top[:min(len(p.top), n-1)], at, entry)
		}
	}

	p.ranking = p.ranking[:0]
	for _, entry := range p.top {
		p.ranking = append(p.ranking, entry.Candidate)
		entry.listed = true
	}
	for i := range p.entries {
		if !p.entries[i].listed {
			p.ranking = append(p.ranking, p.entries[i].Candidate)
		}
	}
	return p.ranking
}
