package state

import (
	"fmt"
	"maps"
	"slices"
)

// ErrEvicting is returned for joins and new tokens during an eviction.
var ErrEvicting = fmt.Errorf("%w request: the cluster admits no node while it evicts one; "+
	"`vipctl secret status` on a member shows the progress", ErrInvalid)

// Eviction shuts out nodes that may be compromised. The nodes are removed, and then the leader rotates the secret. In
// between they could rejoin under another name and receive the next secret, so the cluster admits no node until the
// rotation has ended.
type Eviction struct {
	Nodes []string `json:"nodes"`
	By    string   `json:"by,omitempty"` // in the format of Command.By
	// Secret is the fingerprint of a secret that was first offered after all Nodes had been removed. The eviction ends
	// with the rotation to that secret. It is empty until there is one.
	Secret string `json:"secret,omitempty"`
}

// EvictionNeedsRotation reports whether the evicted nodes have been removed, and the leader should start the rotation.
func (s *State) EvictionNeedsRotation() bool {
	return s.Trust.Rotation == nil && s.evictedNodesRemoved()
}

// IsRevoked reports whether a witness was removed after its certificate was issued, at the Raft index issuedAt.
func (s *State) IsRevoked(witness string, issuedAt uint64) bool {
	return issuedAt < s.Trust.Revoked[witness]
}

func (s *State) evictedNodesRemoved() bool {
	isMember := func(name string) bool { return s.Nodes[name] != nil }
	return s.Trust.Eviction != nil && !slices.ContainsFunc(s.Trust.Eviction.Nodes, isMember)
}

// evict starts an eviction, or adds a node to the one in progress. The node may already have the secret of a rotation
// in progress, so that rotation does not end the eviction.
func (c *change) evict(node string) {
	var nodes []string
	if eviction := c.Trust.Eviction; eviction != nil {
		nodes = eviction.Nodes
	}
	if slices.Contains(nodes, node) {
		return
	}
	c.Trust.Eviction = &Eviction{Nodes: sortedUnion(nodes, []string{node}), By: c.proposer}
	c.Trust.Tokens = nil
	c.record(Event{Kind: EventSecret, Node: node, Reason: "eviction of " + node + " started; joins are refused"})
}

// noteSecretOffered records a newly offered secret as the one that ends the eviction, if no evicted node can get it.
func (c *change) noteSecretOffered(fingerprint string) {
	if c.evictedNodesRemoved() {
		next := *c.Trust.Eviction
		next.Secret = fingerprint
		c.Trust.Eviction = &next
	}
}

// checkJoinDuringEviction refuses every join that could make the leader send the next secret to an evicted host. That
// includes a member's change of address, because the host could pose as a member that is down.
func (s *State) checkJoinDuringEviction(joining Node) error {
	member := s.Member(joining.Name, joining.DataDirID)
	unchanged := member != nil && member.IsAt(joining) && !member.Leaving
	if s.Trust.Eviction != nil && !unchanged {
		return ErrEvicting
	}
	return nil
}

// revoke invalidates all certificates that have been issued to a witness so far.
func (c *change) revoke(witness string) {
	revoked := map[string]uint64{}
	maps.Copy(revoked, c.Trust.Revoked)
	revoked[witness] = c.index
	c.Trust.Revoked = revoked
	c.forgetAttempts() // Otherwise the witness could get a new certificate by repeating its join.
}
