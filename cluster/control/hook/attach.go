package hook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
)

const (
	// The interval between two checks doubles from minAttachInterval to maxAttachInterval. A late request of the
	// previous holder is thus corrected quickly, and a provider's rate limit is respected afterwards.
	minAttachInterval = time.Second
	maxAttachInterval = time.Minute

	attachTimeout = 30 * time.Second // for one run of the script

	// attachAttempts is the number of consecutive failures of `attach` after which the node gives the group up. They
	// take 7 s plus the run time of the script.
	attachAttempts = 4

	// exitDetached is the exit status by which `check` says that the network routes the group elsewhere.
	exitDetached = 1
)

// AttacherOptions configure an [Attacher].
type AttacherOptions struct {
	Node    string // the name of this node
	Log     *slog.Logger
	Clock   platform.Clock
	Replica consensus.Replica
	Holder  Holder
	Scripts script.Executor
	// Resumed reports that this process has taken over the addresses of its predecessor under a restart-hold.
	Resumed bool
	// StatusChanged is notified when the result of [Attacher.Status] changes.
	StatusChanged *loop.Topic
}

// Attacher makes the surrounding network, typically a cloud's, route the groups that this node serves to this host.
//
// It runs a group's attach script for as long as the node serves the group: with the argument `check` to find out
// where the network routes the group, and with `attach` to correct that. A single call after a takeover would not be
// enough, because a late request of the previous holder can undo it.
type Attacher struct {
	opts    AttacherOptions
	wake    chan struct{}
	workers map[string]attachWorker // by group

	mu       sync.Mutex
	failures map[string]health.AttachFailure // by group that this node serves
	givenUp  map[string]surrender            // by group
}

type attachWorker struct {
	group  *state.Group
	cancel context.CancelFunc
}

// surrender records that this node could not attach a group. It counts until an attachment succeeds here, the
// group's script is changed, or the verdict ends.
type surrender struct {
	script    *state.ScriptCheck
	reason    string
	probation health.Probation
	isCurrent bool // the node has served the group ever since
}

// AttachStatus describes the attach scripts of this node. The maps are by group.
type AttachStatus struct {
	// Failures lists the served groups that the network may not be routing to this host.
	Failures map[string]health.AttachFailure
	// Refused lists the groups that any other node should take from this one, with the reason. It includes those that have
	// just left, so that a group does not circle among nodes on which the script fails.
	Refused map[string]string
	// OnProbation lists the groups that this node must not preempt yet, because it has failed to attach them repeatedly.
	OnProbation []string
}

// NewAttacher returns an Attacher that runs no scripts before Run.
func NewAttacher(opts AttacherOptions) *Attacher {
	return &Attacher{
		opts:     opts,
		wake:     loop.Subscribe(opts.Holder.ActiveChanged(), opts.Replica.Commits().Later()),
		workers:  map[string]attachWorker{},
		failures: map[string]health.AttachFailure{},
		givenUp:  map[string]surrender{},
	}
}

// Run keeps the served groups attached until ctx ends. No script is running when it returns.
func (a *Attacher) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	inherited := a.opts.Resumed
	loop.Run(ctx, a.wake, func() time.Duration {
		active := a.opts.Holder.Active().Groups
		if active == nil {
			return time.Hour
		}
		groups := a.opts.Replica.View().Groups
		for name, w := range a.workers {
			if _, serving := active[name]; !serving || !sameAttachment(w.group, groups[name]) {
				w.cancel()
				delete(a.workers, name)
				a.clearFailure(name)
			}
		}
		for name := range active {
			g := groups[name]
			if _, running := a.workers[name]; running || g == nil || g.Attach == nil {
				continue
			}
			ctx, cancel := context.WithCancel(ctx)
			a.workers[name] = attachWorker{group: g, cancel: cancel}
			attached := inherited
			workers.Go(func() { a.keepAttached(ctx, g, attached) })
		}
		inherited = false
		return time.Hour
	})
	return nil
}

// Status returns the current status.
func (a *Attacher) Status() AttachStatus {
	groups := a.opts.Replica.View().Groups
	a.mu.Lock()
	defer a.mu.Unlock()
	s := AttachStatus{Failures: health.FirstFew(a.failures), Refused: map[string]string{}}
	// A group that is left out would look healthy, but hundreds of messages would not fit in a report.
	for name, failure := range a.failures {
		if _, listed := s.Failures[name]; !listed {
			failure.Why = "the attach script fails; the holder's log has the details"
			s.Failures[name] = failure
		}
	}
	now := a.opts.Clock.Now()
	for name, record := range a.givenUp {
		switch g := groups[name]; {
		case g == nil || !reflect.DeepEqual(g.Attach, record.script):
			delete(a.givenUp, name)
		case record.isCurrent || record.probation.HasVerdict(g, now):
			s.Refused[name] = record.reason
		case record.probation.IsWaiting(g, now):
			s.OnProbation = append(s.OnProbation, name)
		}
	}
	return s
}

