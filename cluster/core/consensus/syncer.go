package consensus

import (
	"context"
	"log/slog"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// A rejected command is still a log entry, which every member stores. Without a backoff, a lasting rejection would fill
// all disks.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// SyncerOptions configure a [Syncer].
type SyncerOptions struct {
	Node     string // the name of this node
	Log      *slog.Logger
	Replica  Replica
	Proposer Proposer
	// Due returns the command that a state lacks, or nil.
	Due func(*state.State) *state.Command
	// Triggers are notified when the result of Due may have changed, apart from commits and time.
	Triggers []*loop.Topic
}

// Syncer keeps the replicated state up to date with facts that only this node knows. It proposes whatever is due until
// nothing is.
type Syncer struct {
	options SyncerOptions
	wake    chan struct{}
	elected chan struct{}
	backoff time.Duration
}

// NewSyncer returns a Syncer that proposes nothing before Run.
func NewSyncer(o SyncerOptions) *Syncer {
	return &Syncer{
		options: o,
		elected: loop.Subscribe(o.Replica.Elections()),
		wake:    loop.Subscribe(append(o.Triggers, o.Replica.Commits().Later(), o.Replica.Elections())...),
	}
}

// Run proposes commands until ctx ends.
func (s *Syncer) Run(ctx context.Context) error {
	loop.Run(ctx, s.wake, func() time.Duration { return s.step(ctx) })
	return nil
}

func (s *Syncer) step(ctx context.Context) time.Duration {
	view := s.options.Replica.View()
	cmd := s.options.Due(view)
	if cmd == nil {
		s.backoff = 0
		return loop.UntilTick()
	}
	err := ProposeAndWait(ctx, s.options.Replica, s.options.Proposer, s.options.Node, *cmd)
	if err != nil && ctx.Err() == nil {
		s.options.Log.Debug("command not accepted", "command", cmd.Name(), "error", err)
	}
	// A leader that lags behind this node may acknowledge the command as a duplicate, and leave the state unchanged.
	if err == nil && s.options.Replica.View() != view {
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
