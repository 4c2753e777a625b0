package health

import (
	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
)

// failingEverywhere returns the checks with `about: outside` that fail on all nodes that run them. Such a failure is
// not the fault of any node, and no group would be better off elsewhere.
func failingEverywhere(view *state.State, reports map[string]Report) map[string]bool {
	outside := map[string]bool{}
	for name, c := range view.Checks {
		if c.About == state.AboutOutside && failsOnAll(view, name, reports) {
			outside[name] = true
		}
	}
	return outside
}

func failsOnAll(view *state.State, name string, reports map[string]Report) bool {
	for node := range view.Running() {
		if reports[node].Checks[name].State != check.Failing && view.UsedOn(node, name) {
			return false
		}
	}
	return true
}
