package api

import (
	"time"

	"vipd/cluster/core/state"
)

// MoveRequest moves a group to a node, where it stays until the node's health degrades. Auto returns the group to
// automatic placement.
type MoveRequest struct {
	Group string `json:"group"`
	Node  string `json:"node,omitempty"`
	Auto  bool   `json:"auto,omitempty"`
}

// DrainRequest moves all groups away from a node, or allows groups on it again.
type DrainRequest struct {
	Node  string `json:"node"`
	On    bool   `json:"on"`
	Force bool   `json:"force,omitempty"` // drain even if a group would be down without the node
	// DryRun only tests whether the node can be stopped without an outage.
	DryRun bool `json:"dry_run,omitempty"`
}

// ReadmitRequest lets a stale node hold a group with `failback: manual` again.
type ReadmitRequest struct {
	Group string `json:"group"`
	Node  string `json:"node"`
}

// PauseRequest pauses automatic moves, changes the reason or duration of the pause, or ends it.
type PauseRequest struct {
	On     bool          `json:"on"`
	Reason string        `json:"reason,omitempty"`
	For    time.Duration `json:"for,omitempty"` // 0 pauses until the next resume
}

// PauseResult contains the current pause.
type PauseResult struct {
	Paused *state.Pause `json:"paused"` // nil if automatic moves are enabled
}

// HandOverRequest makes this node release all its groups before its host shuts down. The node keeps voting, and holds no
// group until its daemon is restarted.
type HandOverRequest struct{}

// RestartHoldRequest extends this node's lease once, so that its daemon can restart without releasing addresses.
type RestartHoldRequest struct {
	Duration time.Duration `json:"duration"`
}

// RestartHoldResult describes the extended lease.
type RestartHoldResult struct {
	Left   time.Duration `json:"left"`   // until the extended lease expires
	Groups []string      `json:"groups"` // the groups that stay on the node
}
