package hold

import (
	"context"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/state"
)

// RoutedLease has the kernel silence this host's routing daemon when the lease of a `routed` group ends here. Then the
// routers soon send the group's packets elsewhere, even if vipd and the routing daemon hang. A host that has no such group
// may always announce its routes, because it may reach the other members by them.
type RoutedLease struct {
	health.Base
	fence     *lease.Gate
	addresses *Reconciler
	kernel    machine.Kernel
	wake      chan struct{}
}

// NewRoutedLease returns a RoutedLease. It starts nothing.
func NewRoutedLease(b health.Base, fence *lease.Gate, addresses *Reconciler, kernel machine.Kernel) *RoutedLease {
	return &RoutedLease{Base: b, fence: fence, addresses: addresses, kernel: kernel, wake: loop.Subscribe(b.Raft.Commits().Later(), &addresses.Changed)}
}

// Run renews the permission until ctx ends. Then the routing daemon may announce without limit, unless the addresses stay for
// a restart.
func (r *RoutedLease) Run(ctx context.Context) error {
	if !r.fence.Enforced() {
		return nil
	}
	limited := true // perhaps by the previous process
	loop.Run(ctx, r.wake, func() time.Duration {
		view := r.Raft.View()
		switch {
		case len(view.Catalog().Routed) > 0:
			limited = true
			if left := r.left(view); left > 0 {
				r.limit(left)
			}
			return view.Profile.Renew
		case limited && view.Index > 0:
			limited = false
			r.limit(0)
		}
		return time.Hour
	})
	if limited && !r.fence.Kept() {
		r.limit(0)
	}
	return nil
}

// left returns for how long this host may announce what it has.
func (r *RoutedLease) left(view *state.State) time.Duration {
	for name := range r.addresses.Active().Groups {
		if g := view.Groups[name]; g != nil && g.Routed {
			return r.fence.Deadline().Sub(r.Clock.Now())
		}
	}
	return view.Profile.Lease
}

func (r *RoutedLease) limit(after time.Duration) {
	if err := r.kernel.LimitRouting(after); err != nil {
		r.Log.Error("routers may send packets of routed groups here for too long", "error", err)
	}
}
