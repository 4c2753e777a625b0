package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// Propose commits a command and returns its result. It fails with state.ErrNotLeader unless this node leads.
//
// After any error the command may still be committed, for example if leadership was lost or ctx ended during the call.
func (n *Node) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	data, err := cmd.Encode()
	if err != nil {
		return state.Result{}, fmt.Errorf("encode %s: %w", cmd.Name(), err)
	}
	for {
		future := n.raft().Apply(data, enqueueTimeout)
		err := await(ctx, future)
		if errors.Is(err, raft.ErrEnqueueTimeout) && ctx.Err() == nil {
			continue // slow writes block the log, and the command is not in it
		}
		if err != nil {
			return state.Result{}, fmt.Errorf("commit %s: %w", cmd.Name(), leaderError(err))
		}
		return future.Response().(state.Result), nil
	}
}

// Barrier waits until the leader's view includes everything that was committed before the call. Unlike Raft's own
// barrier it appends nothing: a leader's log has every committed entry, so it is enough to wait for those to be
// applied.
func (n *Node) Barrier(timeout time.Duration) error {
	target := n.log.last().lastChange
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := loop.Await(ctx, func() (bool, error) {
		if !n.Leads() {
			return false, state.ErrNotLeader
		}
		return n.View().Index >= target, nil
	}, n.Commits(), n.Elections())
	if err != nil {
		return fmt.Errorf("wait until entry %d is committed: %w", target, err)
	}
	return nil
}

// ConfirmLeadership waits until a quorum has responded to a heartbeat that was sent after the call. It appends nothing.
func (n *Node) ConfirmLeadership(ctx context.Context) error {
	if err := await(ctx, n.raft().VerifyLeader()); err != nil {
		return fmt.Errorf("confirm leadership: %w", leaderError(err))
	}
	return nil
}

// announceCommits makes the leader append an empty entry after each change of its view, which tells the followers that the
// change is committed. The library otherwise tells them only after commitTimeout, and a short timeout would cause most of
// an idle cluster's load.
func (n *Node) announceCommits() {
	committed := loop.Subscribe(n.Commits())
	var announced uint64
	for {
		select {
		case <-n.transport.ctx.Done():
			return
		case <-committed:
			if index := n.View().Index; index > announced && n.raft().State() == raft.Leader {
				announced = index
				// This loop must not wait for the entry's commit. That would delay the next empty entry, and a change of the
				// voters could then queue behind it; see AwaitReplication.
				n.goroutines.Go(func() { n.appendEmptyEntry(n.transport.ctx) })
			}
		}
	}
}

// appendEmptyEntry appends an empty entry and waits for its commit. Raft refuses new entries during a leadership transfer, so
// the method retries until the transfer has ended. It ignores other errors, because Raft itself sends the commit index to the
// followers after commitTimeout.
func (n *Node) appendEmptyEntry(ctx context.Context) {
	for {
		err := await(ctx, n.raft().Barrier(enqueueTimeout))
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) || !loop.Sleep(ctx, barrierRetry) {
			return
		}
	}
}
