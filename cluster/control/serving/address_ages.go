package serving

import (
	"net/netip"
	"slices"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// addressAges follows the addresses of the specification as they are added and removed.
type addressAges struct {
	// inherited are the addresses that the previous process guarded, sorted. They are not new to this node.
	inherited []netip.Addr
	// since has the time when each address became available to claim. It is 0 for inherited addresses.
	since map[state.Address]uptime.Instant
	// removed has the addresses that have left the specification and may still be granted.
	removed map[state.Address]bool

	specIndex uint64
	unplaced  []*state.Group // groups that have never had a holder
}

// update takes in a new state. It is cheap while the specification stays the same.
func (a *addressAges) update(view *state.State, now uptime.Instant) {
	// A group has no successors before it has its first holder, so its addresses count as new from then on.
	var unplaced []*state.Group
	for _, g := range a.unplaced {
		if assignment := view.Assignments[g.Name]; assignment != nil && assignment.IsNew() {
			unplaced = append(unplaced, g)
			continue
		}
		for _, address := range g.Addresses {
			a.since[address] = now
		}
	}
	a.unplaced = unplaced

	if a.since == nil || view.SpecIndex != a.specIndex {
		a.readSpecification(view, now)
	}
}

func (a *addressAges) readSpecification(view *state.State, now uptime.Instant) {
	if a.removed == nil {
		a.removed = map[state.Address]bool{}
	}
	current := make(map[state.Address]uptime.Instant, len(a.since))
	a.unplaced = nil
	for _, g := range view.Groups {
		if view.Assignments[g.Name].IsNew() {
			a.unplaced = append(a.unplaced, g)
		}
		for _, address := range g.Addresses {
			since, known := a.since[address]
			if !known && !containsSorted(a.inherited, address.Prefix.Addr()) {
				since = now
			}
			current[address] = since
			delete(a.removed, address)
		}
	}
	for address := range a.since {
		if _, ok := current[address]; !ok {
			a.removed[address] = true
		}
	}
	a.since = current
	a.specIndex = view.SpecIndex
}

func containsSorted(sorted []netip.Addr, ip netip.Addr) bool {
	_, found := slices.BinarySearchFunc(sorted, ip, netip.Addr.Compare)
	return found
}
