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

// Trust records who may authenticate to the cluster. It contains public keys and hashes, but no secret.
type Trust struct {
	// Current is the fingerprint of the secret in use. It is empty before the first rotation.
	Current  string         `json:"current,omitempty"`
	Former   []FormerSecret `json:"former,omitempty"`   // oldest first
	Rotation *Rotation      `json:"rotation,omitempty"` // nil unless a rotation is in progress
	Eviction *Eviction      `json:"eviction,omitempty"` // nil unless an eviction is in progress
	Tokens   []Token        `json:"tokens,omitempty"`
	// Revoked maps the name of each removed witness to the Raft index of its removal.
	Revoked map[string]uint64 `json:"revoked,omitempty"`
}

// FormerSecret is the public part of a secret that is no longer accepted.
type FormerSecret struct {
	Key  []byte    `json:"key"`  // the public key of its certificate authority
	Link []byte    `json:"link"` // the certificate by which that authority certified its successor
	At   time.Time `json:"at"`   // when it was replaced
}

// FormerKept is how many former secrets are remembered. A node that has missed more rotations than that cannot be
// distinguished from an outsider.
const FormerKept = 4

// Phase is a phase of a rotation.
type Phase string

// The phases of a rotation, in order.
const (
	PhaseOffer Phase = "offer" // Each node saves the next secret and accepts it.
	PhaseUse   Phase = "use"   // Each node uses the next secret and still accepts the previous one.
	PhaseEnded Phase = "ended" // No node accepts the previous secret. Trust.Rotation is nil again.
)

// Rotation is a rotation of the cluster secret that is in progress.
type Rotation struct {
	Phase Phase  `json:"phase"`
	Next  string `json:"next"` // the fingerprint of the next secret
	Key   []byte `json:"key"`  // becomes FormerSecret.Key
	Link  []byte `json:"link"` // becomes FormerSecret.Link
	// Without lists the nodes that the rotation does not wait for while they are down.
	Without []string  `json:"without,omitempty"`
	Since   time.Time `json:"since"`
	By      string    `json:"by,omitempty"` // in the format of Command.By
}

// ErrRotating is returned if it is too late to abort a rotation.
var ErrRotating = errors.New(
	"nodes use the next secret already, so the rotation cannot be aborted; it continues automatically")

// Rotate moves a rotation to the phase To. With PhaseOffer it starts a rotation, or extends Rotation.Without of the one
// in progress.
type Rotate struct {
	To   Phase  `json:"to"`
	Next string `json:"next"`
	// Replaces is the fingerprint of an offered secret that was lost with the only node that had it.
	Replaces string   `json:"replaces,omitempty"`
	Key      []byte   `json:"key,omitempty"`
	Link     []byte   `json:"link,omitempty"`
	Without  []string `json:"without,omitempty"`
	// Ready lists the members that have saved the next secret or are not waited for.
	Ready []string `json:"ready,omitempty"`
	// Abort cancels the rotation to Next, if no node uses that secret yet. To is ignored.
	Abort bool `json:"abort,omitempty"`
}

func (r Rotate) apply(c *change) error {
	rotation := c.Trust.Rotation
	switch {
	case r.Abort:
		return c.abortRotation(r.Next)
	case rotation == nil && r.Replaces != "":
		return fmt.Errorf("%w: the secret rotation was aborted", ErrInvalid)
	case r.To == PhaseOffer && (rotation == nil || r.Replaces != ""):
		return c.offerSecret(r)
	case rotation == nil && c.Trust.Current == r.Next:
		return nil // a duplicate command
	case rotation == nil || rotation.Next != r.Next:
		return fmt.Errorf("%w: this secret rotation is not in progress", ErrInvalid)
	case r.To == PhaseOffer:
		next := *rotation
		next.Without = sortedUnion(rotation.Without, r.Without)
		c.Trust.Rotation = &next
	case r.To == PhaseUse && rotation.Phase == PhaseOffer:
		return c.useSecret(r)
	case r.To == PhaseEnded && rotation.Phase == PhaseUse:
		c.endRotation()
	}
	return nil
}

// offerSecret starts a rotation, or restarts it with another secret.
func (c *change) offerSecret(r Rotate) error {
	for _, name := range r.Without {
		if c.Nodes[name] == nil {
			return fmt.Errorf("rotate the secret without %s: %w", name, ErrUnknownNode)
		}
	}
	var next Rotation
	if restarted := c.Trust.Rotation; restarted != nil {
		if restarted.Phase != PhaseOffer || restarted.Next != r.Replaces {
			return fmt.Errorf("%w: another secret rotation is in progress", ErrInvalid)
		}
		next = *restarted
	} else {
		if c.Trust.Current != "" && c.Trust.Current != fingerprintOf(r.Key) {
			return fmt.Errorf("%w secret rotation: it would replace a secret that is not in use", ErrInvalid)
		}
		next = Rotation{Phase: PhaseOffer, Without: r.Without, Since: c.at, By: c.proposer}
		c.record(Event{Kind: EventSecret, Reason: "rotation started"})
	}
	next.Next = r.Next
	next.Key = r.Key
	next.Link = r.Link
	c.Trust.Rotation = &next
	c.noteSecretOffered(r.Next)
	return nil
}

// useSecret enters PhaseUse. It checks again that every member is ready, because a node may have joined since the
// leader decided.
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

// abortRotation cancels the rotation to the given secret, and an eviction that waits for it.
func (c *change) abortRotation(next string) error {
	rotation := c.Trust.Rotation
	inProgress := rotation != nil && rotation.Next == next
	if c.Trust.Current == next || (inProgress && rotation.Phase == PhaseUse) {
		return ErrRotating
	}
	if inProgress {
		c.Trust.Rotation = nil
		c.Trust.Eviction = nil
		c.record(Event{Kind: EventSecret, Reason: "rotation aborted; the secret is unchanged"})
	}
	return nil
}

func (c *change) endRotation() {
	rotation := c.Trust.Rotation
	former := append(slices.Clone(c.Trust.Former), FormerSecret{Key: rotation.Key, Link: rotation.Link, At: c.at})
	c.Trust.Former = former[max(0, len(former)-FormerKept):]
	c.Trust.Current = rotation.Next
	c.Trust.Rotation = nil
	c.Trust.Tokens = nil // Their hashes depend on the previous secret.
	if eviction := c.Trust.Eviction; eviction != nil && eviction.Secret == rotation.Next {
		c.Trust.Eviction = nil
	}
	c.by = ParseActor(rotation.By)
	c.record(Event{Kind: EventSecret, Reason: "rotation finished; the former secret is no longer accepted"})
}

// fingerprintOf returns the fingerprint of a secret, given the public key of its certificate authority.
func fingerprintOf(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:16])
}

func sortedUnion(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
