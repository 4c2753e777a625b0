package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/script"
	"vipd/cmd/vipd/nodefile"
)

// confirmWithin is how long a reload waits to reach the cluster after it has changed bonds, before it undoes the change.
const confirmWithin = 30 * time.Second

// reload rereads the node file and applies the keys that do not require a restart. If the file is invalid or its bonds
// cannot be created, nothing changes.
func (d *daemon) reload(ctx context.Context, progress api.Progress) (api.Reloaded, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.service.reloading()
	result, err := d.apply(ctx, progress)
	if err != nil {
		d.log.Error("the node file did not take effect; the previous settings remain in force", "error", err)
		d.service.remark("the node file did not take effect: " + err.Error())
	} else {
		d.logChanges(result)
	}
	d.service.ready(d.node.Describe())
	return result, err
}

func (d *daemon) apply(ctx context.Context, progress api.Progress) (api.Reloaded, error) {
	result := api.Reloaded{File: d.path, Changes: []api.FileChange{}}
	written, err := nodefile.Load(d.path)
	if err != nil {
		return result, err
	}
	if _, err := nodefile.Resolve(written); err != nil {
		return result, err
	}
	scripts, err := scriptsOf(written)
	if err != nil {
		return result, err
	}
	// These keys take effect without a restart.
	next := d.running
	next.Log.Level = written.Log.Level
	next.ScriptDirs = written.ScriptDirs
	next.ScriptUser = written.ScriptUser
	next.Labels = written.Labels
	next.Bonds = written.Bonds
	next.Cluster = written.Cluster
	later := nodefile.Changes(next, written)
	for _, c := range nodefile.Changes(d.running, written) {
		change := api.FileChange{Key: c.Key, Before: c.Before, After: c.After, Live: !slices.Contains(later, c)}
		if c.Key == "bonds" { // Only bonds can fail, so they are applied before everything else.
			plan, err := d.node.BondApply(ctx, api.BondApplyRequest{ConfirmWithin: confirmWithin}, progress)
			if err != nil {
				return api.Reloaded{}, fmt.Errorf("bonds: %w", err)
			}
			change.Note = bondNote(plan)
		}
		result.Changes = append(result.Changes, change)
	}
	d.scripts.Allow(scripts)
	d.node.SetLabels(written.Labels)
	_ = d.level.UnmarshalText([]byte(written.Log.Level)) // Load has validated the level.
	d.running = next
	return result, nil
}

func bondNote(plan api.BondPlan) string {
	var notes []string
	for _, step := range plan.Bonds {
		for _, change := range step.Changes {
			notes = append(notes, step.Bond+": "+change)
		}
		if step.Skipped != "" {
			notes = append(notes, step.Bond+": not changed, "+step.Skipped)
		}
	}
	return strings.Join(notes, "; ")
}

// logChanges logs the result of a reload. Changes that require a restart also appear in `systemctl status`.
func (d *daemon) logChanges(result api.Reloaded) {
	var restart []string
	for _, c := range result.Changes {
		if c.Live {
			d.log.Info("node file: applied", "key", c.Key, "before", c.Before, "after", c.After, "note", c.Note)
			continue
		}
		d.log.Warn("node file: change requires a restart of the daemon", "key", c.Key, "before", c.Before, "after", c.After)
		restart = append(restart, c.Key)
	}
	if len(result.Changes) == 0 {
		d.log.Info("node file: nothing changed")
	}
	d.log.Debug("node file: read again", "file", result.File)
	d.service.remark("")
	if len(restart) > 0 {
		d.service.remark("restart required: " + strings.Join(restart, ", "))
	}
}

func scriptsOf(f nodefile.File) (script.Policy, error) {
	user, err := f.ScriptCredential()
	return script.Policy{Dirs: f.ScriptDirs, User: user}, err
}
