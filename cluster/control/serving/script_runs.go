package serving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
)

// maxPrepareBackoff is the longest time before a node retries a prepare script that keeps failing.
const maxPrepareBackoff = 30 * time.Second

// releaseAfterFailure limits a release script, and the stop of a unit, on a node that has become ineligible. Clients are already
// without service then, and either may well hang on whatever has failed.
const releaseAfterFailure = 2 * time.Second

var (
	errReleaseTooSlow = fmt.Errorf("it may take only %v while clients are without service", releaseAfterFailure)
	errGroupLost      = errors.New("this node no longer holds the group")
	errStopped        = errors.New("the daemon stopped")
)

// Scripts runs a group's prepare and release scripts. Each method returns when the script has exited, and kills it if
// ctx ends. It returns [script.ErrLeaseEnded] if the end of the lease has killed it.
type Scripts interface {
	Prepare(context.Context, *state.Group, Arrival) error
	Release(context.Context, *state.Group) error
	// ReleaseLate runs the release script without the lease.
	ReleaseLate(context.Context, *state.Group) error
}

// scriptRuns runs prepare and release scripts in the background, and remembers how they failed.
type scriptRuns struct {
	scripts Scripts
	clock   platform.Clock
	exited  chan<- struct{} // is woken after each script
	workers sync.WaitGroup

	mu       sync.Mutex
	cancels  map[string]context.CancelCauseFunc // by group whose script is running
	results  []scriptResult                     // not yet collected
	failures map[scriptKey]scriptFailure
	backoffs backoffs // of groups whose prepare script has failed
}

type scriptKey struct {
	group string
	kind  Handover
}

type scriptResult struct {
	scriptKey
	hook *state.Hook
	err  error
}

func (r scriptResult) exit() exit {
	switch {
	case r.err == nil:
		return succeeded
	case errors.Is(r.err, context.Canceled):
		return killed
	}
	return failed
}

// scriptFailure is the last failure of a script. It counts until the script succeeds on this node or is replaced, or the
// verdict ends.
type scriptFailure struct {
	hook      *state.Hook
	reason    string
	at        time.Time
	probation health.Probation
}

func newScriptRuns(scripts Scripts, clock platform.Clock, exited chan<- struct{}) *scriptRuns {
	return &scriptRuns{
		scripts:  scripts,
		clock:    clock,
		exited:   exited,
		cancels:  map[string]context.CancelCauseFunc{},
		failures: map[scriptKey]scriptFailure{},
		backoffs: newBackoffs(maxPrepareBackoff),
	}
}

// startPrepare calls first in the background, and then runs the script.
func (s *scriptRuns) startPrepare(g *state.Group, arrival Arrival, first func(context.Context)) {
	s.start(scriptKey{g.Name, Preparing}, g.Prepare, func(ctx context.Context) error {
		first(ctx)
		return s.scripts.Prepare(ctx, g, arrival)
	})
}

func (s *scriptRuns) startLateRelease(g *state.Group) {
	s.start(scriptKey{g.Name, Releasing}, g.Release, func(ctx context.Context) error { return s.scripts.ReleaseLate(ctx, g) })
}

func (s *scriptRuns) startRelease(g *state.Group, afterFailure bool) {
	s.start(scriptKey{g.Name, Releasing}, g.Release, func(ctx context.Context) error {
		if !afterFailure {
			return s.scripts.Release(ctx, g)
		}
		ctx, cancel := context.WithTimeoutCause(ctx, releaseAfterFailure, errReleaseTooSlow)
		defer cancel()
		if err := s.scripts.Release(ctx, g); !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		return errReleaseTooSlow
	})
}

