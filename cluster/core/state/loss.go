package state

import (
	"slices"
	"time"
)

// FlapWindow is the time within which a node must lose a group twice to count as flapping.
const FlapWindow = time.Minute

// Loss records that a node lost a group through a fault of its own, such as a crash or a failing check. Flap damping is
// based on these records.
//
// A loss is recorded only by the command that takes the group from its holder. A failover therefore counts once,
// whether it takes one log entry or two.
type Loss struct {
	Node string `json:"node"`
	// Generation is that of the assignment that the node lost. It identifies the loss.
	Generation uint64 `json:"generation"`
	// At is the time of the command.
	At time.Time `json:"at"`
	// Repeated is set if the node's previous loss of the group was at most FlapWindow earlier.
	Repeated bool `json:"repeated,omitempty"`
}

// LastLoss returns the node's most recent loss of the group, or the zero Loss if there is none.
func (a *Assignment) LastLoss(node string) Loss {
	for _, loss := range slices.Backward(a.Losses) {
		if loss.Node == node {
			return loss
		}
	}
	return Loss{}
}

// addLoss records that the current holder loses the group at the given time.
func (a *Assignment) addLoss(at time.Time) {
	previous := a.LastLoss(a.Holder)
	// The previous loss is kept because the new one may be withdrawn; see change.explain.
	a.forgetLosses(func(l Loss) bool { return l.Node == a.Holder && l.Generation != previous.Generation })
	a.Losses = append(slices.Clip(a.Losses), Loss{
		Node:       a.Holder,
		Generation: a.Generation,
		At:         at,
		Repeated:   previous.Node != "" && at.Sub(previous.At) <= FlapWindow,
	})
}

// forgetLosses removes the matching losses without modifying the slice, which earlier states share.
func (a *Assignment) forgetLosses(match func(Loss) bool) {
	a.Losses = slices.DeleteFunc(slices.Clone(a.Losses), match)
	if len(a.Losses) == 0 {
		a.Losses = nil
	}
}
