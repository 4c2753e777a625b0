package hold

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/lease"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

var address = netip.MustParseAddr("10.0.0.1")

// lonely is a quorum-loss fallback that has seen nobody for long enough to hold web without a lease.
func lonely(t *testing.T) (solo *Fallback, f *clustertest.KernelFence, raft *clustertest.Replica) {
	web := clustertest.Group("web", "10.0.0.1/24")
	web.VRRP, web.OnQuorumLoss = &state.VRRP{}, state.QuorumLossVRRP
	b := parttest.Healthy(t, clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(web)))
	f = &clustertest.KernelFence{Fence: lease.NoFence()}
	d := lease.NewGate(b.Clock, f, b.Log)
	solo = NewFallback(b, d, keeperOf(b))
	timing := promise.Timing{Renew: state.LAN.Renew, Lease: state.LAN.Lease}
	for at := clustertest.BootNow().Add(-FallbackDelay(timing) - timing.Renew); solo.machine.State() != HoldsByVRRP; at = at.Add(timing.Renew) {
		if at.After(clustertest.BootNow()) {
			t.Fatal("still governed after nobody was heard for long")
		}
		solo.machine.Step(at, timing, FallbackInput{Wanted: true})
	}
	solo.priorities = FallbackPriorities{"web": 100}
	d.AllowWithoutLease([]netip.Addr{netip.MustParseAddr("10.0.0.1")}, clustertest.BootNow().Add(time.Hour))
	if _, ok := d.Pass([]netip.Addr{address}); !ok || !f.IsOpen {
		t.Fatal("the fence does not open without a lease")
	}
	return solo, f, b.Raft.(*clustertest.Replica)
}

// When the node hears a leader, or a majority of the voters answers, it drops what is not promised to it.
func TestEndsWhenTheMajorityIsBack(t *testing.T) {
	for name, back := range map[string]func(*Fallback, *clustertest.Replica){
		"a leader":   func(_ *Fallback, raft *clustertest.Replica) { raft.Elect(true, false) },
		"a majority": func(solo *Fallback, _ *clustertest.Replica) { idle(solo.keeper).setInTouch(true) },
	} {
		solo, f, raft := lonely(t)
		clustertest.Diff(t, "may be held", FallbackPriorities{"web": 100}, solo.Priorities())
		if solo.fence.Permits(address, false) || !solo.fence.HoldsWithoutLease() {
			t.Error("it takes the address for promised")
		}
		back(solo, raft)
		solo.Step()
		if f.IsOpen || solo.fence.HoldsWithoutLease() || solo.Priorities() != nil {
			t.Errorf("%s is back: open %t", name, f.IsOpen)
		}
	}
}

// What the voters promise meanwhile goes on without a gap.
func TestPromisedInTime(t *testing.T) {
	solo, f, _ := lonely(t)
	clustertest.Diff(t, "answers already", []netip.Addr{address}, solo.fence.Grant([]promise.Acquire{{Address: address, Vacant: true}}))
	clustertest.Diff(t, "somebody else may have it", false, solo.fence.Granted()[address])
	solo.fence.SetDeadline(clustertest.BootNow().Add(time.Hour))
	solo.fence.EndWithoutLease()
	if !f.IsOpen || !solo.fence.Serves(address) {
		t.Error("it is silent although the address is promised")
	}
}

// A daemon that ends shuts the fence at once.
func TestEndOfWhatIsHeldAlone(t *testing.T) {
	solo, f, _ := lonely(t)
	ctx, end := context.WithCancel(t.Context())
	end()
	clustertest.Check(t, solo.Run(ctx))
	clustertest.Diff(t, "open when it does not run any more", false, f.IsOpen)
}

func TestWhoMayHoldAlone(t *testing.T) {
	for name, change := range map[string]func(*state.Node, *state.Group, *health.Report){
		"anybody":            func(*state.Node, *state.Group, *health.Report) {},
		"a witness":          func(n *state.Node, _ *state.Group, _ *health.Report) { n.Wanted = state.Witness },
		"a drained node":     func(n *state.Node, _ *state.Group, _ *health.Report) { n.Drained = true },
		"a node that leaves": func(n *state.Node, _ *state.Group, _ *health.Report) { n.Leaving = true },
		"a node that stops": func(_ *state.Node, _ *state.Group, r *health.Report) {
			r.Unfit, r.Stopping = "it stopped serving", true
		},
		"a group that may not": func(_ *state.Node, g *state.Group, _ *health.Report) { g.OnQuorumLoss = "" },
	} {
		view, own := clustertest.ClusterOf(t, "a"), health.Report{Interfaces: map[string]string{"eth0": ""}}
		g := clustertest.Group("web", "10.0.0.1/24")
		g.VRRP, g.OnQuorumLoss = &state.VRRP{}, state.QuorumLossVRRP
		change(view.Nodes["a"], &g, &own)
		view.Groups = map[string]*state.Group{"web": &g}
		clustertest.Diff(t, name, name == "anybody", len(FallbackPrioritiesOf(view, view.Nodes["a"], own)) == 1)
	}
}
