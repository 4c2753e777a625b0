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

// bondConfirmTimeout is how long the node has to regain its quorum after a reload has changed bonds. Otherwise the
// change is rolled back.
const bondConfirmTimeout = 30 * time.Second

// reload rereads the node file and applies the keys that do not require a restart. If the file is invalid or its bonds
// cannot be created, nothing changes.
func (d *daemon) reload(ctx context.Context, progress api.Progress) (api.Reloaded, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.systemd.reloading()
	result, err := d.apply(ctx, progress)
	if err != nil {
		d.log.Error("cannot reload the node file; keeping the previous settings", "error", err)
		d.systemd.setNote("cannot reload the node file: " + err.Error())
	} else {
		d.logChanges(result)
	}
	d.systemd.ready(d.node.Describe())
	return result, err
}

func (d *daemon) apply(ctx context.Context, progress api.Progress) (api.Reloaded, error) {
	result := api.Reloaded{File: d.flags.config, Changes: []api.FileChange{}}
	file, err := d.flags.loadNodeFile()
	if err != nil {
		return result, err
	}
	if _, err := nodefile.Resolve(file); err != nil {
		return result, err
	}
	policy, err := scriptPolicy(file)
	if err != nil {
		return result, err
	}
	// These keys take effect without a restart.
	next := d.running
	next.Log.Level = file.Log.Level
	next.ScriptDirs = file.ScriptDirs
	next.ScriptUser = file.ScriptUser
	next.Services = file.Services
	next.Labels = file.Labels
	next.Bonds = file.Bonds
	next.Cluster = file.Cluster
	needRestart := nodefile.Changes(next, file)
	for _, c := range nodefile.Changes(d.running, file) {
		change := api.FileChange{Key: c.Key, Before: c.Before, After: c.After, Live: !slices.Contains(needRestart, c)}
		if c.Key == "bonds" { // Only bonds can fail, so they are applied before everything else.
			plan, err := d.node.BondApply(ctx, api.BondApplyRequest{ConfirmWithin: bondConfirmTimeout}, progress)
			if err != nil {
				return api.Reloaded{}, fmt.Errorf("bonds: %w", err)
			}
			change.Note = bondNote(plan)
		}
		result.Changes = append(result.Changes, change)
	}
	d.scripts.Allow(policy)
	d.units.Allow(file.Services)
	d.node.SetLabels(file.Labels)
	_ = d.level.UnmarshalText([]byte(file.Log.Level)) // Load has validated the level.
	d.running = next
	return result, nil
}

// bondNote summarizes what a reload did to the bonds.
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
		d.log.Warn("node file: change requires a restart of the daemon",
			"key", c.Key, "before", c.Before, "after", c.After)
		restart = append(restart, c.Key)
	}
	if len(result.Changes) == 0 {
		d.log.Info("node file: nothing changed")
	}
	d.log.Debug("node file: reloaded", "file", result.File)
	d.systemd.setNote("")
	if len(restart) > 0 {
		d.systemd.setNote("restart required: " + strings.Join(restart, ", "))
	}
}

func scriptPolicy(f nodefile.File) (script.Policy, error) {
	dirs := f.ScriptDirs
	if slices.Contains(dirs, "/usr/share/vipd/attach") {
		dirs = append(slices.Clone(dirs), "/usr/local/share/vipd/attach") // The archive has the bundled scripts there.
	}
	user, err := f.ScriptCredential()
	return script.Policy{Dirs: dirs, User: user}, err
}
