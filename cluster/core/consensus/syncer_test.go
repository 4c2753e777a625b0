package consensus_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// refusingLeader rejects every command, and counts them.
type refusingLeader struct{ proposals int }

func (l *refusingLeader) Propose(context.Context, state.Command) (state.Result, error) {
	l.proposals++
	return state.Result{Err: errors.New("rejected")}, nil
}

func TestRejectedCommandsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := &refusingLeader{}
		s := consensus.NewSyncer(consensus.SyncerOptions{
			Node:     "a",
			Log:      clustertest.Quiet(),
			Replica:  clustertest.ReplicaOf(clustertest.ClusterOf(t, "a", "b")),
			Proposer: leader,
			Due:      func(*state.State) *state.Command { return new(clustertest.StartedCommand("a")) },
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		clustertest.Check(t, s.Run(ctx))
		if leader.proposals < 12 || leader.proposals > 20 {
			t.Errorf("%d proposals in a minute", leader.proposals)
		}
	})
}
