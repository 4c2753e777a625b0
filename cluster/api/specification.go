package api

import (
	"time"

	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// SpecRequest asks for the cluster's specification.
type SpecRequest struct {
	// Consistent returns a result that includes every command that has succeeded before. That requires a quorum.
	// Otherwise the result is the node's local copy, which may be outdated during a partition.
	Consistent bool `json:"consistent,omitempty"`
	// Rejected asks for the specification in the log instead, if this host has rejected that one.
	Rejected bool `json:"rejected,omitempty"`
}

// ApplyRequest replaces the cluster's specification, or only parts of it.
type ApplyRequest struct {
	// Partial keeps the groups and checks that the request does not name, except for the groups in Delete and the
	// checks that only those groups used.
	Partial bool     `json:"partial,omitempty"`
	Delete  []string `json:"delete,omitempty"`
	// Revision, if set, makes the request fail if the specification has changed since that revision.
	Revision *uint64       `json:"revision,omitempty"`
	Groups   []state.Group `json:"groups"`
	Checks   []state.Check `json:"checks,omitempty"`
	DryRun   bool          `json:"dry_run,omitempty"`
	// ReadOnly limits what a dry run reveals. The server sets it for callers who may not send commands.
	ReadOnly bool `json:"-"`
	// Force skips the safety checks, such as whether any node could hold a new group. It implies Prune.
	Force bool `json:"force,omitempty"`
	// Prune permits the removal of served addresses, which otherwise fails with a [RemovalError]. The groups in Delete do not
	// need it.
	Prune bool `json:"prune,omitempty"`
}

// RemovalError refuses a change that would remove served addresses. To make exactly that change, repeat the request with Prune
// and this Revision.
type RemovalError struct {
	Addresses []state.Address `json:"addresses"`
	Diff      spec.Diff       `json:"diff"`
	Revision  uint64          `json:"revision"`
}

func (e *RemovalError) Error() string {
	return "nothing was changed, because the cluster would stop serving " + spec.ListAddresses(e.Addresses) +
		"; --dry-run shows the differences, and --prune permits the removal"
}

// RollbackRequest returns to an earlier specification. The fields other than To are those of [ApplyRequest].
type RollbackRequest struct {
	To       uint64  `json:"to,omitempty"` // the revision to return to; 0 selects the previous one
	Revision *uint64 `json:"revision,omitempty"`
	DryRun   bool    `json:"dry_run,omitempty"`
	Force    bool    `json:"force,omitempty"`
	Prune    bool    `json:"prune,omitempty"`
}

// RollbackResult contains the changes, made or planned.
type RollbackResult struct {
	ApplyResult
	To uint64 `json:"to"`
}

// RevisionsRequest asks for the specifications to which a [RollbackRequest] can return.
type RevisionsRequest struct{}

// RevisionList lists the earlier specifications, the newest first.
type RevisionList struct {
	Current   uint64     `json:"current"`
	Revisions []Revision `json:"revisions"`
}

// Revision describes an earlier specification, and the change that replaced it.
type Revision struct {
	Revision   uint64    `json:"revision"`
	ReplacedAt time.Time `json:"replaced_at"`
	ReplacedBy string    `json:"replaced_by"`
	Change     string    `json:"change"`
}

// ApplyResult contains the changes, made or planned.
type ApplyResult struct {
	Diff   spec.Diff `json:"diff"`
	DryRun bool      `json:"dry_run,omitempty"`
	Unheld []string  `json:"unheld,omitempty"` // groups that no node can hold, each with the reason
	// Warnings describe problems that did not prevent the change.
	Warnings []string `json:"warnings,omitempty"`
}

// ProfileRequest returns the lease profile, after changing it if Set is not nil.
type ProfileRequest struct {
	Set *state.Profile `json:"set,omitempty"`
}

// SimulateRequest predicts where the groups would be if all of the given events happened.
type SimulateRequest struct {
	NodesDown  []string   `json:"nodes_down,omitempty"`
	Drain      []string   `json:"drain,omitempty"`
	ChecksFail []CheckAt  `json:"checks_fail,omitempty"`
	Spec       *spec.Spec `json:"spec,omitempty"` // nil keeps the current specification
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
	Force  bool        `json:"force,omitempty"` // even if a new address is a gateway of the hosts; implies Prune
	DryRun bool        `json:"dry_run,omitempty"`
	// Revision and Prune are those of [ApplyRequest].
	Revision *uint64 `json:"revision,omitempty"`
	Prune    bool    `json:"prune,omitempty"`
}

// RestoreResult contains the changes, made or planned.
type RestoreResult struct {
	ApplyResult
	Profile *ProfileChange `json:"profile,omitempty"` // nil if unchanged
	Voting  *state.Voting  `json:"voting,omitempty"`  // nil if unchanged
	// LastGeneration is set if the backup is newer than the cluster. All future generations will be higher.
	LastGeneration uint64 `json:"last_generation,omitempty"`
	// Incomplete and Missing are set if parts of the backup were not restored; see [spec.Restoration].
	Incomplete *spec.Spec `json:"incomplete,omitempty"`
	Missing    []string   `json:"missing,omitempty"`
}

// ProfileChange is a change of the lease profile.
type ProfileChange struct {
	From state.Profile `json:"from"`
	To   state.Profile `json:"to"`
}