func (s *scriptRuns) start(key scriptKey, hook *state.Hook, run func(context.Context) error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	s.mu.Lock()
	s.cancels[key.group] = cancel
	s.mu.Unlock()
	s.workers.Go(func() {
		defer cancel(nil)
		err := run(ctx)
		if errors.Is(err, script.ErrLeaseEnded) {
			// Scripts are killed shortly before the grant ends, so starting this one again at once would fail too.
			loop.Sleep(ctx, minRetryInterval)
			err = context.Canceled // The script is not at fault.
		}
		s.mu.Lock()
		delete(s.cancels, key.group)
		s.results = append(s.results, scriptResult{scriptKey: key, hook: hook, err: err})
		s.mu.Unlock()
		loop.Wake(s.exited)
	})
}

// abort kills a group's script. Its result is collected as usual.
func (s *scriptRuns) abort(group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel := s.cancels[group]; cancel != nil {
		cancel(errGroupLost)
	}
}

// hurry kills a group's script unless it ends as quickly as a release script after a failure has to.
func (s *scriptRuns) hurry(group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel := s.cancels[group]; cancel != nil {
		time.AfterFunc(releaseAfterFailure, func() { cancel(errReleaseTooSlow) })
	}
}

// shutdown kills all scripts and waits for them.
func (s *scriptRuns) shutdown() {
	s.mu.Lock()
	for _, cancel := range s.cancels {
		cancel(errStopped)
	}
	s.mu.Unlock()
	s.workers.Wait()
}

// collect returns the results of the scripts that have exited since the last call, and records their failures.
func (s *scriptRuns) collect(view *state.State) []scriptResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	results := s.results
	s.results = nil
	for _, result := range results {
		switch {
		case result.err == nil, view.Groups[result.group] == nil:
			s.forget(result.scriptKey)
		case result.exit() == failed:
			s.failures[result.scriptKey] = scriptFailure{
				hook: result.hook, reason: result.err.Error(), at: time.Now(),
				probation: s.failures[result.scriptKey].probation.Failed(view.Assignments[result.group].Generation, s.clock.Now()),
			}
			if result.kind == Preparing {
				s.backoffs.fail(result.group, result.err.Error(), s.clock.Now())
			}
		}
	}
	for key, failure := range s.failures {
		if !reflect.DeepEqual(failure.hook, hookOf(view.Groups[key.group], key.kind)) {
			s.forget(key)
		}
	}
	return results
}

// forget clears the failure of a script. The caller holds mu.
func (s *scriptRuns) forget(key scriptKey) {
	delete(s.failures, key)
	if key.kind == Preparing {
		s.backoffs.succeed(key.group)
	}
}

// suspended returns the groups that must not be prepared again yet.
func (s *scriptRuns) suspended() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	groups := map[string]bool{}
	for group := range s.backoffs.running(s.clock.Now()) {
		groups[group] = true
	}
	return groups
}

// addTo adds the failures that still count to the status of a node.
func (s *scriptRuns) addTo(status *Status, view *state.State, node string) {
	now := s.clock.Now()
	suspended := s.suspended()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, failure := range s.failures {
		g := view.Groups[key.group]
		if g == nil {
			continue
		}
		if !failure.probation.HasVerdict(g, now) && !suspended[key.group] {
			if key.kind == Preparing && failure.probation.IsWaiting(g, now) {
				status.OnProbation = append(status.OnProbation, key.group)
			}
			continue
		}
		code := condition.ReleaseFailed
		if key.kind == Preparing {
			code = condition.PrepareFailed
			// After the backoff the node may try again, but it does not take the group from a working holder.
			status.Avoided[key.group] = "its prepare script failed: " + failure.reason
			if suspended[key.group] {
				status.Ineligible[key.group] = status.Avoided[key.group]
			}
		}
		status.Conditions = append(status.Conditions,
			condition.OfGroup(code, key.group, node, failure.reason).StartedAt(failure.at))
	}
	slices.SortFunc(status.Conditions, func(a, b condition.Condition) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject))
	})
}

// hookOf returns one of a group's scripts. It returns nil if g is nil.
func hookOf(g *state.Group, kind Handover) *state.Hook {
	switch {
	case g == nil:
		return nil
	case kind == Preparing:
		return g.Prepare
	}
	return g.Release
}
