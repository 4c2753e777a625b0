package hook

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/cluster/condition"
	"vipd/cluster/control/placement"
	"vipd/cluster/control/serving"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/script"
)

// How long a stopping daemon waits for its notify scripts. During a restart-hold, the wait uses up the hold.
const (
	stopTimeout    = 10 * time.Second
	restartTimeout = time.Second
)

// NotifierOptions configure a [Notifier].
type NotifierOptions struct {
	Node     string // the name of this node
	Log      *slog.Logger
	Replica  consensus.Replica
	Holder   Holder
	Scripts  script.Executor
	Registry prometheus.Registerer
	HasLease func() bool
	// Fitness returns this node's fitness for all groups.
	Fitness func(*state.State) placement.NodeHealth
	// Triggers are notified when the result of HasLease or Fitness changes.
	Triggers []*loop.Topic
	// StatusChanged is notified when the result of [Notifier.Status] changes.
	StatusChanged *loop.Topic
}

// Notifier runs a group's notify scripts when this node's role for the group changes.
type Notifier struct {
	opts   NotifierOptions
	runner *notifyRunner
	wake   chan struct{}

	groups   map[string]*state.Group // the groups that had notify scripts in the last update
	hadLease bool                    // this process has been able to hold groups at some time
}

// NewNotifier returns a Notifier that runs no scripts before Start.
func NewNotifier(opts NotifierOptions) *Notifier {
	// The MASTER script is part of the failover time for its users, so a change of the active groups is not deferred.
	topics := []*loop.Topic{opts.Holder.ActiveChanged(), opts.Replica.Commits().Later()}
	for _, trigger := range opts.Triggers {
		topics = append(topics, trigger.Later())
	}
	return &Notifier{opts: opts, runner: newNotifyRunner(opts), wake: loop.Subscribe(topics...)}
}

// Start follows the node's roles in the background. The caller calls stop after all groups have been released; stop
// runs the scripts for STOP and waits for them. If the addresses stay on the host for a restart-hold, stop only waits
// for the scripts that are running.
func (n *Notifier) Start() (stop func(restartHold bool)) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		loop.Run(ctx, n.wake, func() time.Duration {
			n.update()
			return time.Hour
		})
	})
	return func(restartHold bool) {
		cancel()
		running.Wait()
		if restartHold {
			n.runner.shutdown(restartTimeout)
			return
		}
		n.runner.stopExcept(nil, "the daemon stopped")
		n.runner.shutdown(stopTimeout)
	}
}

// Status returns a condition for each group whose last scripts failed, or that has a script that may not be run. The
// latter shows a missing script before a failover needs it.
func (n *Notifier) Status() []condition.Condition {
	return conditionsOf(condition.NotifyFailed, n.opts.Node, n.runner.problems())
}

// update passes this node's current role for each group to the runner.
func (n *Notifier) update() {
	view := n.opts.Replica.View()
	in := roleInput{
		view:     view,
		node:     n.opts.Node,
		active:   n.opts.Holder.Active(),
		hasLease: n.opts.HasLease(),
	}
	self := view.Nodes[in.node]
	if self != nil && (in.hasLease || in.active.WithoutLease) {
		n.hadLease = true
	}
	if !n.hadLease {
		return // a daemon that is still starting has no role yet
	}

	for name := range n.groups {
		if g := view.Groups[name]; g != nil && g.Notify == nil {
			n.runner.forget(name)
		}
	}
	n.groups = view.Catalog().Notified
	if len(n.groups) > 0 {
		in.fitness = n.opts.Fitness(view)
	}
	relevant := map[string]bool{}
	for name, g := range n.groups {
		_, isServed := in.active.Groups[name]
		if !isServed && !g.Allows(self) && in.active.Handovers[name] == serving.NoHandover {
			continue
		}
		relevant[name] = true
		if t := in.transition(g); t.role != roleUnknown {
			n.runner.setRole(g, t)
		}
	}
	n.runner.stopExcept(relevant, "this node may no longer hold the group")
}
