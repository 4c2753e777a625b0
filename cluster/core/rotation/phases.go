package rotation

import (
	"maps"
	"slices"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// Step is what the leader has to do next in a rotation of the cluster secret.
type Step struct {
	Push    []string    // members that still need the next secret
	Waiting []string    // members that have not completed the current phase
	Ready   []string    // all other members
	To      state.Phase // the phase to enter; empty while any member is waiting
}

// NextStep returns the leader's next step, given the state and each member's latest report.
//
// In the offer phase, each node saves the next secret and accepts it in addition to the current one. In the use phase,
// each node uses the next secret and still accepts the previous one. The leader enters a phase only when every member
// has completed the one before, so every node always accepts what any other node uses.
//
// A member that the operator has excluded is still waited for while it is alive, because it would be locked out.
func NextStep(view *state.State, reportOf func(node string) trust.KeyringReport) Step {
	var step Step
	rotation := view.Trust.Rotation
	if rotation == nil {
		return step
	}
	offering := rotation.Phase == state.PhaseOffer
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		report := reportOf(name)
		usesNext := report.Current == rotation.Next
		hasNext := usesNext || report.Next == rotation.Next
		if offering && !hasNext {
			step.Push = append(step.Push, name)
		}
		completed := usesNext || (offering && hasNext)
		excused := slices.Contains(rotation.Without, name) && !view.Nodes[name].Live()
		if completed || excused {
			step.Ready = append(step.Ready, name)
		} else {
			step.Waiting = append(step.Waiting, name)
		}
	}
	switch {
	case len(step.Waiting) > 0:
	case offering:
		step.To = state.PhaseUse
	default:
		step.To = state.PhaseEnded
	}
	return step
}
