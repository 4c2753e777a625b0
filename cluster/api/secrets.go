package api

import (
	"fmt"
	"strings"
	"time"
)

// TokenRequest creates a join token. The zero value asks for a token that admits one node within an hour.
type TokenRequest struct {
	TTL      time.Duration `json:"ttl,omitempty"`
	Reusable bool          `json:"reusable,omitempty"` // admit any number of nodes until the token expires
	Witness  bool          `json:"witness,omitempty"`  // admit only a witness
	// WithSecret asks for a token that contains the cluster secret itself. Such a token never expires, is not
	// recorded, and cannot be revoked. The other fields are ignored.
	WithSecret bool `json:"with_secret,omitempty"`
}

// TokenText is a join token. ID and Expires are set only if the cluster has recorded the token.
type TokenText struct {
	Token   string    `json:"token"`
	ID      string    `json:"id,omitempty"`
	Expires time.Time `json:"expires,omitzero"` // by the leader's clock
}

// TokenListRequest lists the recorded tokens.
type TokenListRequest struct{}

// TokenList is the result of a TokenListRequest.
type TokenList struct {
	Tokens []TokenStatus `json:"tokens"`
}

// TokenStatus describes a token without revealing it.
type TokenStatus struct {
	ID      string    `json:"id"`
	State   string    `json:"state"` // valid, used, expired or revoked
	Created time.Time `json:"created"`
	By      string    `json:"by,omitempty"`
	Expires time.Time `json:"expires"` // by the leader's clock
	Once    bool      `json:"once,omitempty"`
	Used    int       `json:"used"` // the number of uses
}

// TokenRevokeRequest revokes a token.
type TokenRevokeRequest struct {
	ID string `json:"id"`
}

// SecretStatusRequest asks for the SecretStatus.
type SecretStatusRequest struct{}

// SecretStatus describes the cluster secret without revealing it.
type SecretStatus struct {
	Fingerprint   string          `json:"fingerprint"`              // of this node's secret
	Rotated       time.Time       `json:"rotated,omitzero"`         // when the last rotation ended
	Outdated      bool            `json:"outdated,omitempty"`       // this node missed a rotation
	Rotation      *RotationStatus `json:"rotation,omitempty"`       // nil unless a rotation is in progress
	Evicting      []string        `json:"evicting,omitempty"`       // nodes whose eviction is in progress
	OutdatedNodes []string        `json:"outdated_nodes,omitempty"` // members that recently used a former secret
}

// RotationStatus describes a rotation in progress.
type RotationStatus struct {
	Phase   string    `json:"phase"` // "offer" or "use"; see state.Phase
	Next    string    `json:"next"`  // the fingerprint of the next secret
	Since   time.Time `json:"since"`
	By      string    `json:"by,omitempty"`
	Without []string  `json:"without,omitempty"` // members that are not waited for while they are down
	Ready   []string  `json:"ready"`             // members that are ready for the next phase
	Waiting []string  `json:"waiting,omitempty"` // all other members
}

// String describes the phase of the rotation, and which nodes it waits for.
func (r RotationStatus) String() string {
	text := "distributing the next secret"
	if r.Phase == "use" {
		text = "switching to the next secret"
	}
	if len(r.Waiting) > 0 {
		text += fmt.Sprintf("; waiting for %s (to skip a node that is down: `vipctl secret rotate --without NODE`)",
			strings.Join(r.Waiting, ", "))
	}
	return text
}

// SecretRotateRequest starts a rotation, waits for the one in progress, or aborts it.
type SecretRotateRequest struct {
	Without []string `json:"without,omitempty"` // members not to wait for while they are down
	Abort   bool     `json:"abort,omitempty"`
}

// SecretResult is the outcome of a rotation.
type SecretResult struct {
	Fingerprint string   `json:"fingerprint"`       // of the secret that is now in use
	Without     []string `json:"without,omitempty"` // members that missed the rotation
	Aborted     bool     `json:"aborted,omitempty"`
}

// EvictRequest removes a node and rotates the secret, and refuses joins in between.
type EvictRequest struct {
	Node string `json:"node"`
}

// EvictResult is the outcome of an eviction.
type EvictResult struct {
	Node    string       `json:"node"`
	Members []string     `json:"members"` // the remaining members
	Voters  []string     `json:"voters"`
	Secret  SecretResult `json:"secret"`
}
