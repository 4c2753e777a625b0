package placement

import (
	"cmp"
	"hash/fnv"
	"slices"

	"vipd/cluster/core/state"
)

// Rank evaluates every member for a group and returns the candidates, best first. All groups of a `together` set have
// the same order. p must describe the holders in s.
func Rank(s *state.State, h Health, g *state.Group, p *Holders) []Candidate {
	return slices.Clone(p.rank(s, h, g, len(p.nodes)))
}

// RankBest is an abridged [Rank] for display. If the cluster has more than n nodes, the ranking contains only the best
// n, the holder, and nodes that have a problem; nodes that the specification excludes are dropped. others counts the
// healthy nodes that were left out.
func RankBest(s *state.State, h Health, g *state.Group, p *Holders, n int) (ranking []Candidate, others int) {
	ranking = slices.Grow(ranking, min(n, len(p.nodes)))
	for i, c := range p.rank(s, h, g, n) {
		hasProblem := !c.canPreempt() || c.Deficit > 0 || c.Priority < g.PriorityOn(c.Node)
		switch {
		case n >= len(p.nodes) || c.Node == p.holder[g.Name]:
			ranking = append(ranking, c)
		case c.Cause == state.NodeExcluded:
		case i < n || hasProblem:
			ranking = append(ranking, c)
		default:
			others++
		}
	}
	return ranking, others
}

// rankEntry is a candidate together with the values that break ties.
type rankEntry struct {
	Candidate
	holds  bool
	load   int
	hash   uint64
	listed bool // already copied to the ranking
}

// compare returns a negative number if e is the better node. The README lists the criteria.
func (e *rankEntry) compare(other *rankEntry) int {
	order := cmp.Or(
		preferTrue(e.Eligible, other.Eligible),
		preferTrue(!e.Refused, !other.Refused),
		preferTrue(e.Damped == "", other.Damped == ""),
		cmp.Compare(e.ApartConflicts, other.ApartConflicts),
		cmp.Compare(other.Priority, e.Priority),
		preferTrue(e.holds, other.holds),
		cmp.Compare(e.load, other.load),
		cmp.Compare(e.hash, other.hash),
	)
	if order != 0 {
		return order
	}
	return cmp.Compare(e.Node, other.Node)
}

// waiveDamping ensures that flap damping never keeps a group on a failing service.
//
// It finds the node that would have the group if damping were respected. Every flapping node that is healthier than
// that node and has a higher priority is then treated as undamped. Priorities still decide, so a weight that is too
// small to cause a failover in keepalived causes none here.
func waiveDamping(entries []rankEntry) {
	if !slices.ContainsFunc(entries, func(e rankEntry) bool { return e.OnlyFlapping }) {
		return
	}
	best := &entries[0]
	var holder *rankEntry
	for i := range entries {
		e := &entries[i]
		if e.compare(best) < 0 {
			best = e
		}
		if e.holds && e.MayKeep {
			holder = e
		}
	}
	chosen := best.Candidate
	if holder != nil && !best.outranks(holder.Candidate) {
		chosen = holder.Candidate
	}
	for i := range entries {
		e := &entries[i]
		if e.OnlyFlapping && e.Deficit < chosen.Deficit && e.Priority > chosen.Priority {
			e.Damped = ""
			e.OnlyFlapping = false
		}
	}
}

// tieBreaker orders nodes differently for each group, so that groups with equal priorities do not all prefer one node.
func tieBreaker(group, node string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(group))
	h.Write([]byte{0})
	h.Write([]byte(node))
	return h.Sum64()
}

// preferTrue is a comparison function that sorts true before false.
func preferTrue(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
