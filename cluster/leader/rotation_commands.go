package leader

import (
	"context"
	"errors"
	"fmt"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// RotationOrder asks the leader to begin a rotation, to continue it without some nodes, or to abort it.
type RotationOrder struct {
	Without []string `json:"without,omitempty"`
	By      string   `json:"by"`
}

// RotationAnswer names the next secret.
type RotationAnswer struct {
	Next    string `json:"next"`
	Already bool   `json:"already,omitempty"` // the rotation had begun before
	From    string `json:"from,omitempty"`    // fingerprint of the secret in force, as state.Trust.Current
	Index   uint64 `json:"index,omitempty"`   // of the state that has the rotation
}

// Begin begins a rotation. Only the leader can do that.
func (r *Rotator) Begin(ctx context.Context, o RotationOrder) (RotationAnswer, error) {
	view := r.view()
	for _, name := range o.Without {
		if view.Nodes[name] == nil {
			return RotationAnswer{}, fmt.Errorf("%s: %w; `vipctl status` lists them", name, state.ErrUnknownNode)
		}
	}
	if now := view.Trust.Rotation; now != nil {
		answer := RotationAnswer{Next: now.Next, Already: true, From: view.Trust.Current, Index: view.Index}
		if len(o.Without) == 0 {
			return answer, nil
		}
		return answer, r.propose(ctx, state.Rotate{To: state.PhaseOffer, Next: now.Next, Without: o.Without}, o.By)
	}
	if r.keys.IsWitness() {
		return RotationAnswer{}, state.ErrNotLeader // a host will lead soon
	}
	if state.ParseActor(o.By) == nil {
		o.By = r.Self.Node
	}
	if err := r.offer(ctx, state.Rotate{Without: o.Without}, o.By); err != nil {
		return RotationAnswer{}, err
	}
	loop.Wake(r.wake, r.wakeLeader)
	view = r.view()
	if view.Trust.Rotation == nil {
		return RotationAnswer{}, errors.New("the rotation did not begin; try again")
	}
	return RotationAnswer{Next: view.Trust.Rotation.Next, From: view.Trust.Current, Index: view.Index}, nil
}

// Abort aborts the rotation that is under way and returns its secret; an empty answer: there was none. Only the leader can do
// that.
func (r *Rotator) Abort(ctx context.Context, o RotationOrder) (RotationAnswer, error) {
	// A node that was just elected, or that no longer leads, may not know of the rotation.
	if err := r.proposer.CommitHere(ctx, state.Command{By: o.By, Assign: &state.Assign{}}); err != nil {
		return RotationAnswer{}, err
	}
	now := r.view().Trust.Rotation
	if now == nil {
		return RotationAnswer{Index: r.view().Index}, nil
	}
	err := r.propose(ctx, state.Rotate{Next: now.Next, Abort: true}, o.By)
	return RotationAnswer{Next: now.Next, Index: r.view().Index}, err
}
