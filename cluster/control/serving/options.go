package serving

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"vipd/bond"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/connections"
)

// Lease is the part of [lease.Lease] that this package uses.
type Lease interface {
	Claim([]lease.Want)
	Challenged() map[netip.Addr]bool
	Status() lease.Status
}

// RestartHold says whether addresses stay during a restart; see [lease.RestartHold].
type RestartHold interface {
	Kept() bool
	AdoptionPending() bool
}

// Gate is the part of [lease.Gate] that this package reads.
type Gate interface {
	Granted() map[netip.Addr]lease.Grant
}

// Server puts addresses on the host, like [lease.Server].
type Server interface {
	Withheld() (addresses map[netip.Addr]bool, ok bool)
	Serve(wanted []vip.Address) lease.Update
	Recheck()
	OnHost() []vip.Address
	Announce([]vip.Address)
	Conflicts() []announce.Conflict
}

// Host describes the host's network configuration, like [vip.Host].
type Host interface {
	Foreign() ([]vip.Address, error)
	Interfaces() (map[string]vip.Interface, error)
	Gateways() ([]netip.Addr, error)
	Watch(ctx context.Context, changed chan<- struct{}) error
}

// Fallback is the part of [vrrprouter.Fallback] that this package uses.
type Fallback interface {
	Step() time.Duration
	Priorities() vrrprouter.Priorities
}

// Options configure a [Reconciler].
type Options struct {
	Self        state.Identity
	Clock       platform.Clock
	Log         *slog.Logger
	Health      *health.Store
	Lease       Lease
	RestartHold RestartHold
	Gate        Gate
	Server      Server
	Host        Host
	Fallback    Fallback
	Routers     *vrrprouter.Manager
	Scripts     Scripts
	Prepared    Prepared
	Systemd     platform.Systemd
	Permits     Permits
	// Inherited are the addresses that the previous process guarded, sorted.
	Inherited []netip.Addr
	// GuardedByAll reports whether all other live members know the specification with this index.
	GuardedByAll func(view *state.State, specIndex uint64) bool
	// MaxDowntime is like [lease.Renewals.MaxDowntime].
	MaxDowntime func(node string) time.Duration
	// LastLoss returns this node's current or most recent loss of quorum.
	LastLoss func() explain.QuorumLoss
	// LinkHealth returns the state of an interface and of the ports below it.
	LinkHealth func(name string) bond.Health
	// RunChecks is [check.Monitor.Once].
	RunChecks func(context.Context, []state.Check) map[string]check.Status
	// RunCheckOn is [check.Peers.Retest].
	RunCheckOn func(ctx context.Context, node string, c state.Check) (passes bool, err error)
	// ForgetStreams is like [connections.ForgetStreams].
	ForgetStreams func(context.Context, map[netip.Addr]connections.Stale) (int, error)
	// RecordTakeovers adds takeovers to the cluster's history. It must not block.
	RecordTakeovers func([]Takeover)
	// Triggers are notified when the state, or something that one of the above returns, has changed.
	Triggers []*loop.Topic
	// StatusChanged is notified when the result of [Reconciler.Status] changes.
	StatusChanged *loop.Topic
}
