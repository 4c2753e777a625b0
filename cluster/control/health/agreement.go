package health

import "vipd/cluster/core/state"

// Members apply a committed command at different times. Their reports show when all of them have applied it.

// GuardedByAll reports whether the fences of all other live members guard the addresses of the specification that was
// committed at index spec.
func (r *Reports) GuardedByAll(view *state.State, spec uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return allLive(view, func(node string) bool { return node == r.self || r.reports[node].Guarded >= spec })
}

// AgreeOnPause reports whether all live members agree with view on whether moves are paused.
func (r *Reports) AgreeOnPause(view *state.State) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	paused := view.Paused != nil
	return allLive(view, func(node string) bool { return r.reports[node].Paused == paused })
}

// AllReportOn reports whether every live member has reported the state of an interface.
func (r *Reports) AllReportOn(view *state.State, iface string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return allLive(view, func(node string) bool {
		_, reported := r.reports[node].Interfaces[iface]
		return reported || view.Nodes[node].IsWitness() // a witness holds nothing, and may be far away
	})
}

func allLive(view *state.State, test func(node string) bool) bool {
	for name, node := range view.Nodes {
		if node.Live() && !test(name) {
			return false
		}
	}
	return true
}
