package serving

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/loop"
)

// minProbeInterval is the shortest pause before an address that is in use is probed again. Up to the same time is
// added at random, because two hosts that probe an address simultaneously each take the other for its user.
const minProbeInterval = time.Second

// ProbeFunc returns the MAC addresses of the hosts that use any of the given addresses on an interface's network. It
// ignores simultaneous probes from the MAC addresses in members.
type ProbeFunc func(
	ctx context.Context, link string, addresses []netip.Addr, members []net.HardwareAddr,
) (map[netip.Addr]net.HardwareAddr, error)

// ConflictProbeOptions configure a [ConflictProbe].
type ConflictProbeOptions struct {
	Log     *slog.Logger
	Replica consensus.Replica
	Gate    Gate
	// GateChanged is notified when the granted addresses change.
	GateChanged *loop.Topic
	Probe       ProbeFunc
	// MemberMACs returns the MAC addresses of all members.
	MemberMACs func() []net.HardwareAddr
	// MarkUsed tells the lease that addresses are no longer vacant, so that the reconciler serves them.
	MarkUsed func([]netip.Addr)
	// StatusChanged is notified when the result of [ConflictProbe.InUse] changes.
	StatusChanged *loop.Topic
}

// ConflictProbe performs address conflict detection (RFC 5227, RFC 4862) for granted addresses that no node held
// before. A host outside the cluster may be using such an address, for example one in a second cluster that was
// created by mistake.
type ConflictProbe struct {
	opts ConflictProbeOptions
	wake chan struct{}

	mu    sync.Mutex
	inUse map[netip.Addr]net.HardwareAddr
}

// NewConflictProbe returns a ConflictProbe that sends nothing before Run.
func NewConflictProbe(opts ConflictProbeOptions) *ConflictProbe {
	return &ConflictProbe{opts: opts, wake: loop.Subscribe(opts.Replica.Commits().Later(), opts.GateChanged.Later())}
}

// Run probes vacant addresses until ctx ends.
func (p *ConflictProbe) Run(ctx context.Context) error {
	loop.Run(ctx, p.wake, func() time.Duration {
		p.setInUse(p.probe(ctx))
		if len(p.InUse()) > 0 {
			return minProbeInterval + rand.N(minProbeInterval)
		}
		return time.Hour
	})
	return nil
}

// InUse returns the addresses that this node would serve if another host were not using them, with that host's MAC
// address. The caller must not modify the result.
func (p *ConflictProbe) InUse() map[netip.Addr]net.HardwareAddr {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inUse
}

// Unprobed returns the granted addresses that are waiting for a successful probe, by interface.
func (p *ConflictProbe) Unprobed() map[string][]netip.Addr {
	granted := p.opts.Gate.Granted()
	unprobed := map[string][]netip.Addr{}
	for _, g := range groupsWith(p.opts.Replica.View(), maps.Keys(granted)) {
		for _, a := range g.Addresses {
			if ip := a.Prefix.Addr(); granted[ip].Vacant && g.NeedsConflictProbe() {
				unprobed[a.Interface] = append(unprobed[a.Interface], ip)
			}
		}
	}
	return unprobed
}

// probe probes all interfaces in parallel. It marks the free addresses as used, and returns the others. A link-local
// address is free only if it is free on all its links.
func (p *ConflictProbe) probe(ctx context.Context) map[netip.Addr]net.HardwareAddr {
	unprobed := p.Unprobed()
	probeLink := func(link string) map[netip.Addr]net.HardwareAddr {
		users, err := p.opts.Probe(ctx, link, unprobed[link], p.opts.MemberMACs())
		if err != nil && ctx.Err() == nil {
			p.opts.Log.Warn("conflict probe failed; serving the addresses anyway", "interface", link, "error", err)
		}
		return users
	}
	inUse := map[netip.Addr]net.HardwareAddr{}
	for _, users := range loop.Parallel(slices.Collect(maps.Keys(unprobed)), probeLink) {
		maps.Copy(inUse, users)
	}
	if ctx.Err() != nil {
		return nil
	}
	free := slices.DeleteFunc(flatten(unprobed), func(ip netip.Addr) bool { return inUse[ip] != nil })
	if len(free) > 0 {
		p.opts.MarkUsed(free)
	}
	// If an address has moved to another member meanwhile, the reply came from that member.
	stillUnprobed := flatten(p.Unprobed())
	maps.DeleteFunc(inUse, func(ip netip.Addr, _ net.HardwareAddr) bool { return !containsSorted(stillUnprobed, ip) })
	return inUse
}

func (p *ConflictProbe) setInUse(inUse map[netip.Addr]net.HardwareAddr) {
	p.mu.Lock()
	before := p.inUse
	p.inUse = inUse
	p.mu.Unlock()
	for ip, mac := range inUse {
		if before[ip] == nil {
			p.opts.Log.Error("not serving an address that another host is using", "address", ip, "mac", mac.String())
		}
	}
	if !maps.EqualFunc(before, inUse, func(a, b net.HardwareAddr) bool { return bytes.Equal(a, b) }) {
		p.opts.StatusChanged.Notify()
	}
}

// flatten returns the addresses of all interfaces, sorted and without duplicates.
func flatten(byInterface map[string][]netip.Addr) []netip.Addr {
	ips := slices.Concat(slices.Collect(maps.Values(byInterface))...)
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips)
}
