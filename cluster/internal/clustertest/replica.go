package clustertest

import (
	"context"
	"sync/atomic"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// Replica is a fake consensus.Replica whose state the test sets. It applies proposed commands immediately.
type Replica struct {
	view               atomic.Pointer[state.State]
	leads, leader      atomic.Bool
	commits, elections loop.Topic
}

// ReplicaOf returns a Replica with the given state and no leader.
func ReplicaOf(view *state.State) *Replica {
	r := &Replica{}
	r.view.Store(view)
	return r
}

// Set replaces the state.
func (r *Replica) Set(view *state.State) {
	r.view.Store(view)
	r.commits.Notify()
}

// Elect sets whether there is a leader, and whether this node is the leader.
func (r *Replica) Elect(leader, self bool) {
	r.leader.Store(leader)
	r.leads.Store(self)
	r.elections.Notify()
}

// Propose implements consensus.Proposer.
func (r *Replica) Propose(_ context.Context, cmd state.Command) (state.Result, error) {
	view := r.View()
	next, result := view.Apply(view.Index+1, cmd)
	r.Set(next)
	return result, nil
}

// View implements consensus.Replica.
func (r *Replica) View() *state.State { return r.view.Load() }

// CaughtUp implements consensus.Replica.
func (r *Replica) CaughtUp() bool { return true }

// NewestConfig implements consensus.Replica.
func (r *Replica) NewestConfig() uint64 { return r.View().Voters.Index }

// MayPromise implements consensus.Replica.
func (r *Replica) MayPromise() bool { return true }

// LastPersisted implements consensus.Replica.
func (r *Replica) LastPersisted() consensus.LogPosition { return consensus.LogPosition{} }

// Leads implements consensus.Replica.
func (r *Replica) Leads() bool { return r.leads.Load() }

// HasLeader implements consensus.Replica.
func (r *Replica) HasLeader() bool { return r.leader.Load() }

// Commits implements consensus.Replica.
func (r *Replica) Commits() *loop.Topic { return &r.commits }

// Elections implements consensus.Replica.
func (r *Replica) Elections() *loop.Topic { return &r.elections }
