package api

import "time"

// MemberResult describes the node that a membership command acted on.
type MemberResult struct {
	Cluster string   `json:"cluster,omitempty"` // set by init and join
	Node    string   `json:"node"`
	Role    string   `json:"role,omitempty"`
	Already bool     `json:"already,omitempty"` // nothing had to be done
	Voters  []string `json:"voters,omitempty"`  // the current voters
}

// InitRequest creates a cluster.
type InitRequest struct {
	Profile string `json:"profile,omitempty"` // empty: lan
}

// JoinRequest adds this node to a cluster.
type JoinRequest struct {
	Token string `json:"token"`
	Role  string `json:"role,omitempty"`  // voter, learner, witness or auto; empty: auto
	Force bool   `json:"force,omitempty"` // even if another program speaks VRRP on its host
}

// LeaveRequest removes this node from its cluster.
type LeaveRequest struct {
	Force bool `json:"force,omitempty"` // even if it is the last member, or if its host has virtual addresses that vipd did not add
}

// RemoveRequest removes another member from the cluster.
type RemoveRequest struct {
	Node  string `json:"node"`
	Force bool   `json:"force,omitempty"` // even if it is alive
}

// RoleRequest sets the role of a member.
type RoleRequest struct {
	Node string `json:"node"`
	Role string `json:"role"` // voter, learner, witness or auto
}

// VotersRequest returns the voters, and can change their number.
type VotersRequest struct {
	Limit        *int           `json:"limit,omitempty"` // 0: the cluster decides
	ReplaceAfter *time.Duration `json:"replace_after,omitempty"`
}

// VotersResult describes the voters.
type VotersResult struct {
	Limit        int           `json:"limit"`         // set by an operator; 0: none
	Wanted       int           `json:"wanted"`        // the number of voters for the current members
	ReplaceAfter time.Duration `json:"replace_after"` // how long a voter must be dead before it is replaced
	Voters       []string      `json:"voters"`
}

// RecoverRequest continues the cluster from this node after a permanent loss of quorum.
type RecoverRequest struct {
	// Lost lists the members that the operator confirms are down and will not return with their data.
	Lost []string `json:"lost,omitempty"`
	// DownFor is the minimum time for which they have been off. The cluster need not wait for leases that have expired
	// since.
	DownFor time.Duration `json:"down_for,omitempty"`
	Yes     bool          `json:"yes,omitempty"` // false: only return what would be done
}

// RecoverResult is the planned or executed recovery.
type RecoverResult struct {
	Cluster string          `json:"cluster"`        // its id
	Next    string          `json:"next,omitempty"` // its new id
	Node    string          `json:"node"`           // the node from which it continues
	Members []RecoverMember `json:"members"`
	// Unconfirmed are members that must be named as lost or started again.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Wait is how long groups of other holders must wait before they are taken over, in nanoseconds.
	Wait time.Duration `json:"wait"`
	Done bool          `json:"done"`
}

// RecoverMember describes one member's part in a recovery.
type RecoverMember struct {
	Name    string `json:"name"`
	Role    string `json:"role"`
	Answers bool   `json:"answers"`
	Term    uint64 `json:"term,omitempty"`  // of the newest entry of its log
	Index   uint64 `json:"index,omitempty"` // of that entry
	Becomes string `json:"becomes"`         // "the only voter", "joins again", "dropped", "?"
}
