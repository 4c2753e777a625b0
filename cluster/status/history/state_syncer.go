package history

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// A rejected command is still a log entry, which every member stores. Without a backoff, a lasting rejection would fill
// all disks.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// Lease is the part of [lease.Manager] that a StateSyncer uses.
type Lease interface {
	Status() lease.Status
	Changes() *loop.Topic
	ExtensionOver() bool
	LongestGrant() time.Duration
}

// Holdings is the part of [serving.Reconciler] that a StateSyncer uses.
type Holdings interface {
	Unrecorded(view *state.State) []state.Move
	ActiveChanged() *loop.Topic
}

// StateSyncerOptions configure a StateSyncer.
type StateSyncerOptions struct {
	Self     state.Identity
	Clock    platform.Clock
	Log      *slog.Logger
	Replica  consensus.Replica
	Proposer consensus.Proposer
	Reports  *health.Reports
	Lease    Lease
	Holdings Holdings
}

// StateSyncer brings the replicated state in line with what this node is doing: that its daemon runs, which groups it has
// taken over, and why it lost others. A failover does not wait for any of that.
type StateSyncer struct {
	opts     StateSyncerOptions
	wake     chan struct{}
	elected  chan struct{}
	stopping atomic.Bool

	// The following are used only by Run.
	explained *state.State // the last state whose history needed no explanation from this node
	backoff   time.Duration
}

// NewStateSyncer returns a StateSyncer that proposes nothing until Run is called.
func NewStateSyncer(opts StateSyncerOptions) *StateSyncer {
	elections := opts.Replica.Elections()
	return &StateSyncer{
		opts:    opts,
		elected: loop.Subscribe(elections),
		wake: loop.Subscribe(
			opts.Replica.Commits().Later(), elections, opts.Holdings.ActiveChanged().Later(), opts.Lease.Changes()),
	}
}

// SetStopping suspends or resumes the syncer. The caller suspends it before recording that the daemon stops; otherwise the
// syncer would register the daemon again.
func (s *StateSyncer) SetStopping(stopping bool) { s.stopping.Store(stopping) }

// Run proposes commands until ctx ends.
func (s *StateSyncer) Run(ctx context.Context) error {
	loop.Run(ctx, s.wake, func() time.Duration { return s.step(ctx) })
	return nil
}

func (s *StateSyncer) step(ctx context.Context) time.Duration {
	view := s.opts.Replica.View()
	cmd := s.due(view)
	if cmd == nil {
		s.backoff = 0
		return loop.UntilTick()
	}
	err := consensus.ProposeAndWait(ctx, s.opts.Replica, s.opts.Proposer, s.opts.Self.Node, *cmd)
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Debug("command not accepted", "command", cmd.Name(), "error", err)
	}
	// A leader that lags behind this node may acknowledge the command as a duplicate, and leave the state unchanged.
	if err == nil && s.opts.Replica.View() != view {
		s.backoff = 0
		return 0
	}

	s.backoff = min(max(2*s.backoff, minBackoff), maxBackoff)
	select {
	case <-time.After(s.backoff):
	case <-s.elected: // after a reboot, no address is served until a quorum has registered
	case <-ctx.Done():
	}
	return 0
}

// due returns the next command to propose, or nil if the state is up to date.
func (s *StateSyncer) due(view *state.State) *state.Command {
	self := s.opts.Self
	me := self.EntryIn(view)
	status := s.opts.Lease.Status()
	switch {
	case me == nil || me.Leaving || s.stopping.Load() || status.Replaced || self.MustBeAdmitted(me):
		return nil
	case me.Incarnation != self.Incarnation:
		return &state.Command{Started: &state.Started{
			Process:   state.Process{Node: me.Name, Incarnation: self.Incarnation},
			DataDirID: self.DataDirID,
			Previous:  me.Incarnation,
			Why:       status.LastLoss.Why,
		}}
	case me.ExtendedLease != 0 && s.opts.Lease.ExtensionOver():
		return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name}}
	case view.AwaitsProfileConfirmation(me) && s.opts.Lease.ExtensionOver():
		return &state.Command{ConfirmProfile: &state.ConfirmProfile{Node: me.Name, ProfileIndex: view.ProfileIndex}}
	}

	// The leader may have declared this node failed during a restart-hold, which erases the hold from the state. Every
	// leader must still know the longest lease that is in effect.
	if granted := s.opts.Lease.LongestGrant(); granted > view.MaxLeaseInUse() {
		roundedUp := min(granted.Truncate(time.Second)+time.Second, state.MaxLease)
		return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name, Lease: roundedUp}}
	}
	if moves := s.opts.Holdings.Unrecorded(view); len(moves) > 0 {
		return &state.Command{Assign: &state.Assign{Moves: moves}}
	}
	if view == s.explained || !view.IsUnexplained(me.Name) {
		s.explained = view
		return nil
	}
	if why := s.explanation(status.LastLoss); why.Cause != "" {
		return &state.Command{Explain: &state.Explain{Why: why}}
	}
	return nil
}

// explanation returns why other nodes have recently taken over groups from this one. It returns the zero Reason while the
// node has no quorum, because the cause is not certain until then.
func (s *StateSyncer) explanation(loss lease.QuorumLoss) state.Reason {
	switch {
	case loss.Why.Cause != "" && loss.Until == 0:
		return state.Reason{}
	case loss.EndedWithin(s.opts.Clock.Now(), time.Minute):
		return loss.Why
	}
	own, _ := s.opts.Reports.Of(s.opts.Self.Node)
	detail := cmp.Or(own.LinkProblem(), "it gave the group up")
	return state.Reason{Cause: state.NodeUnhealthy, Node: s.opts.Self.Node, Detail: detail}
}
