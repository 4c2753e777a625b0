package state

import (
	"cmp"
	"net/netip"
	"slices"
)

// Holding is some or all of a group's addresses, with the generation of the group's assignment.
type Holding struct {
	Group      string
	Generation uint64
	Addresses  []Address
}

// Allocation sorts a node's addresses by whether the voters have promised them to it. Both lists are sorted by group.
type Allocation struct {
	Allowed []Holding // promised to the node
	Waiting []Holding // assigned to the node, but not promised yet
}

// AllocationOf returns a node's allocation for the given groups.
//
// A promised address is allowed even if the log assigns its group to another node, because a successor takes over
// before the log records it. Addresses are considered one by one, so that adding an address that another node still
// holds to a group does not interrupt the group's other addresses.
func (s *State) AllocationOf(node string, groups map[string]*Group, promised func(*Group, netip.Addr) bool) Allocation {
	var result Allocation
	for name, g := range groups {
		a := s.Assignments[name]
		allowed := Holding{Group: name, Generation: a.Generation}
		waiting := allowed
		for _, address := range g.Addresses {
			if promised(g, address.Prefix.Addr()) {
				allowed.Addresses = append(allowed.Addresses, address)
			} else if a.Holder == node {
				waiting.Addresses = append(waiting.Addresses, address)
			}
		}
		if len(allowed.Addresses) > 0 {
			result.Allowed = append(result.Allowed, allowed)
		}
		if len(waiting.Addresses) > 0 {
			result.Waiting = append(result.Waiting, waiting)
		}
	}
	byGroup := func(a, b Holding) int { return cmp.Compare(a.Group, b.Group) }
	slices.SortFunc(result.Allowed, byGroup)
	slices.SortFunc(result.Waiting, byGroup)
	return result
}
