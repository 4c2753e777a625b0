package main

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/script"
	"vipd/cmd/vipd/nodefile"
)

// confirmWithin is how long to wait for the cluster after a change of the bonds, before undoing it; see `vipctl bond
// apply`.
const confirmWithin = 30 * time.Second

type reloader struct {
	path     string
	log      *slog.Logger
	level    *slog.LevelVar
	service  *service
	programs *script.Runner
	node     *cluster.Node // set before the first reload
	web      *webProcess   // nil: no HTTP listener
	ready    chan struct{} // closed when the node has started

	mu      sync.Mutex
	running nodefile.File // the settings in force
}

// reload applies the current node file, as far as possible without a restart. If the file is invalid or its bonds
// cannot be created, nothing changes.
func (r *reloader) reload(ctx context.Context, progress api.Progress) (api.Reloaded, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.service.reloading()
	result, err := r.apply(ctx, progress)
	if err != nil {
		r.log.Error("the node file did not take effect; the previous settings remain in force", "error", err)
		r.service.remark("the node file did not take effect: " + err.Error())
	} else {
		r.note(result)
	}
	r.service.ready(r.node.Describe())
	return result, err
}

func (r *reloader) apply(ctx context.Context, progress api.Progress) (api.Reloaded, error) {
	result := api.Reloaded{File: r.path, Changes: []api.FileChange{}}
	written, err := nodefile.Load(r.path)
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
	next := r.running // with the keys that take effect without a restart
	next.Log.Level, next.ScriptDirs, next.ScriptUser = written.Log.Level, written.ScriptDirs, written.ScriptUser
	next.Labels, next.Bonds, next.Cluster = written.Labels, written.Bonds, written.Cluster
	later := nodefile.Changes(next, written)
	for _, c := range nodefile.Changes(r.running, written) {
		change := api.FileChange{Key: c.Key, Before: c.Before, After: c.After, Live: !slices.Contains(later, c)}
		if c.Key == "bonds" { // only they can fail, so nothing else is changed before
			plan, err := r.node.BondApply(ctx, api.BondApplyRequest{ConfirmWithin: confirmWithin}, progress)
			if err != nil {
				return api.Reloaded{}, fmt.Errorf("bonds: %w", err)
			}
			change.Note = bondNote(plan)
		}
		result.Changes = append(result.Changes, change)
	}
	r.programs.Allow(scripts)
	r.node.SetLabels(written.Labels)
	_ = r.level.UnmarshalText([]byte(written.Log.Level)) // which was checked
	r.running = next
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

// note logs the changes. If some require a restart, `systemctl status` shows that, too.
func (r *reloader) note(result api.Reloaded) {
	var restart []string
	for _, c := range result.Changes {
		if c.Live {
			r.log.Info("node file: applied", "key", c.Key, "before", c.Before, "after", c.After, "note", c.Note)
			continue
		}
		r.log.Warn("node file: change requires a restart of the daemon", "key", c.Key, "before", c.Before, "after", c.After)
		restart = append(restart, c.Key)
	}
	if len(result.Changes) == 0 {
		r.log.Info("node file: nothing changed")
	}
	r.log.Debug("node file: read again", "file", result.File)
	r.service.remark("")
	if len(restart) > 0 {
		r.service.remark("restart required: " + strings.Join(restart, ", "))
	}
}

func scriptsOf(f nodefile.File) (script.Policy, error) {
	user, err := f.ScriptCredential()
	return script.Policy{Dirs: f.ScriptDirs, User: user}, err
}
