package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// leaderRetry is the pause before this node looks for the leader again.
const leaderRetry = 20 * time.Millisecond

// AskLeader returns the leader's answer to a call. If this node leads, that is the result of here, otherwise that of the
// leader's method. It tries again while there is no leader, or while the node that was asked no longer leads, until ctx
// ends.
func CallLeader[In, Out any](ctx context.Context, p *Proposer, method string, in In, here func(context.Context, In) (Out, error)) (out Out, err error) {
	err = p.onLeader(ctx,
		func(ctx context.Context) (err error) { out, err = here(ctx, in); return err },
		func(ctx context.Context, address string) error { return p.Calls.Call(ctx, address, method, in, &out) })
	return out, err
}

// onLeader runs here if this node leads, and call with the leader's address if another one does; see AskLeader.
func (p *Proposer) onLeader(ctx context.Context, here func(context.Context) error, call func(ctx context.Context, address string) error) error {
	var last error
	for {
		err := p.tryLeader(ctx, here, call)
		var refused *trust.CallError
		if err == nil || !errors.Is(err, state.ErrNotLeader) && (errors.As(err, &refused) || ctx.Err() == nil && p.Raft.Leads()) {
			return err
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if !loop.Sleep(ctx, leaderRetry) {
			return fmt.Errorf("no leader accepted it: %w", errors.Join(last, ctx.Err()))
		}
	}
}

func (p *Proposer) tryLeader(ctx context.Context, here func(context.Context) error, call func(context.Context, string) error) error {
	leads := p.Raft.Leads()
	name, address := p.Raft.Leader()
	switch {
	case leads:
		name = p.Node
	case name == "" || name == p.Node:
		return fmt.Errorf("%w, and knows no node that does, which takes a majority of the voters; `vipctl status` says what is missing", state.ErrNotLeader)
	}
	attempt, end := p.whileLeads(ctx, name)
	defer end()
	var err error
	if leads {
		err = here(attempt)
	} else {
		err = call(attempt, address)
	}
	if err != nil && attempt.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: it was %s when it was asked: %w", state.ErrNotLeader, name, err)
	}
	return err
}

// whileLeads returns a context that ends when this node learns that leader does not lead any more. A leader that is
// suspended, or whose disk hangs, does not answer, and its successor is elected long before it does.
func (p *Proposer) whileLeads(ctx context.Context, leader string) (context.Context, context.CancelFunc) {
	attempt, end := context.WithCancel(ctx)
	go func() {
		defer end()
		_ = p.WaitFor(attempt, func(*state.State) bool {
			name, _ := p.Raft.Leader()
			return name != leader && name != "" || leader == p.Node && !p.Raft.Leads()
		})
	}()
	return attempt, end
}
