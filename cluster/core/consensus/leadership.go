package consensus

import (
	"context"
	"sync"
	"time"

	"vipd/cluster/loop"
)

const (
	barrierTimeout = time.Second
	barrierRetry   = 20 * time.Millisecond
)

// Elected is the part of [Node] that a [Leadership] needs.
type Elected interface {
	Leads() bool
	Term() uint64
	// Barrier waits until the view includes everything that was committed before this node's election.
	Barrier(timeout time.Duration) error
	Elections() *loop.Topic
}

// Leadership starts the leader's duties when this node is elected, and stops them when it loses leadership.
type Leadership struct {
	raft   Elected
	duties []func(context.Context) error
	wake   chan struct{}
}

// NewLeadership returns a Leadership for the given duties. Each must run until its context ends.
func NewLeadership(raft Elected, duties ...func(context.Context) error) *Leadership {
	return &Leadership{raft: raft, duties: duties, wake: loop.Subscribe(raft.Elections())}
}

// Run follows elections until ctx ends.
func (l *Leadership) Run(ctx context.Context) error {
	loop.Run(ctx, l.wake, func() time.Duration {
		term := l.raft.Term()
		if !l.raft.Leads() {
			return loop.UntilTick()
		}
		if err := l.raft.Barrier(barrierTimeout); err != nil {
			return barrierRetry
		}
		l.lead(ctx, term)
		return 0
	})
	return nil
}

// lead runs the duties for as long as this node leads in the given term.
func (l *Leadership) lead(ctx context.Context, term uint64) {
	ctx, cancel := context.WithCancel(ctx)
	var duties sync.WaitGroup
	defer duties.Wait()
	defer cancel()
	for _, run := range l.duties {
		duties.Go(func() { _ = run(ctx) }) // a duty's only error is the end of ctx
	}
	loop.Run(ctx, l.wake, func() time.Duration {
		if !l.raft.Leads() || l.raft.Term() != term {
			cancel()
		}
		return loop.UntilTick()
	})
}
