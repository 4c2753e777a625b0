package health

import "vipd/cluster/state"

// Members hear of a decision one after the other. Their reports show when all have.

// GuardedByAll reports whether all other live members guard the addresses of a specification, according to their own reports
// or to a voter's.
func (r *Reports) GuardedByAll(view *state.State, spec uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, voter := range view.Voters.Names {
		if r.reports[voter].GuardedByAll >= spec {
			return true
		}
	}
	return r.allGuard(view, spec)
}

// IsOvertaken reports whether a member's report is about a former specification, although a voter has one about the present.
func (r *Reports) IsOvertaken(view *state.State, node string, said Report) bool {
	return said.Guarded < view.SpecIndex && isLiveOther(view, r.self, node) && r.GuardedByAll(view, view.SpecIndex)
}

// allGuard reports whether all other live members have said that they guard the addresses of a specification. The caller holds mu.
func (r *Reports) allGuard(view *state.State, spec uint64) bool {
	return allLive(view, func(node string) bool { return node == r.self || r.reports[node].Guarded >= spec })
}

// AgreeOnPause reports whether all live members know, like a state, whether moves are paused. Only voters hear of that at once.
func (r *Reports) AgreeOnPause(view *state.State) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return allLive(view, func(node string) bool { return r.reports[node].Paused == (view.Paused != nil) })
}

func allLive(view *state.State, is func(node string) bool) bool {
	for name, node := range view.Nodes {
		if node.Live() && !is(name) {
			return false
		}
	}
	return true
}
