package consensus

import (
	"context"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// Replica is the read-only side of a [Node], which documents the methods.
type Replica interface {
	View() *state.State
	CaughtUp() bool
	NewestConfig() uint64
	LastPersisted() LogPosition
	MayPromise() bool
	Leads() bool
	HasLeader() bool
	Commits() *loop.Topic
	Elections() *loop.Topic
}

// Proposer commits commands through whichever node leads.
type Proposer interface {
	// Propose returns an error if the attempt failed; Result.Err says whether the state rejected the command. An error
	// together with a nonzero Result.Index means that the command is committed but not yet in the local view.
	Propose(context.Context, state.Command) (state.Result, error)
}
