package placement

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"

	"vipd/cluster/state"
)

// Rank returns the evaluation of every member for a group, best first. All groups of a `together` set have the same
// ranking. p says where all groups are now.
func Rank(s *state.State, h Health, g *state.Group, p *Holders) []Candidate {
	return slices.Clone(p.rank(s, h, g, len(p.nodes)))
}

// RankBest is Rank, but of more than a few nodes it has only the best few, the holder, and those with which something is wrong; none that
// the group excludes. It returns the number of eligible ones that it leaves out.
func RankBest(s *state.State, h Health, g *state.Group, p *Holders, few int) (ranking []Candidate, others int) {
	ranking = slices.Grow(ranking, min(few, len(p.nodes)))
	for i, c := range p.rank(s, h, g, few) {
		switch {
		case few >= len(p.nodes) || c.Node == p.holder[g.Name]:
			ranking = append(ranking, c)
		case c.Cause == state.NodeExcluded:
		case i < few || !c.Eligible || c.Damped != "" || c.Deficit > 0 || c.Priority < g.PriorityOn(c.Node):
			ranking = append(ranking, c)
		default:
			others++
		}
	}
	return ranking, others
}

// rank is Rank, but only the first few are in order, and the result is valid only until the next call. Most decisions need only the best
// node, and a leader makes one for each group.
func (p *Holders) rank(s *state.State, h Health, g *state.Group, few int) []Candidate {
	set := setOf(s, g)
	current, by := s.Assignments[set[0].Name], cmp.Or(g.Together, g.Name)
	p.order, p.first, p.ranking = p.order[:0], p.first[:0], p.ranking[:0]
	for _, name := range p.nodes {
		p.order = append(p.order, place{
			Candidate: p.evaluateSet(s.Nodes[name], h[name], set, g),
			holds:     current != nil && current.Holder == name,
			load:      p.load[name],
			spread:    spread(by, name),
		})
	}
	for i := range p.order {
		if next := &p.order[i]; len(p.first) < few || next.compare(p.first[few-1]) < 0 {
			at, _ := slices.BinarySearchFunc(p.first, next, (*place).compare)
			p.first = slices.Insert(p.first[:min(len(p.first), few-1)], at, next)
		}
	}
	for _, best := range p.first {
		p.ranking, best.ranked = append(p.ranking, best.Candidate), true
	}
	for i := range p.order {
		if !p.order[i].ranked {
			p.ranking = append(p.ranking, p.order[i].Candidate)
		}
	}
	return p.ranking
}

// compare returns a negative number if a is the better node.
func (a *place) compare(b *place) int {
	by := cmp.Or(
		compareBool(b.Eligible, a.Eligible),
		compareBool(a.Refused, b.Refused),
		compareBool(a.Damped != "", b.Damped != ""),
		cmp.Compare(a.ApartConflicts, b.ApartConflicts),
		cmp.Compare(b.Priority, a.Priority),
		compareBool(b.holds, a.holds),
		cmp.Compare(a.load, b.load),
		cmp.Compare(a.spread, b.spread),
	)
	if by != 0 {
		return by
	}
	return cmp.Compare(a.Node, b.Node)
}

// place is a candidate with what decides between equals.
type place struct {
	Candidate
	holds  bool
	load   int
	spread uint64
	ranked bool // it is among the first few
}

// spread is an order of nodes that differs from group to group, so that groups of equal priority do not all prefer
// the same node.
func spread(group, node string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(group))
	h.Write([]byte{0})
	h.Write([]byte(node))
	return h.Sum64()
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// Holders has the present node of each group. It decides between nodes of equal priority. Only one goroutine may use it.
type Holders struct {
	state  *state.State
	nodes  []string                  // all members, in order
	holder map[string]string         // by group
	load   map[string]int            // by node: its number of groups
	apart  map[string]map[string]int // by `apart` set and node: the number of the set's groups there

	// The memory of rank, which is used again.
	order   []place
	first   []*place
	ranking []Candidate
}

// HoldersOf returns who holds each group in a state.
func HoldersOf(s *state.State) *Holders {
	p := &Holders{state: s, nodes: slices.Sorted(maps.Keys(s.Nodes)), holder: map[string]string{}, load: map[string]int{}, apart: map[string]map[string]int{}}
	for name, g := range s.Groups {
		if a := s.Assignments[name]; a != nil && a.Holder != "" {
			p.add(g, a.Holder, 1)
		}
	}
	return p
}

// move moves a group to a node; "" means to none.
func (p *Holders) move(g *state.Group, to string) {
	if from := p.holder[g.Name]; from != "" {
		p.add(g, from, -1)
	}
	if to != "" {
		p.add(g, to, 1)
	}
}

func (p *Holders) add(g *state.Group, node string, by int) {
	p.load[node] += by
	delete(p.holder, g.Name)
	if by > 0 {
		p.holder[g.Name] = node
	}
	if g.Apart.Set != "" {
		if p.apart[g.Apart.Set] == nil {
			p.apart[g.Apart.Set] = map[string]int{}
		}
		p.apart[g.Apart.Set][node] += by
	}
}