// keepAttached checks and corrects the attachment of a group until ctx ends. attached says whether the network is
// known to have routed the group to this host last.
func (a *Attacher) keepAttached(ctx context.Context, g *state.Group, attached bool) {
	var failingSince time.Time
	failedAttempts := 0
	for interval := minAttachInterval; ; interval = min(2*interval, maxAttachInterval) {
		exitStatus, checkErr := a.runScript(ctx, g, "check")
		var attachErr error
		if checkErr != nil {
			_, attachErr = a.runScript(ctx, g, "attach")
		}
		if checkErr == nil || exitStatus == exitDetached {
			attached = checkErr == nil
		}
		if attachErr == nil {
			failedAttempts = 0
		} else {
			failedAttempts++
		}

		switch {
		case checkErr == nil:
			failingSince = time.Time{}
			a.recordSuccess(ctx, g)
		case failingSince.IsZero():
			// The first failure is normal after a takeover, and providers take a moment to apply a change.
			failingSince = time.Now()
			interval = minAttachInterval
		default:
			failure := health.AttachFailure{
				Why: checkErr.Error(), Unsure: exitStatus != exitDetached, Since: failingSince,
			}
			if attachErr != nil {
				failure.Why = attachErr.Error()
			}
			// An outage of the provider's API must not move a group that clients can still reach.
			a.recordFailure(ctx, g, failure, failedAttempts >= attachAttempts && !attached)
		}
		if !loop.Sleep(ctx, interval) {
			return
		}
	}
}

// runScript runs a group's attach script with one more argument. exitStatus is 0 unless the script exited by itself.
func (a *Attacher) runScript(ctx context.Context, g *state.Group, verb string) (exitStatus int, err error) {
	command := script.Command{
		Path: g.Attach.Path,
		Args: slices.Concat(g.Attach.Args, []string{verb}),
		Env:  groupEnv(a.opts.Node, g),
	}
	output, err := runScript(ctx, a.opts.Scripts.Exec, command, attachTimeout)
	if err == nil {
		return 0, nil
	}
	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) {
		exitStatus = exit.ExitCode()
	}
	return exitStatus, fmt.Errorf("%s %s: %s", g.Attach.Path, verb, script.Summary(err.Error(), output))
}

// recordSuccess clears all failures of a group. It does nothing if the worker's ctx has ended.
func (a *Attacher) recordSuccess(ctx context.Context, g *state.Group) {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, failing := a.failures[g.Name]
	_, givenUp := a.givenUp[g.Name]
	if ctx.Err() != nil || (!failing && !givenUp) {
		return
	}
	delete(a.failures, g.Name)
	delete(a.givenUp, g.Name)
	a.opts.Log.Info("group is attached to this host", "group", g.Name)
	a.opts.StatusChanged.Notify()
}

// recordFailure publishes a failure. It does nothing if the worker's ctx has ended.
func (a *Attacher) recordFailure(ctx context.Context, g *state.Group, failure health.AttachFailure, giveUp bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	if a.failures[g.Name] != failure {
		a.failures[g.Name] = failure
		a.opts.Log.Error("group may not be attached to this host", "group", g.Name, "error", failure.Why)
	}
	if giveUp {
		a.givenUp[g.Name] = surrender{
			script: g.Attach, reason: "its attach script failed: " + failure.Why, isCurrent: true,
			probation: a.givenUp[g.Name].probation.Failed(a.opts.Holder.Active().Groups[g.Name], a.opts.Clock.Now()),
		}
	}
	a.opts.StatusChanged.Notify()
}

// clearFailure ends the current failure of a group whose worker has ended.
func (a *Attacher) clearFailure(group string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.failures, group)
	if record := a.givenUp[group]; record.isCurrent {
		record.isCurrent = false
		record.probation = record.probation.Extended(a.opts.Clock.Now())
		a.givenUp[group] = record
	}
	a.opts.StatusChanged.Notify()
}

// sameAttachment reports whether the attach script would be run in the same way for both versions of a group. current
// is nil if the group has been deleted.
func sameAttachment(previous, current *state.Group) bool {
	return current != nil &&
		reflect.DeepEqual(previous.Attach, current.Attach) &&
		slices.Equal(previous.Addresses, current.Addresses)
}
