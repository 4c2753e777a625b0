package leader

import (
	"maps"
	"slices"

	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// A rotation has two phases. In the first, offer, each node stores the next secret and accepts it beside the current one. In
// the second, use, each node uses it and still accepts the previous one. At the end no node accepts the previous one. So at
// any time all nodes accept each secret that one of them uses. The leader begins a phase only when every node has reported
// that it completed the one before. A node stores its secrets before it reports, so that a daemon that is killed continues
// where it was.

// RotationStep is what the leader has to do.
type RotationStep struct {
	// Push are the nodes that need the next secret.
	Push []string
	// Waiting are the nodes that the rotation waits for.
	Waiting []string
	// To is the phase that is due; empty: none yet. Ready are the members that are prepared for it, see state.Rotate.
	To    state.Phase
	Ready []string
}

// NextRotationStep returns what the leader has to do, by the state and the nodes' reports. It also waits for a node that an
// operator excluded, as long as that node is alive, because it would be cut off.
func NextRotationStep(view *state.State, told func(node string) trust.KeyringReport) RotationStep {
	var d RotationStep
	r := view.Trust.Rotation
	if r == nil {
		return d
	}
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		report := told(name)
		uses := report.Current == r.Next
		has := uses || report.Next == r.Next
		if !has && r.Phase == state.PhaseOffer {
			d.Push = append(d.Push, name)
		}
		through := uses || has && r.Phase == state.PhaseOffer
		if !through && (view.Nodes[name].Live() || !slices.Contains(r.Without, name)) {
			d.Waiting = append(d.Waiting, name)
			continue
		}
		d.Ready = append(d.Ready, name)
	}
	switch {
	case len(d.Waiting) > 0:
	case r.Phase == state.PhaseOffer:
		d.To = state.PhaseUse
	case r.Phase == state.PhaseUse:
		d.To = state.PhaseEnded
	}
	return d
}
