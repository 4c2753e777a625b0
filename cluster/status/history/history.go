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
	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/status"
)

// Options configure a [History].
type Options struct {
	Self     state.Identity
	Replica  consensus.Replica
	Proposer consensus.Proposer
	Losses   *explain.Tracker
	Clock    platform.Clock
	Log      *slog.Logger
	Health   *health.Store
	// Snapshot returns the input of a snapshot.
	Snapshot func() status.Input
	// LeaseChanged and GateChanged are the topics of [lease.Lease] and [lease.Gate].
	LeaseChanged, GateChanged *loop.Topic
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
	outages := NewOutages(OutagesOptions{
		Node: node, Clock: o.Clock, Snapshot: o.Snapshot, LastLoss: o.Losses.LastLoss, LastLapse: o.Losses.LastLapse,
		Triggers: []*loop.Topic{o.Health.Changed.Later(), o.ActiveChanged.Later(), o.GateChanged.Later(), o.Losses.Lapsed.Later()},
	})
	explainer := &Explainer{Self: o.Self, Health: o.Health, LastLoss: o.Losses.LastLoss}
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
			Triggers: []*loop.Topic{o.LeaseChanged},
		}),
	}
}

// Run records events until ctx ends.
func (h *History) Run(ctx context.Context) error {
	return loop.RunAll(ctx, h.Recorder.Run, h.outages.Run, h.explainer.Run)
}
