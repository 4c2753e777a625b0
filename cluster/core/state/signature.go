package state

import (
	"bytes"
	"errors"
	"maps"
)

// ErrSignatureOutdated means that a signature was made for a state that has changed since. The host signs again.
var ErrSignatureOutdated = errors.New("the specification or the secret was changed concurrently")

// Signature proves that a host has approved a specification. The state only stores it. Each host verifies it outside
// [State.Apply], because a witness cannot; see package signing.
type Signature struct {
	// Serial is higher for each later specification, and 0 before the first.
	Serial uint64 `json:"serial"`
	// SpentTokens has the hashes of tokens that must never again be exchanged for the secret. The signature
	// covers them, so a witness cannot revive such a token. A further entry, HASH/ATTEMPT, exempts the request that has
	// used the token, because its response may have been lost.
	SpentTokens []string `json:"spent_tokens,omitempty"`
	// Revisions lists earlier specifications that a host has accepted, the newest first. The signature covers the list, so
	// a witness cannot plant a specification for a rollback either.
	Revisions []RevisionDigest `json:"revisions,omitempty"`
	// MACs has a message authentication code for each secret that the host had, by the secret's fingerprint.
	MACs map[string][]byte `json:"macs,omitempty"`
}

// Sign replaces the signature of the specification. It is a command of its own, and part of those that replace the
// specification.
type Sign struct {
	// Replaces is the State.SignedAt on which the signature is based.
	Replaces  uint64    `json:"replaces,omitempty"`
	Signature Signature `json:"signature"`
}

func (s Sign) apply(c *change) error {
	if s.isAppliedIn(c.old) {
		return nil
	}
	isSigned := len(s.Signature.MACs) > 0
	if isSigned && (s.Replaces != c.SignedAt || !s.hasSecretInUse(c.Trust)) {
		return ErrSignatureOutdated
	}
	c.Signature = s.Signature
	c.SignedAt = c.index
	return nil
}

// isAppliedIn reports whether the command is a retry of the one that signed a state.
func (s Sign) isAppliedIn(view *State) bool {
	return len(s.Signature.MACs) > 0 && maps.EqualFunc(s.Signature.MACs, view.Signature.MACs, bytes.Equal)
}

// hasSecretInUse reports whether a host that joins now could verify the signature.
func (s Sign) hasSecretInUse(t Trust) bool {
	inUse := t.Current
	if t.Rotation != nil && t.Rotation.Phase == PhaseUse {
		inUse = t.Rotation.Next
	}
	return inUse == "" || s.Signature.MACs[inUse] != nil
}
