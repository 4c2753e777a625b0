// Package drill rehearses the failure of a node on a live cluster.
//
// An operator's request commits a [state.StartDrill]. The [Runner] on the named node then drops that node's outgoing
// lease renewals for a few seconds. What follows is an ordinary failover: the node's fence closes, the voters' grants
// expire, and the successors take over. Packages lease and promise know nothing of drills; to them, datagrams are lost.
//
// The node stays a voter and keeps reporting, so the drill never costs the cluster its quorum. While
// [state.Node.Drill] is set:
//
//   - The history attributes the failover to the drill, and it does not count as flapping.
//   - The node's missing renewals are not reported as a fault of the node or of the network.
//   - The node takes a group back only if no other node can serve it.
//   - The [ScriptLog] of every node records the hooks that run.
//
// The Runner ends the drill by itself, so nothing depends on the process or the node that requested it.
package drill

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

const (
	// takeoverTime is how long the node keeps suppressing its renewals after its lease has expired. It bounds the downtime if no
	// successor takes over.
	takeoverTime = 2 * time.Second
	// probeTime is how long other nodes take to find out that an address is unreachable on its new holder.
	probeTime = 4 * time.Second
	// settleTimeout is how long a drill waits for its groups to be served again, in addition to their prepare scripts.
	settleTimeout = 15 * time.Second
	// retryInterval is the time between two attempts to record the end of a drill.
	retryInterval = time.Second
)

// Duration returns how long a drill should suspend a node's renewals.
func Duration(profile state.Profile) time.Duration { return profile.Lease + takeoverTime }

// Timeout returns how long a drill of some groups lasts at most, provided that the cluster keeps its quorum.
func Timeout(view *state.State, groups []string) time.Duration {
	var longestPrepare time.Duration
	for _, name := range groups {
		if g := view.Groups[name]; g != nil && g.Prepare != nil {
			longestPrepare = max(longestPrepare, g.Prepare.Timeout)
		}
	}
	return Duration(view.Profile) + longestPrepare + probeTime + settleTimeout
}

// Options configure a [Runner].
type Options struct {
	Self     state.Identity
	Log      *slog.Logger
	Replica  consensus.Replica
	Proposer consensus.Proposer
	// Peers delivers the messages that the Runner does not drop.
	Peers lease.Sender
}

// Runner carries out the drills of this node. It is a [lease.Sender], and the lease manager must send through it.
type Runner struct {
	opts        Options
	wake        chan struct{}
	suppressing atomic.Bool
	done        uint64 // the index of the last drill that was carried out; used only by Run
}

// NewRunner returns a Runner that passes all messages on until Run sees a drill.
func NewRunner(opts Options) *Runner {
	return &Runner{opts: opts, wake: loop.Subscribe(opts.Replica.Commits().Later())}
}

// Send passes a message on, unless it is a renewal that a drill suppresses.
func (r *Runner) Send(to string, message promise.Message) {
	if _, isRenewal := message.(promise.RenewMessage); isRenewal && r.Suppressing() {
		return
	}
	r.opts.Peers.Send(to, message)
}

// Suppressing reports whether a drill is suppressing this node's renewals now.
func (r *Runner) Suppressing() bool { return r.suppressing.Load() }

// Run carries out drills until ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	loop.Run(ctx, r.wake, func() time.Duration { return r.step(ctx) })
	return nil
}

func (r *Runner) step(ctx context.Context) time.Duration {
	drill := r.ownDrill(r.opts.Replica.View())
	if drill == nil {
		return loop.UntilWoken
	}
	if drill.Index != r.done {
		r.done = drill.Index
		r.carryOut(ctx, drill)
	}
	end := state.Command{EndDrill: &state.EndDrill{Index: drill.Index}}
	if err := consensus.ProposeAndWait(ctx, r.opts.Replica, r.opts.Proposer, r.opts.Self.Node, end); err != nil {
		r.opts.Log.Debug("cannot record the end of the drill", "error", err)
		loop.Sleep(ctx, retryInterval)
		return 0
	}
	r.opts.Log.Info("drill ended")
	return retryInterval
}

// ownDrill returns the drill of this process, or nil. A new process does not repeat the drill of its predecessor.
func (r *Runner) ownDrill(view *state.State) *state.Drill {
	self := r.opts.Self.EntryIn(view)
	if self == nil || self.Incarnation != r.opts.Self.Incarnation {
		return nil
	}
	return self.Drill
}

// carryOut suspends the renewals, and returns when the outcome of the drill is known.
func (r *Runner) carryOut(ctx context.Context, drill *state.Drill) {
	view := r.opts.Replica.View()
	ctx, cancel := context.WithTimeout(ctx, Timeout(view, drill.Groups))
	defer cancel()

	r.opts.Log.Warn("drill started; suspending lease renewals", "for", drill.Duration, "groups", drill.Groups)
	r.suppressing.Store(true)
	resume := time.NewTimer(drill.Duration)
	defer resume.Stop()
	observed := make(chan struct{})
	go func() {
		defer close(observed)
		r.observe(ctx, drill, isProbed(view, drill.Groups))
	}()

	select {
	case <-resume.C:
	case <-ctx.Done():
	}
	r.suppressing.Store(false)
	r.opts.Log.Info("drill: resuming lease renewals")
	<-observed
}

// observe returns when the drill's groups are served again and the probes have had time to test them, or when ctx ends.
func (r *Runner) observe(ctx context.Context, drill *state.Drill, probed bool) {
	settled := func() (bool, error) {
		view := r.opts.Replica.View()
		return r.ownDrill(view) == nil || allServed(view, drill), nil
	}
	commits := r.opts.Replica.Commits().Later()
	if loop.Await(ctx, settled, commits) == nil && probed && loop.Sleep(ctx, probeTime) {
		_ = loop.Await(ctx, settled, commits) // A failed probe moves the group again. A timeout just ends the drill.
	}
}

// allServed reports whether the holder of each group of a drill has begun to serve it since the drill started.
func allServed(view *state.State, drill *state.Drill) bool {
	servedAt := map[string]uint64{} // the generation, by group
	for _, e := range drill.Events(view) {
		if !e.ServedSince().IsZero() {
			servedAt[e.Group] = e.Generation
		}
	}
	return !slices.ContainsFunc(drill.Groups, func(group string) bool {
		a := view.Assignments[group]
		return a != nil && servedAt[group] != a.Generation
	})
}

func isProbed(view *state.State, groups []string) bool {
	return slices.ContainsFunc(groups, func(name string) bool { return view.Groups[name] != nil && view.Groups[name].Probe })
}
