package hold

import (
	"context"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/lease"
	"vipd/cluster/machine"
)

// limitedKernel notes for how long a routing daemon may speak.
type limitedKernel struct {
	machine.Kernel
	limits chan time.Duration
}

func (k limitedKernel) LimitRouting(after time.Duration) error {
	k.limits <- after
	return nil
}

// A host that has a routed group may announce it for as long as it has promises, and one that has none always may.
func TestRoutedLease(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	g := clustertest.Group("web", "10.99.0.1/32")
	g.Routed = true
	routed := clustertest.Grow(t, view, clustertest.Groups(g))
	b := parttest.Base(view)
	kernel := limitedKernel{limits: make(chan time.Duration)}
	addresses := &Reconciler{}
	fence := lease.NewGate(b.Clock, &clustertest.KernelFence{}, b.Log)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- NewRoutedLease(b, fence, addresses, kernel).Run(ctx) }()
	next := func() time.Duration { return clustertest.Await(t, "a limit", kernel.limits) }

	if got := next(); got != 0 {
		t.Errorf("without a routed group, the limit is %v", got)
	}
	b.Raft.(*clustertest.Replica).Set(routed)
	if got := next(); got != routed.Profile.Lease {
		t.Errorf("without addresses, the limit is %v", got)
	}
	fence.SetDeadline(b.Clock.Now().Add(time.Hour))
	addresses.mu.Lock()
	addresses.active = ActiveGroups{Groups: map[string]uint64{"web": 1}}
	addresses.mu.Unlock()
	for got := next(); got == routed.Profile.Lease; got = next() { // it was asked before
	}
	if got := next(); got < time.Minute || got > time.Hour {
		t.Errorf("with promises for an hour, the limit is %v", got)
	}
	stop()
	for got := next(); got != 0; got = next() {
	}
	clustertest.Check(t, <-ended)
}
