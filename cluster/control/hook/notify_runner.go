package hook

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/script"
)

// notifyRunner runs notify scripts: those of one group in order, and those of different groups in parallel.
type notifyRunner struct {
	opts    NotifierOptions
	runs    *prometheus.CounterVec
	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu       sync.Mutex
	groups   map[string]*notifiedGroup
	failures map[string]string // by group: how its last scripts failed
}

type notifiedGroup struct {
	queue
	spec    *state.Group // nil if no more scripts may start
	removed bool         // the entry is deleted after its last script
}

// newNotifyRunner returns an idle runner. The caller calls shutdown.
func newNotifyRunner(opts NotifierOptions) *notifyRunner {
	ctx, cancel := context.WithCancel(context.Background())
	return &notifyRunner{
		opts: opts,
		runs: promauto.With(opts.Registry).NewCounterVec(prometheus.CounterOpts{
			Name: "vipd_notify_runs_total",
			Help: "Notify scripts that have run on this node, by result: ok, failed or timeout.",
		}, []string{"group", "result"}),
		ctx:      ctx,
		cancel:   cancel,
		groups:   map[string]*notifiedGroup{},
		failures: map[string]string{},
	}
}

// setRole records this node's role for a group, and starts scripts if the role has changed. It does not block.
func (r *notifyRunner) setRole(spec *state.Group, t transition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.groups[spec.Name]
	if g == nil {
		g = &notifiedGroup{}
		r.groups[spec.Name] = g
	}
	g.spec = spec
	g.removed = false
	r.start(spec.Name, g, g.add(t))
}

// stopExcept sets the role STOP for every group that is not in keep, and forgets the group after its scripts.
func (r *notifyRunner) stopExcept(keep map[string]bool, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, g := range r.groups {
		if keep[name] {
			continue
		}
		t := g.latest
		t.role = roleStop
		t.reason = reason
		r.start(name, g, g.add(t))
		g.removed = true
		if !g.running {
			delete(r.groups, name)
		}
	}
}

// forget starts no more scripts for a group that has lost its notify section. A running script continues.
func (r *notifyRunner) forget(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.groups[name]
	if g == nil {
		return
	}
	g.spec = nil
	r.setFailure(name, "")
	if !g.running {
		delete(r.groups, name)
	}
}

// shutdown waits for the running and queued scripts, and kills those that remain after the timeout.
func (r *notifyRunner) shutdown(timeout time.Duration) {
	timer := time.AfterFunc(timeout, func() {
		r.opts.Log.Warn("killing the notify scripts that are still running")
		r.cancel()
	})
	r.workers.Wait()
	timer.Stop()
	r.cancel()
}

// problems returns, by group, how its last scripts failed or why one of its scripts may not be run.
func (r *notifyRunner) problems() map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	problems := maps.Clone(r.failures)
	checked := map[string]error{} // by path; most groups share their scripts
	for name, g := range r.groups {
		if g.spec == nil {
			continue
		}
		scripts := g.spec.Notify.Scripts()
		for _, key := range slices.Sorted(maps.Keys(scripts)) {
			path := scripts[key].Path
			err, ok := checked[path]
			if !ok {
				err = r.opts.Scripts.MayRun(path)
				checked[path] = err
			}
			if err != nil && problems[name] == "" {
				problems[name] = fmt.Sprintf("%s for %s: %v: %v", path, strings.ToUpper(key), script.ErrCannotRun, err)
			}
		}
	}
	return problems
}

// start runs the scripts for t in the background, followed by those of the transition that is queued by then. It does
// nothing if t is nil. The caller holds mu.
func (r *notifyRunner) start(name string, g *notifiedGroup, t *transition) {
	if t == nil {
		return
	}
	spec := g.spec
	r.workers.Go(func() {
		failure := ""
		if spec != nil {
			failure = r.runAll(spec, *t)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.setFailure(name, failure)
		if next := g.finished(); next != nil && r.ctx.Err() == nil {
			r.start(name, g, next)
		} else if g.removed {
			delete(r.groups, name)
		}
	})
}

// runAll runs the scripts for a transition. It returns the first failure, or "".
func (r *notifyRunner) runAll(g *state.Group, t transition) string {
	failure := ""
	for _, command := range notifyCommands(g, t) {
		command.Env = notifyEnv(r.opts.Node, g, t)
		if text := r.runOne(g, t, command); text != "" && failure == "" {
			failure = fmt.Sprintf("%s for %s: %s", command.Path, t.role, text)
		}
	}
	return failure
}

// runOne runs one script. It returns how the script failed, or "".
func (r *notifyRunner) runOne(g *state.Group, t transition, command script.Command) string {
	start := time.Now()
	output, err := runScript(r.ctx, r.opts.Scripts.Exec, command, g.Notify.Timeout)
	log := r.opts.Log.With("group", g.Name, "state", string(t.role), "generation", t.generation,
		"script", command.Path, "took", time.Since(start).Round(time.Millisecond), "output", output)
	if err == nil {
		r.runs.WithLabelValues(g.Name, "ok").Inc()
		log.Info("notify script succeeded")
		return ""
	}
	result := "failed"
	if errors.As(err, new(timeoutError)) {
		result = "timeout"
	}
	r.runs.WithLabelValues(g.Name, result).Inc()
	log.Error("notify script failed", "error", err)
	return script.Summary(err.Error(), output)
}

// setFailure records how a group's scripts failed, or "" after a success. The caller holds mu.
func (r *notifyRunner) setFailure(name, failure string) {
	if r.failures[name] == failure {
		return
	}
	if failure == "" {
		delete(r.failures, name)
	} else {
		r.failures[name] = failure
	}
	r.opts.StatusChanged.Notify()
}

// notifyCommands returns the scripts for a transition. As in keepalived, the script for the role runs first, and the
// script for any role receives four additional arguments.
func notifyCommands(g *state.Group, t transition) []script.Command {
	var commands []script.Command
	if s := g.Notify.Scripts()[strings.ToLower(string(t.role))]; s != nil {
		commands = append(commands, script.Command{Path: s.Path, Args: s.Args})
	}
	if s := g.Notify.Any; s != nil {
		args := slices.Concat(s.Args, []string{"INSTANCE", g.Name, string(t.role), strconv.Itoa(t.priority)})
		commands = append(commands, script.Command{Path: s.Path, Args: args})
	}
	return commands
}

func notifyEnv(node string, g *state.Group, t transition) []string {
	return append(groupEnv(node, g),
		"VIPD_STATE="+string(t.role),
		"VIPD_PREVIOUS="+string(t.previous),
		"VIPD_SERIAL="+strconv.FormatUint(t.generation, 10),
		"VIPD_REASON="+strings.ReplaceAll(t.reason, "\x00", " "), // the reason may quote a script's output
		"VIPD_LAST_HOLDER="+t.lastHolder,
		"VIPD_PRIORITY="+strconv.Itoa(t.priority),
		"VIPD_SKIPPED="+strconv.Itoa(t.skipped),
	)
}

// conditionsOf turns details by group into conditions, sorted by group.
func conditionsOf(code condition.Code, node string, details map[string]string) []condition.Condition {
	var conditions []condition.Condition
	for _, group := range slices.Sorted(maps.Keys(details)) {
		conditions = append(conditions, condition.OfGroup(code, group, node, details[group]))
	}
	return conditions
}
