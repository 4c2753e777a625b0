package state

import (
	"cmp"
	"net/netip"
	"slices"
)

// Holding is a group, or a part of one, with the serial of its assignment.
type Holding struct {
	Group      string
	Generation uint64
	Addresses  []Address
}

// Allocation is what a node may hold, and what it should hold and may not yet. Both are sorted by group.
type Allocation struct {
	Allowed []Holding
	Waiting []Holding
}

// AllocationOf sorts a node's promised addresses in some groups by group, whichever node the log has for them: a node takes over before the
// log says so. Each address counts by itself. So if one joins a group while its former holder still has it, the group's other
// addresses are not interrupted.
func (s *State) AllocationOf(node string, groups map[string]*Group, promised func(*Group, netip.Addr) bool) (t Allocation) {
	for name, g := range groups {
		a := s.Assignments[name]
		held := Holding{Group: name, Generation: a.Generation}
		waiting := held
		for _, address := range g.Addresses {
			if promised(g, address.Prefix.Addr()) {
				held.Addresses = append(held.Addresses, address)
			} else if a.Holder == node {
				waiting.Addresses = append(waiting.Addresses, address)
			}
		}
		if len(held.Addresses) > 0 {
			t.Allowed = append(t.Allowed, held)
		}
		if len(waiting.Addresses) > 0 {
			t.Waiting = append(t.Waiting, waiting)
		}
	}
	byName := func(a, b Holding) int { return cmp.Compare(a.Group, b.Group) }
	slices.SortFunc(t.Allowed, byName)
	slices.SortFunc(t.Waiting, byName)
	return t
}

// AssignedTo returns the names of the groups assigned to a node, sorted.
func (s *State) AssignedTo(node string) []string {
	names := []string{} // not nil, for JSON
	for name, a := range s.Assignments {
		if a.Holder == node {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Running returns the members whose daemons run, as a set.
func (s *State) Running() map[string]bool {
	running := map[string]bool{}
	for name, n := range s.Nodes {
		if n.Live() {
			running[name] = true
		}
	}
	return running
}
