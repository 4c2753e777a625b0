package admin

import (
	"context"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/health"
	"vipd/cluster/control/leader"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/rotation"
	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/platform"
	"vipd/cluster/status"
	"vipd/cluster/uptime"
	"vipd/cluster/wiring"
	"vipd/storage"
)

// Member has the components of a running member that the handlers use. It is valid until the membership ends.
type Member struct {
	Self      state.Identity
	ClusterID string
	Clock     platform.Clock
	Replica   consensus.Replica
	Proposer  *proposer.Proposer
	Signer    *signing.Signer
	Health    *health.Store
	Nodes     leader.Nodes
	Keyring   *trust.Keyring
	Rotator   *rotation.Rotator
	Lease     Lease
	Hold      *lease.RestartHold
	Local     Local
	Waiter    Waiter
	Hosts     Hosts
}

// Lease is the part of [lease.Lease] that the handlers use.
type Lease interface {
	HasLease() bool
	Status() lease.Status
}

// Local provides what only this node knows or can do. [wiring.Member] implements it and documents the methods.
type Local interface {
	SnapshotInput() status.Input
	Specification() (state.Specification, error)
	ActiveGroups() map[string]uint64
	ReleaseGroups(ctx context.Context, progress api.Progress) error
	FenceTimeLeft() time.Duration
	KeptUntil() uptime.Instant
	AdoptionPending() bool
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

// report returns the newest report of a node.
func (m *Member) report(node string) health.Report { return m.Health.Cluster().Report(node) }

// fitness returns the health of all nodes in a state.
func (m *Member) fitness(view *state.State) placement.Health { return m.fitnessIf(view, nil) }

// fitnessIf returns the health that the nodes would have in a state, if change were applied to each report.
func (m *Member) fitnessIf(view *state.State, change func(node string, report *health.Report)) placement.Health {
	return m.Nodes.Health(m.Health.Cluster().Assuming(view, change))
}

// awaitMembers waits briefly for a condition on the members' reports, so that a hung member cannot block a command.
func (m *Member) awaitMembers(ctx context.Context, condition func(*state.State) bool) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	_ = m.Waiter.WaitFor(ctx, condition)
}

// reportTimeout is how long awaitMembers waits. A node that has just started reports within a second.
const reportTimeout = 2 * time.Second
