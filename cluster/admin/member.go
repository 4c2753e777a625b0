package admin

import (
	"context"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/health"
	"vipd/cluster/control/leader"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/platform"
	"vipd/cluster/status"
	"vipd/cluster/wiring"
	"vipd/storage"
)

// Member has the components of a running member that the handlers use. It is valid until the membership ends.
type Member struct {
	Self      state.Identity
	ClusterID string
	Clock     platform.Clock
	Replica   consensus.Replica
	Proposer  *leader.Proposer
	Reports   *health.Reports
	Nodes     leader.Nodes
	Keyring   *trust.Keyring
	Rotator   *leader.Rotator
	Lease     Lease
	Local     Local
	Waiter    Waiter
	Hosts     Hosts
}

// Lease is the part of [lease.Manager] that the handlers use.
type Lease interface {
	HasLease() bool
	Status() lease.Status
	ExtendUntil(end promise.Instant)
	AdoptionPending() bool
}

// Local provides the facts that only this node knows. [wiring.Member] implements it and documents the methods.
type Local interface {
	SnapshotInput() status.Input
	ActiveGroups() map[string]uint64
	FenceTimeLeft() time.Duration
	DroppedPackets() map[string]uint64
	TokenPeers() []storage.Peer
}

// Waiter waits for changes of the cluster. [wiring.Member] implements it and documents the methods.
type Waiter interface {
	WaitFor(ctx context.Context, wanted func(*state.State) bool) error
	CatchUpAfterStart(ctx context.Context) error
	ReportRestartHolds(voter string, progress api.Progress)
}

// Hosts sends requests to any host of the cluster. [wiring.Member] implements it and documents the methods.
type Hosts interface {
	PreflightOn(ctx context.Context, n *state.Node, request wiring.PreflightRequest) (wiring.PreflightResult, error)
	DrillHooksOn(ctx context.Context, n *state.Node, drill uint64) ([]api.HookRun, error)
}
