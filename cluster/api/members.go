package api

import (
	"time"

	"vipd/cluster/core/state"
)

// MemberResult describes the node that a membership command acted on.
type MemberResult struct {
	Cluster string   `json:"cluster,omitempty"` // set by init and join
	Node    string   `json:"node"`
	Role    string   `json:"role,omitempty"`
	Already bool     `json:"already,omitempty"` // the request changed nothing
	Voters  []string `json:"voters,omitempty"`  // the current voters
}

// InitRequest creates a cluster.
type InitRequest struct {
	Profile string `json:"profile,omitempty"` // empty means lan
}

// JoinRequest adds this node to a cluster.
type JoinRequest struct {
	Token string `json:"token"`
	// Role is voter, learner, witness or auto. If it is empty, a new node gets auto and a member keeps its role.
	Role string `json:"role,omitempty"`
	// Force joins even if another program, such as keepalived, runs VRRP on this host.
	Force bool `json:"force,omitempty"`
}

// LeaveRequest removes this node from its cluster.
type LeaveRequest struct {
	// Force makes the node leave even at the risk of an outage, lost data or split brain. `vipctl leave --help` lists
	// the cases in which the request is otherwise refused.
	Force bool `json:"force,omitempty"`
}

// RemoveRequest removes another member from the cluster.
type RemoveRequest struct {
	Node  string `json:"node"`
	Force bool   `json:"force,omitempty"` // remove the node even if it is alive
}

// RoleRequest sets the role of a member.
type RoleRequest struct {
	Node string `json:"node"`
	Role string `json:"role"` // voter, learner, witness or auto
}

// VotersRequest returns the voters, and can change their number.
type VotersRequest struct {
	Limit        *int           `json:"limit,omitempty"` // 0 lets the cluster decide
	ReplaceAfter *time.Duration `json:"replace_after,omitempty"`
}

// VotersResult describes the voters.
type VotersResult struct {
	Limit        int           `json:"limit"`         // set by an operator; 0 if there is none
	Wanted       int           `json:"wanted"`        // the number of voters for the current members
	ReplaceAfter time.Duration `json:"replace_after"` // how long a voter must be dead before it is replaced
	Voters       []string      `json:"voters"`
}

// RecoverRequest continues the cluster from this node after a permanent loss of quorum.
type RecoverRequest struct {
	// Lost lists the members that the operator confirms are down and will not return with their data.
	Lost []string `json:"lost,omitempty"`
	// DownFor is how long they have been down, at least. The cluster does not wait for leases that have expired in
	// that time.
	DownFor time.Duration `json:"down_for,omitempty"`
	Yes     bool          `json:"yes,omitempty"` // without it, only the plan is returned
}

// RecoverResult is the planned or executed recovery.
type RecoverResult struct {
	Cluster string          `json:"cluster"`        // the current cluster ID
	Next    string          `json:"next,omitempty"` // the cluster ID after the recovery
	Node    string          `json:"node"`           // the node whose log is kept
	Members []RecoverMember `json:"members"`
	// Unconfirmed lists the unreachable members that the operator must declare lost or start again.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Wait is how long the groups of lost holders stay down, until their leases have certainly expired.
	Wait time.Duration `json:"wait"`
	// Paused is nil unless automatic failover is paused. A pause outlasts the recovery, and can keep those groups down.
	Paused *state.Pause `json:"paused,omitempty"`
	Done   bool         `json:"done"`
}

// RecoverMember describes one member's part in a recovery.
type RecoverMember struct {
	Name      string `json:"name"`
	Role      string `json:"role"`
	Reachable bool   `json:"reachable"`
	Term      uint64 `json:"term,omitempty"`  // of the member's last log entry
	Index     uint64 `json:"index,omitempty"` // of that entry
	Becomes   string `json:"becomes"`         // "the only voter", "joins again", "dropped", "?"
}
