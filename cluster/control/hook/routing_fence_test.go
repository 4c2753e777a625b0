package hook

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
)

// BGP and BFD depend on the lease only while the host serves a routed group, so a crash of vipd on any other host
// leaves its sessions alone.
func TestRoutingIsLimitedOnlyWhileARoutedGroupIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routed := clustertest.Group("routed", "10.99.0.1/32")
		routed.Routed = true
		s := newScene(t, routed, clustertest.Group("plain", "10.0.0.1/24"))
		const inherited, leaseLeft = time.Minute, 700 * time.Millisecond
		var isKept, isRefused atomic.Bool
		var limit atomic.Int64
		limit.Store(int64(inherited))
		expect := func(when string, want time.Duration) {
			t.Helper()
			synctest.Wait()
			clustertest.Diff(t, "limit "+when, want, time.Duration(limit.Load()))
		}
		fence := NewRoutingFence(RoutingFenceOptions{
			Log:     clustertest.Quiet(),
			Replica: s.raft,
			Holder:  s,
			LimitRouting: func(timeout time.Duration) error {
				if isRefused.Load() {
					return syscall.ENOBUFS
				}
				limit.Store(int64(timeout))
				return nil
			},
			LeaseLeft:      func() time.Duration { return leaseLeft },
			KeptForRestart: isKept.Load,
		})
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = fence.Run(ctx) }()

		expect("before the served groups are known", inherited)
		s.serve("plain")
		expect("without a routed group", 0)
		s.serve("routed")
		expect("with a routed group", leaseLeft)
		limit.Store(0)
		time.Sleep(s.raft.View().Profile.Renew)
		expect("after the next renewal", leaseLeft)
		s.serve()
		expect("after the release", 0)
		s.serve("routed")
		expect("with the routed group again", leaseLeft)
		isRefused.Store(true)
		s.serve()
		expect("while the kernel refuses changes", leaseLeft)
		isRefused.Store(false)
		time.Sleep(loop.Tick)
		expect("after the next attempt", 0)
		s.serve("routed")
		cancel()
		expect("after a stop", 0)

		isKept.Store(true)
		ctx, cancel = context.WithCancel(t.Context())
		go func() { _ = fence.Run(ctx) }()
		s.serve("routed")
		expect("in the next process", leaseLeft)
		cancel()
		expect("after a stop under a restart-hold", leaseLeft)
	})
}
