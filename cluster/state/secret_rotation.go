package state

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Trust has the public parts of the cluster's secrets, and the tokens.
type Trust struct {
	// Current is the fingerprint of the present secret; empty before the first rotation.
	Current  string         `json:"current,omitempty"`
	Former   []FormerSecret `json:"former,omitempty"` // the oldest first
	Rotation *Rotation      `json:"rotation,omitempty"`
	Tokens   []Token        `json:"tokens,omitempty"`
}

// FormerSecret is the public part of a former secret, which admits nobody any more.
type FormerSecret struct {
	Key  []byte    `json:"key"`  // public key of its authority
	Link []byte    `json:"link"` // certificate by which it names its successor
	At   time.Time `json:"at"`   // when it was replaced
}

// FormerKept is how many former secrets are remembered. A node that missed more rotations looks like a stranger.
const FormerKept = 4

// Phase is a phase of a rotation.
type Phase string

// The phases, in their order.
const (
	PhaseOffer Phase = "offer" // each node stores the next secret, and accepts it
	PhaseUse   Phase = "use"   // each node uses the next secret, and accepts the one before
	PhaseEnded Phase = "ended" // no node accepts the one before; the state has no rotation then
)

// Rotation is a rotation of the cluster's secret. The secrets themselves are never in the state.
type Rotation struct {
	Phase Phase  `json:"phase"`
	Next  string `json:"next"` // fingerprint of the next secret
	// Key is the public key of the present secret's authority. Link is the certificate by which it names the next
	// one.
	Key  []byte `json:"key"`
	Link []byte `json:"link"`
	// Without are nodes that are not waited for while they are off, as an operator decided.
	Without []string  `json:"without,omitempty"`
	Since   time.Time `json:"since"`
	By      string    `json:"by,omitempty"` // as Command.By
}

// Rotate begins a phase of a rotation. To PhaseOffer it begins a rotation, or adds to Without.
type Rotate struct {
	To   Phase  `json:"to"`
	Next string `json:"next"`
	// Replaces is the offered secret that Next replaces, since the only node that had it is gone.
	Replaces string   `json:"replaces,omitempty"`
	Key      []byte   `json:"key,omitempty"`
	Link     []byte   `json:"link,omitempty"`
	Without  []string `json:"without,omitempty"`
	// Ready are the members that have stored the next secret, or are not waited for.
	Ready []string `json:"ready,omitempty"`
	// Abort gives up the rotation to Next, which no node uses yet. To is ignored then.
	Abort bool `json:"abort,omitempty"`
}

func (r Rotate) apply(c *change) error {
	switch now := c.Trust.Rotation; {
	case r.Abort:
		return c.abortRotation(r.Next)
	case now == nil && r.Replaces != "":
		return fmt.Errorf("%w: the rotation of the secret was given up", ErrInvalid)
	case r.To == PhaseOffer && (now == nil || r.Replaces != ""):
		return c.offer(r)
	case now == nil && c.Trust.Current == r.Next:
		return nil // the command came twice
	case now == nil || now.Next != r.Next:
		return fmt.Errorf("%w: another rotation of the secret is under way, or none", ErrInvalid)
	case r.To == PhaseOffer:
		next := *now
		next.Without = slices.Compact(slices.Sorted(slices.Values(slices.Concat(now.Without, r.Without))))
		c.Trust.Rotation = &next
	case r.To == PhaseUse && now.Phase == PhaseOffer:
		return c.useSecret(r)
	case r.To == PhaseEnded && now.Phase == PhaseUse:
		c.endRotation()
	}
	return nil
}

// offer begins a rotation, or begins it again with another secret.
func (c *change) offer(r Rotate) error {
	for _, name := range r.Without {
		if c.Nodes[name] == nil {
			return fmt.Errorf("rotate the secret without %s: %w", name, ErrUnknownNode)
		}
	}
	next := Rotation{Phase: PhaseOffer, Next: r.Next, Key: r.Key, Link: r.Link, Without: r.Without, Since: c.at, By: c.proposer}
	if now := c.Trust.Rotation; now != nil {
		if now.Phase != PhaseOffer || now.Next != r.Replaces {
			return fmt.Errorf("%w: another rotation of the secret is under way", ErrInvalid)
		}
		next.Without, next.Since, next.By = now.Without, now.Since, now.By
	} else {
		if c.Trust.Current != "" && c.Trust.Current != fingerprintOf(r.Key) {
			return fmt.Errorf("%w rotation of the secret: it would give up one that is not in force", ErrInvalid)
		}
		c.record(Event{Kind: EventSecret, Reason: "a rotation begins"})
	}
	c.Trust.Rotation = &next
	return nil
}

// useSecret begins PhaseUse if every member is ready. One may have joined since the leader decided.
func (c *change) useSecret(r Rotate) error {
	for _, name := range slices.Sorted(maps.Keys(c.Nodes)) {
		if !slices.Contains(r.Ready, name) {
			return fmt.Errorf("%w: %s does not have the next secret yet", ErrInvalid, name)
		}
	}
	next := *c.Trust.Rotation
	next.Phase = PhaseUse
	c.Trust.Rotation = &next
	return nil
}

// ErrRotating is returned if it is too late to stop a rotation.
var ErrRotating = errors.New("nodes use the next secret already, so the rotation cannot be aborted; it continues automatically")

// abortRotation gives up a rotation that no node has used yet.
func (c *change) abortRotation(next string) error {
	switch now := c.Trust.Rotation; {
	case now != nil && now.Next == next && now.Phase == PhaseUse, c.Trust.Current == next:
		return ErrRotating
	case now != nil && now.Next == next:
		c.Trust.Rotation = nil
		c.record(Event{Kind: EventSecret, Reason: "the rotation is given up, and the secret stays"})
	}
	return nil
}

func (c *change) endRotation() {
	now := c.Trust.Rotation
	former := append(slices.Clone(c.Trust.Former), FormerSecret{Key: now.Key, Link: now.Link, At: c.at})
	c.Trust.Former = former[max(0, len(former)-FormerKept):]
	c.Trust.Current, c.Trust.Rotation = now.Next, nil
	c.Trust.Tokens = nil // those who have one may also have the former secret
	c.by = ParseActor(now.By)
	c.record(Event{Kind: EventSecret, Reason: "no node accepts the former one any more"})
}

// fingerprintOf returns the fingerprint of a secret, given the public key of its authority.
func fingerprintOf(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:16])
}
