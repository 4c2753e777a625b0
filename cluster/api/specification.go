package api

import (
	"vipd/cluster/placement"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// SpecRequest asks for the cluster's specification.
type SpecRequest struct {
	// Consistent returns a result that includes every command that has succeeded before. For that, the node must reach a
	// majority. Otherwise the result is what the node knows, which may be outdated if it is cut off.
	Consistent bool `json:"consistent,omitempty"`
}

// ApplyRequest replaces the cluster's specification, or only parts of it.
type ApplyRequest struct {
	// Partial keeps the groups and checks that the request does not name, except those in Delete and checks that only these used.
	Partial bool     `json:"partial,omitempty"`
	Delete  []string `json:"delete,omitempty"`
	// Revision refuses the change if the specification changed since that revision. It may be nil.
	Revision *uint64       `json:"revision,omitempty"`
	Groups   []state.Group `json:"groups"`
	Checks   []state.Check `json:"checks,omitempty"`
	DryRun   bool          `json:"dry_run,omitempty"`
	ReadOnly bool          `json:"-"`               // set by the server for read-only callers; limits what a dry run reveals
	Force    bool          `json:"force,omitempty"` // even if no node could hold a group, or if a VRRP router outside is master of a virtual router that ends
}

// ApplyResult contains the changes, made or planned.
type ApplyResult struct {
	Diff   spec.Diff `json:"diff"`
	DryRun bool      `json:"dry_run,omitempty"`
	Unheld []string  `json:"unheld,omitempty"` // groups that no node can hold, each with the reason
	// Warnings say what else has to be changed.
	Warnings []string `json:"warnings,omitempty"`
}

// ProfileRequest returns the lease's timing. If Set is present, it changes it.
type ProfileRequest struct {
	Set *state.Profile `json:"set,omitempty"`
}

// SimulateRequest contains assumptions, which apply together.
type SimulateRequest struct {
	NodesDown  []string   `json:"nodes_down,omitempty"`
	Drain      []string   `json:"drain,omitempty"`
	ChecksFail []CheckAt  `json:"checks_fail,omitempty"`
	Spec       *spec.Spec `json:"spec,omitempty"` // null: the current one
}

// CheckAt is a check on one node.
type CheckAt struct {
	Check string `json:"check"`
	Node  string `json:"node"`
}

// SimulateResult is the result of a simulation.
type SimulateResult struct {
	Groups    []placement.Outcome `json:"groups"`    // the groups that would move, by name
	Unchanged int                 `json:"unchanged"` // number of groups that would not move
	Assumed   []string            `json:"assumed"`   // other assumptions of the simulation
}

// BackupRequest asks for a backup of the cluster's configuration.
type BackupRequest struct {
	Secrets bool `json:"secrets,omitempty"` // include values that may be passwords
}

// RestoreRequest restores a backup.
type RestoreRequest struct {
	Backup spec.Backup `json:"backup"`
	Force  bool        `json:"force,omitempty"` // even if a new address is a gateway of the hosts
	DryRun bool        `json:"dry_run,omitempty"`
}

// RestoreResult contains the changes, made or planned.
type RestoreResult struct {
	ApplyResult
	Profile        *ProfileChange `json:"profile,omitempty"`         // nil: unchanged
	Voting         *state.Voting  `json:"voting,omitempty"`          // the new number of voters; nil: unchanged
	LastGeneration uint64         `json:"last_generation,omitempty"` // new generations will be higher than this, if the backup is newer than the cluster
}

// ProfileChange is a change of the lease's timing.
type ProfileChange struct {
	From state.Profile `json:"from"`
	To   state.Profile `json:"to"`
}
