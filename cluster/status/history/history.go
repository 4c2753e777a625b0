// Package history writes into the Raft log what only this node knows about the past. No failover waits for it.
//
// The [Recorder] adds events to the cluster's history: how long a group was down, what fails on this host, and commands
// that concerned this node alone. The [Observer] measures the downtime, with the help of the [HolderProbe]. The
// [Explainer] says why this node has lost groups, and the [ScriptLog] remembers which hooks have run during a drill.
package history

import (
	"context"
	"log/slog"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/probe"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// Lease is the part of [lease.Manager] that this package reads.
type Lease interface {
	Status() lease.Status
	Changes() *loop.Topic
	SinceLastRenewal(node string) time.Duration
}

// Options configure a [History].
type Options struct {
	Self     state.Identity
	Replica  consensus.Replica
	Proposer consensus.Proposer
	Lease    Lease
	Clock    platform.Clock
	Log      *slog.Logger
	Health   *health.Store
	Resolver probe.Resolver
	// OutagesChanged is notified when the result of [Observer.Outages] changes.
	OutagesChanged *loop.Topic
}

// History combines the components of this package. It implements [control.Observer].
type History struct {
	*Observer
	*Recorder
	*ScriptLog

	holderProbe *HolderProbe
	explainer   *consensus.Syncer
}

// New returns a History that records nothing before Run.
func New(o Options) *History {
	node := o.Self.Node
	observer := NewObserver(ObserverOptions{
		Node: node, Clock: o.Clock, Replica: o.Replica, OnChange: o.OutagesChanged.NotifyLater,
	})
	explainer := &Explainer{
		Self: o.Self, Health: o.Health, LastLoss: func() lease.QuorumLoss { return o.Lease.Status().LastLoss },
	}
	return &History{
		Observer: observer,
		Recorder: NewRecorder(RecorderOptions{
			Node:     node,
			Log:      o.Log,
			Replica:  o.Replica,
			Proposer: o.Proposer,
			Health:   o.Health,
			Observer: observer,
		}),
		ScriptLog: NewScriptLog(node, o.Replica.View),
		holderProbe: NewHolderProbe(HolderProbeOptions{
			Node:             node,
			Clock:            o.Clock,
			Replica:          o.Replica,
			Health:           o.Health,
			Resolver:         o.Resolver,
			Observer:         observer,
			SinceLastRenewal: o.Lease.SinceLastRenewal,
		}),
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
	return loop.RunAll(ctx, h.Recorder.Run, h.holderProbe.Run, h.explainer.Run)
}
