package placement

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// DampingTime returns how long a flapping node must be stable before it is preferred for g again. 0 disables damping.
func DampingTime(g *state.Group) time.Duration {
	if g.Damping == nil {
		return state.DefaultDamping
	}
	return *g.Damping
}

// Flaps tracks flap damping for one node. The replicated state records that the node flapped
// ([state.Loss]); Flaps measures, on the node's own clock, how long it has been stable since.
//
// The zero value is ready to use.
type Flaps struct {
	groups map[string]*flap
}

// flap is the damping state for one group.
type flap struct {
	generation uint64        // of the loss that started the damping
	served     bool          // the node has been stable for long enough
	healthy    bool          // the node could hold the group at the last update
	deficit    int           // the node's Adjustment.Deficit at the last update
	since      time.Duration // when healthy or deficit last changed
}

// Update returns the sorted names of the groups for which node is damped. now is a reading of a monotonic clock. health
// is called only while the node is damped.
func (f *Flaps) Update(s *state.State, node string, health func() NodeHealth, now time.Duration) []string {
	n := s.Nodes[node]
	if n == nil {
		return nil
	}
	if f.groups == nil {
		f.groups = map[string]*flap{}
	}
	// The state forgets a loss if it turns out not to be the node's fault, or if an operator pins the group to the
	// node.
	maps.DeleteFunc(f.groups, func(name string, current *flap) bool {
		a := s.Assignments[name]
		return a == nil || a.LastLoss(node).Generation < current.generation
	})

	var damped []string
	for name, a := range s.Assignments {
		current := f.groups[name]
		if loss := a.LastLoss(node); loss.Repeated && (current == nil || current.generation != loss.Generation) {
			current = &flap{generation: loss.Generation}
			f.groups[name] = current
		}
		if current != nil && !current.served && current.update(n, health(), s.Groups[name], now) {
			damped = append(damped, name)
		}
	}
	slices.Sort(damped)
	return damped
}

// update reports whether the damping continues. The stable period restarts whenever something fails or recovers on the
// node, even if that would not have cost it the group.
func (f *flap) update(n *state.Node, h NodeHealth, g *state.Group, now time.Duration) bool {
	c := evaluate(n, h, g)
	healthy := c.Eligible && !c.Refused
	deficit := h.Adjust[g.Name].Deficit
	if !healthy || !f.healthy || deficit != f.deficit {
		f.since = now
	}
	f.healthy = healthy
	f.deficit = deficit
	f.served = now-f.since >= DampingTime(g)
	return !f.served
}
