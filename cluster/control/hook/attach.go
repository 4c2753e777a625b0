package hook

import (
	"context"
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

// checkTimeout limits one run of `check`.
const checkTimeout = 30 * time.Second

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

	mu sync.Mutex
	// reports has the last result for each group that this node serves. The zero value means that the group is attached.
	reports     map[string]health.AttachFailure
	givenUp     map[string]surrender // by group
	isInherited bool                 // the groups are those that the previous process has left attached
}

type attachWorker struct {
	group  *state.Group
	cancel context.CancelFunc
}

// surrender records that this node could not attach a group. It counts until an attachment succeeds here, the
// group's script is changed, or the verdict ends.
type surrender struct {
	script    *state.Attach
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
		opts:        opts,
		wake:        loop.Subscribe(opts.Holder.ActiveChanged(), opts.Replica.Commits().Later()),
		workers:     map[string]attachWorker{},
		reports:     map[string]health.AttachFailure{},
		isInherited: opts.Resumed,
		givenUp:     map[string]surrender{},
	}
}

// Run keeps the served groups attached until ctx ends. No script is running when it returns.
func (a *Attacher) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	loop.Run(ctx, a.wake, func() time.Duration {
		if active := a.opts.Holder.Active().Groups; active != nil {
			a.follow(ctx, active, &workers)
		}
		return loop.UntilWoken
	})
	return nil
}

// follow runs one worker for each served group that has an attach script.
func (a *Attacher) follow(ctx context.Context, active map[string]uint64, workers *sync.WaitGroup) {
	groups := a.opts.Replica.View().Groups
	a.mu.Lock()
	defer a.mu.Unlock()
	for name, w := range a.workers {
		g := groups[name]
		stays := active[name] != 0 && g != nil && g.Attach != nil && slices.Equal(w.group.Addresses, g.Addresses)
		if stays && reflect.DeepEqual(w.group.Attach, g.Attach) {
			continue
		}
		w.cancel()
		delete(a.workers, name)
		if !stays || a.reports[name].Why != "" { // A new script does not undo what the previous one has achieved.
			a.forget(name)
		}
	}
	for name := range active {
		g := groups[name]
		if _, running := a.workers[name]; running || g == nil || g.Attach == nil {
			continue
		}
		if a.isInherited {
			a.reports[name] = health.AttachFailure{}
		}
		_, isAttached := a.reports[name]
		ctx, cancel := context.WithCancel(ctx)
		a.workers[name] = attachWorker{group: g, cancel: cancel}
		workers.Go(func() { a.keepAttached(ctx, g, isAttached) })
	}
	a.isInherited = false
}

// Status returns the current status.
func (a *Attacher) Status() AttachStatus {
	groups, active := a.opts.Replica.View().Groups, a.opts.Holder.Active().Groups
	a.mu.Lock()
	defer a.mu.Unlock()
	s := AttachStatus{Failures: map[string]health.AttachFailure{}, Refused: map[string]string{}}
	for name := range active {
		failure, isKnown := a.reports[name]
		if g := groups[name]; !isKnown && !a.isInherited && g != nil && g.Attach != nil {
			failure = health.AttachFailure{Why: movingText, IsMoving: true}
		}
		if !failure.Since.IsZero() {
			failure.For = time.Since(failure.Since)
		}
		if failure.Why != "" {
			s.Failures[name] = failure
		}
	}
	// A group that is left out would look healthy, but hundreds of messages would not fit in a report.
	detailed := health.FirstFew(s.Failures)
	for name, failure := range s.Failures {
		if _, isDetailed := detailed[name]; !isDetailed && !failure.IsMoving {
			failure.Why = "the attach script fails; the holder's log has the details"
			s.Failures[name] = failure
		}
	}
	now := a.opts.Clock.Now()
	for name, record := range a.givenUp {
		switch g := groups[name]; {
		case g == nil || !reflect.DeepEqual(g.Attach, record.script):
			delete(a.givenUp, name)
		case !record.isCurrent && active[name] != 0: // The node is trying again, which may take the provider some time.
		case record.isCurrent || record.probation.HasVerdict(g, now):
			s.Refused[name] = record.reason
		case record.probation.IsWaiting(g, now):
			s.OnProbation = append(s.OnProbation, name)
		}
	}
	return s
}

// keepAttached checks and corrects the attachment of a group until ctx ends. isAttached says whether the network is
// known to have routed the group to this host last.
func (a *Attacher) keepAttached(ctx context.Context, g *state.Group, isAttached bool) {
	machine := attachment{timeout: g.Attach.Limit(), isAttached: isAttached}
	for {
		err := a.runScript(ctx, g, "check", min(checkTimeout, machine.timeout))
		if ctx.Err() != nil {
			return
		}
		if machine.checked(err, time.Now()) {
			a.record(ctx, g, &machine) // The script may wait for the provider.
			machine.attempted(a.runScript(ctx, g, "attach", machine.timeout), time.Now())
		}
		a.record(ctx, g, &machine)
		if !loop.Sleep(ctx, machine.pause()) {
			return
		}
	}
}

// runScript runs a group's attach script with one more argument.
func (a *Attacher) runScript(ctx context.Context, g *state.Group, verb string, timeout time.Duration) error {
	command := script.Command{
		Path: g.Attach.Path,
		Args: slices.Concat(g.Attach.Args, []string{verb}),
		Env:  groupEnv(a.opts.Node, g),
	}
	output, err := runScript(ctx, a.opts.Scripts.Exec, command, timeout)
	if err != nil {
		return attachError{cause: err, text: fmt.Sprintf("%s %s: %s", g.Attach.Path, verb, script.Summary(err.Error(), output))}
	}
	return nil
}

// attachError quotes a script's output, and keeps its exit status.
type attachError struct {
	cause error
	text  string
}

func (e attachError) Error() string { return e.text }
func (e attachError) Unwrap() error { return e.cause }

// record publishes the state of a group. It does nothing if the worker's ctx has ended.
func (a *Attacher) record(ctx context.Context, g *state.Group, machine *attachment) {
	failure, givesUp := machine.report(), machine.givesUp()
	a.mu.Lock()
	defer a.mu.Unlock()
	previous, isKnown := a.reports[g.Name]
	earlier := a.givenUp[g.Name]
	if ctx.Err() != nil || (isKnown && previous == failure && (!givesUp || earlier.isCurrent)) {
		return
	}
	a.reports[g.Name] = failure
	switch {
	case failure.Why == "":
		delete(a.givenUp, g.Name)
		a.opts.Log.Info("group is attached to this host", "group", g.Name)
	case failure.IsMoving:
		a.opts.Log.Info("waiting for the network to route the group to this host", "group", g.Name)
	default:
		a.opts.Log.Error("group may not be attached to this host", "group", g.Name, "error", failure.Why)
	}
	if givesUp {
		a.givenUp[g.Name] = surrender{
			script: g.Attach, reason: "its attach script failed: " + failure.Why, isCurrent: true,
			probation: earlier.probation.Failed(a.opts.Holder.Active().Groups[g.Name], a.opts.Clock.Now()),
		}
	}
	a.opts.StatusChanged.Notify()
}

// forget ends the current state of a group whose worker has ended. The caller holds mu.
func (a *Attacher) forget(group string) {
	delete(a.reports, group)
	if record := a.givenUp[group]; record.isCurrent {
		record.isCurrent = false
		record.probation = record.probation.Extended(a.opts.Clock.Now())
		a.givenUp[group] = record
	}
	a.opts.StatusChanged.Notify()
}
