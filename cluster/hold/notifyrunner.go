package hold

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/script"
	"vipd/cluster/state"
)

// The scripts of one group run one after the other, never two at once. While one runs, only the newest role waits. A node
// that was MASTER and BACKUP meanwhile runs only the scripts of its role in the end, or none if that is the role of the last
// run. So slow scripts cannot pile up, and the last script that ran always has the node's role. Nothing in vipd waits for a
// script, except the end of the daemon.

// How long a stopping daemon waits for notify scripts, after it has released everything. With a restart-hold every
// second counts.
const (
	stopTimeout    = 10 * time.Second
	restartTimeout = time.Second
)

// NotifyRunner runs the scripts of all groups: those of one group in order, those of several in parallel.
type NotifyRunner struct {
	health.Base
	programs *script.Runner  // runs the scripts
	life     context.Context //nolint:containedctx // its end kills all scripts
	kill     context.CancelFunc
	parts    sync.WaitGroup // groups whose scripts run

	mu       sync.Mutex
	groups   map[string]*group
	problems map[string]string
}

type group struct {
	queue
	notify  state.Notify
	removed bool // it is forgotten once its last scripts have run
}

// newNotifyRunner returns a NotifyRunner. It starts nothing. The caller ends it by End.
func newNotifyRunner(b health.Base, programs *script.Runner) *NotifyRunner {
	r := &NotifyRunner{Base: b, programs: programs, groups: map[string]*group{}, problems: map[string]string{}}
	r.life, r.kill = context.WithCancel(context.Background())
	return r
}

// SetRole sets this node's role for a group, and its scripts. It does not block. Setting the same role again does
// nothing.
func (r *NotifyRunner) SetRole(name string, n state.Notify, m transition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.groups[name]
	if g == nil {
		g = &group{}
		r.groups[name] = g
	}
	g.notify, g.removed = n, false
	r.start(name, g, g.add(m))
}

// StopExcept sets the role STOP for all groups that keep does not have, and forgets them once their scripts have run.
func (r *NotifyRunner) StopExcept(keep map[string]bool, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, g := range r.groups {
		if keep[name] {
			continue
		}
		m := g.wanted
		m.Role, m.Reason = roleStop, reason
		r.start(name, g, g.add(m))
		if g.removed = true; !g.running {
			delete(r.groups, name)
		}
	}
}

// Remove starts no more scripts for a group, for example because it no longer has any. Running scripts continue.
func (r *NotifyRunner) Remove(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g := r.groups[name]; g != nil {
		g.notify = state.Notify{}
		r.setProblem(name, "")
		if !g.running {
			delete(r.groups, name)
		}
	}
}

// Problems returns, by group, what failed in the last run of its scripts, or which script could not run now. So a missing
// script is known before a takeover needs it.
func (r *NotifyRunner) Problems() map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	problems, refused := maps.Clone(r.problems), map[string]error{} // by path: mostly all groups have the same
	for name, g := range r.groups {
		scripts := g.notify.Scripts()
		for _, role := range slices.Sorted(maps.Keys(scripts)) {
			hook := scripts[role]
			err, asked := refused[hook.Path]
			if !asked {
				err = r.programs.MayRun(hook.Path)
				refused[hook.Path] = err
			}
			if err != nil && problems[name] == "" {
				problems[name] = fmt.Sprintf("%s for %s: %v: %v", hook.Path, strings.ToUpper(role), script.ErrCannotRun, err)
			}
		}
	}
	return problems
}

// AddTo adds the problems to a report.
func (r *NotifyRunner) AddTo(report *health.Report) {
	report.ScriptProblems = health.FirstFew(r.Problems())
}

// End waits for the scripts that run or wait, and kills what is left after a time. No script runs any more when it returns.
func (r *NotifyRunner) End(after time.Duration) {
	limit := time.AfterFunc(after, func() {
		r.Log.Warn("stopping before all notify scripts have ended")
		r.kill()
	})
	r.parts.Wait()
	limit.Stop()
	r.kill()
}

// start runs the scripts for a transition, and then for the one that waits by then. nil: there is nothing to run. The caller
// holds mu.
func (r *NotifyRunner) start(name string, g *group, next *transition) {
	if next == nil {
		return
	}
	n := g.notify
	r.parts.Go(func() {
		r.runScripts(r.life, name, n, *next)
		r.mu.Lock()
		defer r.mu.Unlock()
		if next := g.ended(); next != nil && r.life.Err() == nil {
			r.start(name, g, next)
		} else if g.removed {
			delete(r.groups, name)
		}
	})
}

// setProblem records the result of a group's scripts; "" is success. The caller holds mu.
func (r *NotifyRunner) setProblem(name, text string) {
	if r.problems[name] == text {
		return
	}
	if r.problems[name] = text; text == "" {
		delete(r.problems, name)
	}
	r.Reports.Outdated.Notify()
}
