package admin

import (
	"context"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// backupWaits is how long a backup waits for the others right after a start. Without a majority it is made of what the disk has.
const backupWaits = 2 * time.Second

// Backup returns a backup of the newest state that this node knows.
func (m handler) Backup(ctx context.Context, r api.BackupRequest, progress api.Progress) (spec.Backup, error) {
	limited, end := context.WithTimeout(ctx, backupWaits)
	defer end()
	err := m.CatchUpAfterStart(limited)
	if err != nil && m.View().Cluster == "" {
		return spec.Backup{}, err
	}
	if err != nil || !m.HasLease() {
		progress("this node has no majority, so the cluster may be further than the backup")
	}
	b := spec.BackupOf(m.View(), r.Secrets)
	b.Made, b.By, b.Vipd = time.Now().UTC().Truncate(time.Second), m.Self.Node, m.Options.Version
	return b, nil
}

// Restore commits the backup in one command, and then waits as Apply does.
func (m handler) Restore(ctx context.Context, r api.RestoreRequest, progress api.Progress) (api.RestoreResult, error) {
	if !r.DryRun {
		if err := m.Proposer.CatchUp(ctx); err != nil {
			return api.RestoreResult{}, err
		}
	}
	view := m.View()
	next, err := r.Backup.Served(view)
	if err != nil {
		return api.RestoreResult{}, err
	}
	if err := m.validate(view, next); err != nil {
		return api.RestoreResult{}, err
	}
	result := api.RestoreResult{ApplyResult: api.ApplyResult{Diff: spec.Compare(spec.Of(view), next), DryRun: r.DryRun}}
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
	if err := m.Proposer.Commit(ctx, state.Command{Restore: &state.Restore{
		Groups: next.Groups, Checks: next.Checks, Profile: r.Backup.Profile,
		LastGeneration: r.Backup.LastGeneration, Voting: result.Voting,
	}}); err != nil {
		return result, err
	}
	progress("waiting until the groups are placed")
	err = m.awaitPlaced(ctx, &result.ApplyResult)
	return result, err
}
