// Package drill rehearses the failure of a node on a live cluster.
//
// A drill is an ordinary failure with a label. An operator's request commits a [state.StartDrill], and the [Runner] on the
// named node silences that node for a few seconds. Its fence closes, the successors take over, and the leader declares
// it failed. No other component of the core or the control tier knows of drills. The node keeps voting, so the drill
// never costs the cluster its quorum.
//
// The label is [state.State.Drill]. While it is set, the history attributes the failure to the drill, and the status tier
// does not raise an alarm about it. The node returns as the last choice for every group, so that nothing moves to it
// until the new holders have been probed.
//
// The Runner ends the drill by itself, so nothing depends on the process or the node that requested it.
package drill

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

const (
	// takeoverTime is how long the node stays silent after its lease has expired. It bounds the downtime if no
	// successor takes over.
	takeoverTime = 2 * time.Second
	// probeTime is how long the new holder takes to yield an address that is unreachable. In a pair, the only prober is the
	// node that returns from the drill, and it has to report first.
	probeTime = reportTime + health.VerdictTime
	// reportTime is how long a node takes to learn of a new holder and to report the result of a check.
	reportTime = time.Second
	// settleTimeout is how long a drill waits for its groups to be served again, in addition to their prepare scripts.
	settleTimeout = 15 * time.Second
	// retryInterval is the time between two attempts to record the end of a drill.
	retryInterval = time.Second
)

// Duration returns how long a drill should silence a node.
func Duration(profile state.Profile) time.Duration { return profile.Lease + takeoverTime }

// Timeout returns how long a drill of some groups lasts at most, provided that the cluster keeps its quorum.
func Timeout(view *state.State, groups []string) time.Duration {
	var longestStart time.Duration
	for _, name := range groups {
		if g := view.Groups[name]; g != nil {
			longestStart = max(longestStart, startTime(view, g))
		}
	}
	return Duration(view.Profile) + longestStart + testTime(view, groups) + settleTimeout
}

// unitStartTimeout is systemd's default for TimeoutStartSec.
const unitStartTimeout = 90 * time.Second

// startTime returns how long a new holder may take to prepare a group, to start its service and to attach it.
func startTime(view *state.State, g *state.Group) (longest time.Duration) {
	for _, name := range view.ServiceChecks(g) {
		longest = max(longest, view.Checks[name].StartPeriod)
	}
	if g.Prepare != nil {
		longest += g.Prepare.Timeout
	}
	if g.Service != "" {
		longest += unitStartTimeout
	}
	return longest + g.Attach.Limit()
}

// Options configure a [Runner].
type Options struct {
	Self     state.Identity
	Log      *slog.Logger
	Replica  consensus.Replica
	Proposer consensus.Proposer
	Health   *health.Store
	// Silence drops this node's outgoing renewals and reports, or stops doing so.
	Silence func(bool)
	// StatusChanged is notified when the node should send a new report.
	StatusChanged *loop.Topic
}

// Runner carries out the drills of this node. On the leader, it also ends the drill of a node that has really failed.
type Runner struct {
	opts   Options
	wake   chan struct{}
	silent atomic.Bool
	// returnedFrom is the index of the last drill whose silence has ended.
	returnedFrom atomic.Uint64
	done         uint64 // the index of the last drill that this process has seen out; used only by Run
}

// NewRunner returns a Runner that does nothing before Run.
func NewRunner(opts Options) *Runner {
	return &Runner{opts: opts, wake: loop.Subscribe(opts.Replica.Commits().Later(), opts.Replica.Elections())}
}

// IsSilent reports whether a drill is silencing this node now.
func (r *Runner) IsSilent() bool { return r.silent.Load() }

// Avoided returns the groups for which this node is the last choice because of its drill, each with the reason.
// There are none before the silence has ended, so that no planned move forestalls the failover.
func (r *Runner) Avoided() map[string]string {
	view := r.opts.Replica.View()
	if view.Drill == nil || view.Drill.Index != r.returnedFrom.Load() {
		return nil
	}
	avoided := map[string]string{}
	for group := range view.Groups {
		avoided[group] = "a drill is rehearsing its failure"
	}
	return avoided
}

// Run carries out drills until ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	loop.Run(ctx, r.wake, func() time.Duration { return r.step(ctx) })
	return nil
}

func (r *Runner) step(ctx context.Context) time.Duration {
	self := r.opts.Self
	drill := r.opts.Replica.View().Drill
	switch {
	case drill == nil:
		return loop.UntilWoken
	case drill.Index == r.done:
	case drill.Incarnation == self.Incarnation:
		defer r.takeBack(ctx, r.carryOut(ctx, drill))
	case drill.Node != self.Node: // A new process does not wait for the drill of its predecessor.
		r.awaitEnd(ctx, drill)
	}
	r.done = drill.Index
	if !r.isRunning(drill) {
		return 0
	}
	if drill.Node != self.Node && !r.opts.Replica.Leads() {
		return loop.UntilWoken
	}

	end := state.Command{EndDrill: &state.EndDrill{Index: drill.Index}}
	if err := consensus.ProposeAndWait(ctx, r.opts.Replica, r.opts.Proposer, self.Node, end); err != nil {
		r.opts.Log.Debug("cannot record the end of the drill", "error", err)
		loop.Sleep(ctx, retryInterval)
		return 0
	}
	r.opts.Log.Info("drill ended")
	r.opts.StatusChanged.Notify()
	return retryInterval
}

func (r *Runner) isRunning(drill *state.Drill) bool {
	running := r.opts.Replica.View().Drill
	return running != nil && running.Index == drill.Index
}

// awaitEnd returns when the drill of another node is over, or overdue.
func (r *Runner) awaitEnd(ctx context.Context, drill *state.Drill) {
	ctx, cancel := context.WithTimeout(ctx, Timeout(r.opts.Replica.View(), drill.Groups)+retryInterval)
	defer cancel()
	_ = loop.Await(ctx, func() (bool, error) { return !r.isRunning(drill), nil }, r.opts.Replica.Commits().Later())
}

// carryOut silences the node, and returns when the outcome of the drill is known. doubted has the groups that clients may not
// reach on their new holders.
func (r *Runner) carryOut(ctx context.Context, drill *state.Drill) (doubted []string) {
	before := r.opts.Health.Cluster()
	ctx, cancel := context.WithTimeout(ctx, Timeout(before.State, drill.Groups))
	defer cancel()

	r.opts.Log.Warn("drill started; suspending lease renewals", "for", drill.Duration, "groups", drill.Groups)
	r.setSilent(true)
	loop.Sleep(ctx, drill.Duration)
	r.returnedFrom.Store(drill.Index)
	r.setSilent(false)
	r.opts.Log.Info("drill: resuming lease renewals")
	return r.observe(ctx, drill, before)
}

func (r *Runner) setSilent(silent bool) {
	r.silent.Store(silent)
	r.opts.Silence(silent)
	r.opts.StatusChanged.Notify()
}
