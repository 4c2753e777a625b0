package hold

import (
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/lease"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
)

// idleKeeper is a lease manager that does not run. Tests set what it reports.
type idleKeeper struct {
	*lease.Manager
	clock   machine.Clock
	status  lease.Status
	started promise.Instant
	heardAt map[string]promise.Instant
}

func keeperOf(b health.Base) *idleKeeper {
	return keeperWith(b, lease.NewGate(b.Clock, lease.NoFence(), b.Log))
}

func keeperWith(b health.Base, gate *lease.Gate) *idleKeeper {
	m := lease.NewManager(lease.Options{
		Self: b.Self, Clock: b.Clock, Log: b.Log, Replica: b.Raft, Peers: b.Peers, Disk: &parttest.Ceiling{},
		RuntimeStore: &parttest.Memory{}, Gate: gate,
	})

	return &idleKeeper{Manager: m, clock: b.Clock, started: b.Clock.Now(), heardAt: map[string]promise.Instant{}}
}

func idle(k Keeper) *idleKeeper { return k.(*idleKeeper) }

func (k *idleKeeper) setInTouch(is bool) {
	k.status.Expiry = 0
	if is {
		k.status.Expiry = lease.Never
	}
}

func (k *idleKeeper) Status() lease.Status                  { return k.status }
func (k *idleKeeper) HasLease() bool                        { return k.SinceLeaseExpiry() < 0 }
func (k *idleKeeper) SinceLeaseExpiry() time.Duration       { return k.clock.Now().Sub(k.status.Expiry) }
func (k *idleKeeper) MaxDowntime(node string) time.Duration { return k.SinceLastRenewal(node) }

func (k *idleKeeper) SinceLastRenewal(node string) time.Duration {
	return k.clock.Now().Sub(max(k.started, k.heardAt[node]))
}
