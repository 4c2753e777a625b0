package serving

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// regroupTimeout is how long the new holder of an address waits for the former one to learn that the address has changed groups.
const regroupTimeout = time.Second

// addressAges follows the addresses of the specification as they are added and removed.
type addressAges struct {
	// inherited are the addresses that the previous process guarded, sorted. They are not new to this node.
	inherited []netip.Addr
	// since has the time when each address became available to claim. It is 0 for inherited addresses.
	since map[state.Address]uptime.Instant
	// removed has the addresses that have left the specification and may still be granted.
	removed map[state.Address]bool
	// regroupedAt has the addresses that have recently passed from one group to another, while the first still exists.
	regroupedAt map[netip.Addr]uptime.Instant

	specified *state.State   // the first view with the current specification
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

	maps.DeleteFunc(a.regroupedAt, func(_ netip.Addr, at uptime.Instant) bool { return now.Sub(at) > regroupTimeout })
	if a.specified == nil || view.SpecIndex != a.specified.SpecIndex {
		a.findRegrouped(view, now)
		a.readSpecification(view, now)
	}
}

// findRegrouped compares a new specification with the previous one.
func (a *addressAges) findRegrouped(view *state.State, now uptime.Instant) {
	if a.specified == nil {
		a.regroupedAt = map[netip.Addr]uptime.Instant{}
		return
	}
	for ip, groups := range view.Catalog().ByAddress {
		former := a.specified.GroupOf(ip)
		isFormer := func(g *state.Group) bool { return g.Name == former.Name }
		if former != nil && view.Groups[former.Name] != nil && !slices.ContainsFunc(groups, isFormer) {
			a.regroupedAt[ip] = now
		}
	}
}

func (a *addressAges) isRegrouped(address state.Address) bool {
	_, found := a.regroupedAt[address.Prefix.Addr()]
	return found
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
	a.specified = view
}

func containsSorted(sorted []netip.Addr, ip netip.Addr) bool {
	_, found := slices.BinarySearchFunc(sorted, ip, netip.Addr.Compare)
	return found
}
