// Package leader has what the leader decides, and how the other nodes take part in it.
//
// [Leadership] starts and ends the leader's duties with each election: the [Scheduler] notes which members fell silent and
// assigns groups to nodes, the [VoterSelection] makes Raft's configuration follow the members, and the [Rotator] replaces the
// cluster's secret. [Transfer] passes the leadership to a voter that would lead better.
//
// On every node, the [Proposer] gets commands into the log, each once, and [Membership] finds out whether the node is a member and may
// vote.
package leader

import (
	"context"
	"sync"
	"time"

	"vipd/cluster/loop"
)

const (
	barrierLimit = time.Second
	barrierRetry = 20 * time.Millisecond
)

// Raft is the part of consensus that a [Leadership] needs.
type Raft interface {
	Leads() bool
	Term() uint64
	// Barrier returns when everything that was committed before this node's election is in its view.
	Barrier(limit time.Duration) error
	Elections() *loop.Topic
}

// Leadership starts what only the leader does when this node is elected, and stops it when this node no longer leads.
type Leadership struct {
	raft   Raft
	duties []func(context.Context) error
	wake   chan struct{}
}

// NewLeadership returns a Leadership for these duties. Each returns when its context ends.
func NewLeadership(raft Raft, duties ...func(context.Context) error) *Leadership {
	return &Leadership{raft: raft, duties: duties, wake: loop.Subscribe(raft.Elections())}
}

// Run follows elections until ctx ends.
func (l *Leadership) Run(ctx context.Context) error {
	loop.Run(ctx, l.wake, func() time.Duration {
		term := l.raft.Term()
		if !l.raft.Leads() {
			return loop.UntilTick()
		}
		if err := l.raft.Barrier(barrierLimit); err != nil {
			return barrierRetry
		}
		l.lead(ctx, term)
		return 0
	})
	return nil
}

// lead runs the duties for as long as this node leads in a term.
func (l *Leadership) lead(ctx context.Context, term uint64) {
	ctx, end := context.WithCancel(ctx)
	var duties sync.WaitGroup
	defer duties.Wait()
	defer end()
	for _, run := range l.duties {
		duties.Go(func() { _ = run(ctx) }) // they end with ctx, and with no other error
	}
	loop.Run(ctx, l.wake, func() time.Duration {
		if !l.raft.Leads() || l.raft.Term() != term {
			end()
		}
		return loop.UntilTick()
	})
}
