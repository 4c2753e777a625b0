package trust

import "vipd/cluster/core/state"

// Fingerprints identifies the secrets that a node has.
type Fingerprints struct {
	Current string // the secret in use
	Next    string // the offered secret, which is accepted but not used yet; may be empty
	Since   uint64 // the Raft index of the state that offered Next
	Former  string // the previous secret, which is still accepted; may be empty
}

// KeyringReport is what a node tells the leader about its secrets during a rotation.
type KeyringReport struct {
	Current string `json:"current"`
	Next    string `json:"next,omitempty"`
}

// FollowRotation returns the secrets that a node should have according to view, given those that it has.
func FollowRotation(view *state.State, held Fingerprints) Fingerprints {
	if view.Index < held.Since {
		return held // The daemon has just started, and its view predates the offer.
	}
	rotation := view.Trust.Rotation
	if rotation == nil {
		return afterRotation(view.Trust.Current, held)
	}
	switch {
	case rotation.Next == held.Current:
		return held
	case rotation.Next != held.Next:
		return held.withoutNext() // The leader has offered another secret instead.
	case rotation.Phase == state.PhaseUse:
		return held.useNext()
	}
	return held
}

// afterRotation returns a node's secrets while no rotation is in progress. current is empty before the first rotation.
func afterRotation(current string, held Fingerprints) Fingerprints {
	switch current {
	case "":
		return held.withoutNext() // Any offer was aborted.
	case held.Current, held.Next: // With Next, the others finished the rotation without this node.
		return Fingerprints{Current: current}
	}
	return held
}

func (f Fingerprints) withoutNext() Fingerprints {
	return Fingerprints{Current: f.Current, Former: f.Former}
}

// useNext returns the secrets after a switch to the offered one. A node may switch as soon as any other node has,
// because by then all nodes accept that secret.
func (f Fingerprints) useNext() Fingerprints {
	if f.Next == "" {
		return f
	}
	return Fingerprints{Current: f.Next, Since: f.Since, Former: f.Current}
}
