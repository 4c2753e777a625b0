// Package history writes into the Raft log what only this node knows about the past. No failover waits for it.
//
// The [Recorder] adds events to the cluster's history: how long a group was down, what fails on this host, and commands
// that concerned this node alone. [Outages] measures the downtime from the snapshots of package status. The
// [Explainer] says why this node has lost groups, and the [ScriptLog] remembers which hooks have run during a drill.
package history

import (
	"context"
	"log/slog"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/status"
)

// Lease is the part of [lease.Manager] that this package reads.
type Lease interface {
	Status() lease.Status
	Changes() *loop.Topic
}

// Options configure a [History].
type Options struct {
	Self     state.Identity
	Replica  consensus.Replica
	Proposer consensus.Proposer
	Lease    Lease
	Gate     *lease.Gate
	Clock    platform.Clock
	Log      *slog.Logger
	Health   *health.Store
	// Snapshot returns the input of a snapshot.
	Snapshot func() status.Input
	// ActiveChanged is notified when the groups that this node serves have changed.
	ActiveChanged *loop.Topic
}

// History combines the components of this package. It implements [control.Observer].
type History struct {
	*Recorder
	*ScriptLog

	outages   *Outages
	explainer *consensus.Syncer
}

// New returns a History that records nothing before Run.
func New(o Options) *History {
	node := o.Self.Node
	lastLoss := func() lease.QuorumLoss { return o.Lease.Status().LastLoss }
	outages := NewOutages(OutagesOptions{
		Node: node, Clock: o.Clock, Snapshot: o.Snapshot, LastLoss: lastLoss, LastLapse: o.Gate.LastLapse,
		Triggers: []*loop.Topic{o.Health.Changed.Later(), o.ActiveChanged.Later(), o.Gate.Changed.Later()},
	})
	explainer := &Explainer{Self: o.Self, Health: o.Health, LastLoss: lastLoss}
	return &History{
		Recorder: NewRecorder(RecorderOptions{
			Node:     node,
			Log:      o.Log,
			Replica:  o.Replica,
			Proposer: o.Proposer,
			Health:   o.Health,
			Outages:  outages,
		}),
		ScriptLog: NewScriptLog(node, o.Replica.View),
		outages:   outages,
		explainer: consensus.NewSyncer(consensus.SyncerOptions{
			Node:     node,
			Log:      o.Log,
			Replica:  o.Replica,
			Proposer: o.Proposer,
			Due:      explainer.Due,
			Triggers: []*loop.Topic{o.Lease.Changes()},
		}),
	}
}

// Run records events until ctx ends.
func (h *History) Run(ctx context.Context) error {
	return loop.RunAll(ctx, h.Recorder.Run, h.outages.Run, h.explainer.Run)
}
