package history

import (
	"context"
	"net/netip"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/probe"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// The probes start when a holder's last renewal is older than probeAfter, and repeat every probeInterval until its lease
// has expired. Both are fractions of the lease. A holder's fence closes after seven eighths of the lease.
const (
	probeAfter    = 0.7
	probeInterval = 0.025
)

// HolderProbeOptions configure a [HolderProbe].
type HolderProbeOptions struct {
	Node     string // the name of this node
	Clock    platform.Clock
	Replica  consensus.Replica
	Health   *health.Store
	Resolver probe.Resolver
	Observer *Observer
	// SinceLastRenewal returns how long this voter has received no renewal from a node.
	SinceLastRenewal func(node string) time.Duration
}

// HolderProbe finds out for how long a holder keeps serving after its last renewal. If the host has lost power, that is
// no time at all. If only its daemon has died, the kernel serves for most of a lease, which is not downtime. The
// renewals look the same in both cases, so the next node in line asks for the address the way a client does.
//
// The result goes only to the [Observer]. No decision depends on it.
type HolderProbe struct {
	opts HolderProbeOptions

	// The following are used only by Run.
	view    *state.State // from which targets was derived
	targets map[segment]netip.Addr
}

// segment is a holder on the network behind one interface of this node. Its addresses there share one fence and one
// link, so one of them stands for all.
type segment struct{ holder, iface string }

// NewHolderProbe returns a HolderProbe that sends nothing until Run is called.
func NewHolderProbe(opts HolderProbeOptions) *HolderProbe { return &HolderProbe{opts: opts} }

// Run probes until ctx ends.
func (p *HolderProbe) Run(ctx context.Context) error {
	loop.Run(ctx, nil, func() time.Duration { return p.step(ctx) })
	return nil
}

// step probes the holders whose renewals are overdue, and returns the time until the next step.
func (p *HolderProbe) step(ctx context.Context) time.Duration {
	view := p.opts.Replica.View()
	if !view.Votes(p.opts.Node) {
		return loop.UntilTick() // Only voters receive renewals.
	}
	if !view.SharesAssignments(p.view) {
		p.view = view
		p.targets = probeTargets(view, p.opts.Node)
	}
	lease := view.Profile.Lease
	overdue := time.Duration(probeAfter * float64(lease))
	interval := time.Duration(probeInterval * float64(lease))
	delay := max(overdue, loop.Tick/2)
	for on, ip := range p.targets {
		switch since := p.opts.SinceLastRenewal(on.holder); {
		case since < overdue:
			delay = min(delay, overdue-since)
		case since < lease:
			startedAt := p.opts.Clock.Now()
			if p.isServed(ctx, view, on, ip, interval) {
				p.opts.Observer.replied(view, on, startedAt)
			}
			delay = min(delay, max(startedAt.Add(interval).Sub(p.opts.Clock.Now()), time.Millisecond))
		}
	}
	return delay
}

// probeTargets returns one address for each segment on which node is next in line for a group.
func probeTargets(view *state.State, node string) map[segment]netip.Addr {
	targets := map[segment]netip.Addr{}
	for _, name := range view.Catalog().Names {
		g := view.Groups[name]
		if a := view.Assignments[name]; g.Probe && a.Holder != "" && a.Place(node) == 1 {
			targets[segment{a.Holder, g.Addresses[0].Interface}] = g.Addresses[0].Prefix.Addr()
		}
	}
	return targets
}

// isServed reports whether a member replies for an address within a timeout.
func (p *HolderProbe) isServed(ctx context.Context, view *state.State, on segment, ip netip.Addr, timeout time.Duration) bool {
	cluster := p.opts.Health.Cluster()
	if _, maySend := cluster.Own().MissingHellos[on.iface]; !maySend {
		return false // See health.Probers.
	}
	replies, err := p.opts.Resolver.Resolve(ctx, on.iface, []netip.Addr{ip}, view.VirtualAddresses(), timeout)
	return err == nil && health.ContainsMAC(cluster.MACs(), replies[ip])
}
