package consensus

import (
	"context"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// Replica is what a node has of the replicated log. A [Node] is one.
type Replica interface {
	View() *state.State         // the newest state that is known to be committed
	CaughtUp() bool             // whether the view has everything that the log had at the start
	NewestConfig() uint64       // the newest voter configuration in the log, committed or not
	LastPersisted() LogPosition // what is on this node's disk
	MayPromise() bool           // whether this node is a member, and its disk lost nothing as far as is known
	Leads() bool                // whether this node leads
	HasLeader() bool            // whether it hears a leader
	Commits() *loop.Topic       // the view has changed
	Elections() *loop.Topic     // another node leads, or none
}

// Proposer has commands committed, wherever the leader is.
type Proposer interface {
	// Propose returns an error about the attempt; Result.Err says whether the state refused the command. If it was committed, and only the
	// view does not have it yet, there is an error and a Result.Index.
	Propose(context.Context, state.Command) (state.Result, error)
}
