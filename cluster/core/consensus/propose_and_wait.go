package consensus

import (
	"context"
	"errors"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// proposeTimeout is how long ProposeAndWait waits for a leader. After that, the command may be out of date.
const proposeTimeout = 2 * time.Second

// ProposeAndWait commits a command on behalf of node and waits until the local replica has applied it. It returns the
// reason if no leader accepted the command or the state rejected it.
//
// Only ctx limits the wait for the replica. A lagging node that returned earlier would find the same command still due
// and propose it again, and every member has to process each duplicate.
func ProposeAndWait(ctx context.Context, replica Replica, leader Proposer, node string, cmd state.Command) error {
	proposeCtx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	cmd.At = time.Now()
	cmd.By = node
	result, err := leader.Propose(proposeCtx, cmd)
	// Propose has waited for the replica too, but may have run out of time after the command was committed.
	if committed := result.Index != 0; err != nil && committed {
		applied := func() (bool, error) { return replica.View().Index >= result.Index, nil }
		err = loop.Await(ctx, applied, replica.Commits().Later())
	}
	return errors.Join(err, result.Err)
}
