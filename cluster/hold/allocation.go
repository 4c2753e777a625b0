package hold

import (
	"maps"
	"net/netip"
	"slices"

	"vipd/cluster/state"
)

// allocation returns what is promised to this node. Addresses that nobody had before are left out until the network was asked
// for them, see Unasked.
func (r *Reconciler) allocation(view *state.State, groups map[string]*state.Group) state.Allocation {
	promised := r.Host.Gate.Granted()
	return view.AllocationOf(r.Self.Node, groups, func(g *state.Group, ip netip.Addr) bool {
		vacant, is := promised[ip]
		return is && !(vacant && g.NeedsConflictProbe()) && !view.Assignments[g.Name].IsNew()
	})
}

// Unasked returns the addresses that are promised to this node and that nobody had before, by interface. A host outside the cluster may
// have them, for example in another cluster that was founded by mistake, or because nobody held them for a while.
func (r *Reconciler) Unasked() map[string][]netip.Addr {
	unasked, vacant := map[string][]netip.Addr{}, r.Host.Gate.Granted()
	for _, g := range groupsWith(r.Raft.View(), maps.Keys(vacant)) {
		for _, a := range g.Addresses {
			if ip := a.Prefix.Addr(); vacant[ip] && g.NeedsConflictProbe() {
				unasked[a.Interface] = append(unasked[a.Interface], ip)
			}
		}
	}
	return unasked
}

// allocationWithoutLease returns what this node may hold without promises.
func (r *Reconciler) allocationWithoutLease(view *state.State, may FallbackPriorities) (allocation state.Allocation) {
	for _, name := range slices.Sorted(maps.Keys(may)) {
		g := view.Groups[name]
		if g == nil {
			continue
		}
		h := state.Holding{Group: name, Addresses: g.Addresses}
		if a := view.Assignments[name]; a != nil {
			h.Generation = a.Generation
		}
		allocation.Allowed = append(allocation.Allowed, h)
	}
	return allocation
}

// onWorkingLinks leaves out the addresses whose link has no working port left, so that no frame can reach them. The node
// decides that without the leader, because the same cable may cut it off from the leader.
func (r *Reconciler) onWorkingLinks(held []state.Holding) []state.Holding {
	working, _ := leaveOut(held, func(a state.Address) bool { return r.isDead(a.Interface) })
	return working
}

// isDead reports whether an interface has no working port. Each step asks only once for an interface: to read one that is not
// watched yet takes as long as everything else in the step.
func (r *Reconciler) isDead(name string) bool {
	dead, known := r.deadLinks[name]
	if !known {
		dead = r.Links.Health(name).Dead
		r.deadLinks[name] = dead
	}
	return dead
}

// leaveOut leaves out some addresses, and the groups that have no others. It reports whether there were any.
func leaveOut(held []state.Holding, which func(state.Address) bool) (rest []state.Holding, some bool) {
	for _, h := range held {
		if slices.ContainsFunc(h.Addresses, which) {
			h.Addresses, some = slices.DeleteFunc(slices.Clone(h.Addresses), which), true
		}
		if len(h.Addresses) > 0 {
			rest = append(rest, h)
		}
	}
	return rest, some
}
