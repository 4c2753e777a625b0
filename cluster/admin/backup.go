package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// backupCatchUpTimeout is how long a node that has just started tries to catch up before it backs up the state on its
// own disk instead.
const backupCatchUpTimeout = 2 * time.Second

// Backup returns a backup of the newest state that this node knows.
func (h handler) Backup(ctx context.Context, r api.BackupRequest, progress api.Progress) (spec.Backup, error) {
	ctx, cancel := context.WithTimeout(ctx, backupCatchUpTimeout)
	defer cancel()
	err := h.Waiter.CatchUpAfterStart(ctx)
	if err != nil && h.Replica.View().Cluster == "" {
		return spec.Backup{}, fmt.Errorf("%s has had no quorum since its start, and knows only the specification; "+
			"save that with `vipctl get`, or make the backup on another host", h.Self.Node)
	}
	if _, err := h.Local.Specification(); err != nil {
		return spec.Backup{}, err
	}
	if err != nil || !h.Lease.HasLease() {
		progress("this node has no quorum, so the backup may be out of date")
	}
	if h.Replica.View().Rejected != nil {
		progress("this host has rejected the cluster's specification, so the backup has the last one that it accepted")
	}
	backup := spec.BackupOf(h.Replica.View(), r.Secrets)
	backup.Made = time.Now().UTC().Truncate(time.Second)
	backup.By = h.Self.Node
	backup.Vipd = h.version
	return backup, nil
}

// Restore commits a backup in a single command, and then waits like Apply.
func (h handler) Restore(ctx context.Context, r api.RestoreRequest, progress api.Progress) (api.RestoreResult, error) {
	view, err := h.viewForChange(ctx, r.DryRun)
	if err != nil {
		return api.RestoreResult{}, err
	}
	var earlier []spec.Spec
	if len(r.Backup.Withheld) > 0 {
		if earlier, err = earlierSpecs(view); err != nil {
			return api.RestoreResult{}, err
		}
	}
	restored := r.Backup.Restore(spec.Of(view), earlier...)
	next := restored.Spec
	if err := errors.Join(checkRevision(view, r.Revision), h.validate(view, next, r.Force)); err != nil {
		return api.RestoreResult{}, err
	}
	result := api.RestoreResult{ApplyResult: api.ApplyResult{Diff: spec.Compare(spec.Of(view), next), DryRun: r.DryRun}}
	if len(restored.Missing) > 0 {
		result.Incomplete = &restored.Incomplete
		result.Missing = restored.Missing
	}
	if !r.Force && !r.Prune {
		if err := checkRemovals(view, next, nil, &result.ApplyResult); err != nil {
			return result, err
		}
	}
	if view.Profile != r.Backup.Profile {
		result.Profile = &api.ProfileChange{From: view.Profile, To: r.Backup.Profile}
	}
	if r.Backup.Voting != nil && *r.Backup.Voting != view.Voting {
		result.Voting = r.Backup.Voting
	}
	if r.Backup.LastGeneration > view.LastGeneration {
		result.LastGeneration = r.Backup.LastGeneration
	}
	if r.DryRun {
		return result, nil
	}
	progress("committing the backup")
	restore := state.Restore{
		Groups:         next.Groups,
		Checks:         next.Checks,
		Summary:        "restored a backup: " + cmp.Or(result.Diff.Summary(), "no group or check changed"),
		Profile:        r.Backup.Profile,
		LastGeneration: r.Backup.LastGeneration,
		Voting:         result.Voting,
	}
	if err := h.Signer.Restore(ctx, restore); err != nil {
		return result, err
	}
	progress("waiting until the groups are placed")
	err = h.awaitPlaced(ctx, &result.ApplyResult)
	return result, err
}
