package hook

import (
	"context"
	"log/slog"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// RoutingFenceOptions configure a [RoutingFence].
type RoutingFenceOptions struct {
	Log     *slog.Logger
	Replica consensus.Replica
	Holder  Holder
	// LimitRouting makes the kernel drop the host's BGP and BFD packets after a timeout. A timeout of 0 lifts the
	// limit.
	LimitRouting func(timeout time.Duration) error
	// LeaseLeft returns how much longer this host may serve its addresses.
	LeaseLeft func() time.Duration
	// KeptForRestart reports whether the addresses stay on the host when the daemon exits.
	KeptForRestart func() bool
}

// RoutingFence ties the host's BGP and BFD sessions to the lease while the host serves a routed group. When the lease
// expires, the routers withdraw the host's routes even if vipd and the routing daemon both hang.
//
// A host that serves no routed group has no limit, because its sessions may carry routes that are unrelated to vipd.
type RoutingFence struct {
	opts RoutingFenceOptions
	wake chan struct{}
}

// NewRoutingFence returns a RoutingFence that changes nothing before Run.
func NewRoutingFence(opts RoutingFenceOptions) *RoutingFence {
	return &RoutingFence{opts: opts, wake: loop.Subscribe(opts.Holder.ActiveChanged(), opts.Replica.Commits().Later())}
}

// Run renews the limit until ctx ends. It then lifts the limit, unless the addresses are kept for a restart.
func (f *RoutingFence) Run(ctx context.Context) error {
	limited := true // a previous process may have left a limit
	loop.Run(ctx, f.wake, func() time.Duration {
		view := f.opts.Replica.View()
		active := f.opts.Holder.Active().Groups
		switch {
		case active == nil:
			// The addresses of a previous process may still be on the host, so its limit stays.
		case servesRouted(view, active):
			limited = true
			if left := f.opts.LeaseLeft(); left > 0 {
				f.limit(left)
			}
			return view.Profile.Renew
		case limited:
			if !f.limit(0) {
				return loop.Tick
			}
			limited = false
		}
		return time.Hour
	})
	if limited && !f.opts.KeptForRestart() {
		f.limit(0)
	}
	return nil
}

// limit reports whether the kernel has accepted the timeout.
func (f *RoutingFence) limit(timeout time.Duration) bool {
	err := f.opts.LimitRouting(timeout)
	if err != nil {
		f.opts.Log.Error("cannot update the packet filter for BGP and BFD", "error", err)
	}
	return err == nil
}

func servesRouted(view *state.State, active map[string]uint64) bool {
	for name := range view.Catalog().Routed {
		if _, ok := active[name]; ok {
			return true
		}
	}
	return false
}
