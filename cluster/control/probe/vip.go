package probe

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

const (
	// An address that replies is probed every vipInterval, and one that does not on every tick. Each probe is a
	// broadcast, so the interval grows with the number of groups in the cluster and of addresses that this node probes.
	vipInterval           = 2 * time.Second
	vipIntervalPerGroup   = 100 * time.Millisecond
	vipIntervalPerAddress = 20 * time.Millisecond

	// A probe sends up to requestsPerProbe requests, because a frame may get lost.
	requestsPerProbe = 3
	replyTimeout     = 100 * time.Millisecond

	maxProbesPerTick    = 64
	maxReportedFailures = 64
)

// Resolver sends ARP requests and neighbour solicitations, like [platform.Kernel].
type Resolver interface {
	Resolve(ctx context.Context, iface string, ips []netip.Addr, virtual map[netip.Addr]bool,
		wait time.Duration) (map[netip.Addr]net.HardwareAddr, error)
}

// VIPKernel is the part of [platform.Kernel] that a VIP probe uses.
type VIPKernel interface {
	Resolver
	Ping(ctx context.Context, iface string, ip netip.Addr, wait time.Duration) error
}

// VIPOptions configure a VIP probe.
type VIPOptions struct {
	Node    string // the name of this node
	Log     *slog.Logger
	Replica consensus.Replica
	Health  *health.Store
	Kernel  VIPKernel
	// OnChange is called when the result of VIP.Failures has changed. It must not block.
	OnChange func()
}

// VIP probes the virtual IPs of other nodes the way a client reaches them: by ARP or neighbour discovery, and by ping.
// [health.Probers] decides which addresses this node is responsible for.
type VIP struct {
	opts    VIPOptions
	changed chan struct{} // the responsibilities may have changed

	// The following are used only by Run.
	targets    map[netip.Addr]*probeState
	sendFailed map[channel]bool
	pinged     map[pingTarget]bool // has replied to a ping at a virtual IP

	mu       sync.Mutex
	failures map[netip.Addr]health.ProbeFailure
}

// path is where an address is expected: on which node, and behind which interface of this node.
type path struct{ holder, iface string }

// probeState is what this node knows about one address.
type probeState struct {
	path
	due       time.Time
	lastReply time.Time
	streak    int                 // consecutive failed probes
	failure   health.ProbeFailure // meaningful while streak > 0
}

// NewVIP returns a VIP probe that sends nothing until Run is called.
func NewVIP(opts VIPOptions) *VIP {
	return &VIP{
		opts:       opts,
		changed:    loop.Subscribe(opts.Replica.Commits(), &opts.Health.Changed),
		sendFailed: map[channel]bool{},
		pinged:     map[pingTarget]bool{},
	}
}

// Failures returns the addresses whose probes fail. The caller must not modify the map.
func (p *VIP) Failures() map[netip.Addr]health.ProbeFailure {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failures
}

// Run probes until ctx ends.
func (p *VIP) Run(ctx context.Context) error {
	for loop.Sleep(ctx, loop.UntilTick()) {
		now := time.Now()
		if loop.Woken(p.changed) || p.anyDue(now) {
			p.step(ctx, now, p.opts.Health.Cluster())
		}
	}
	return nil
}

func (p *VIP) anyDue(now time.Time) bool {
	for _, target := range p.targets {
		if !target.due.After(now) {
			return true
		}
	}
	return false
}

func (p *VIP) step(ctx context.Context, now time.Time, cluster health.Cluster) {
	reports := cluster.Current()
	began := time.Now()
	p.updateTargets(now, assignedPaths(cluster.State, reports, p.opts.Node))
	for on, ips := range p.due(now) {
		p.probe(ctx, now, cluster, reports, on, ips)
	}
	if ctx.Err() == nil {
		p.publish(now.Add(time.Since(began))) // failing probes take most of a tick
	}
}

// assignedPaths returns the addresses that self has to probe.
func assignedPaths(view *state.State, reports map[string]health.Report, self string) map[netip.Addr]path {
	isProber := map[path]bool{}
	paths := map[netip.Addr]path{}
	for holder, report := range reports {
		if holder == self || !view.Nodes[holder].Live() {
			continue
		}
		for name := range report.Holds {
			group := view.Groups[name]
			if group == nil || !group.Probe || report.Refused[name] != "" || report.IsAttaching(name) {
				continue
			}
			for _, address := range group.Addresses {
				on := path{holder, address.Interface}
				if _, known := isProber[on]; !known {
					isProber[on] = slices.Contains(health.Probers(view, reports, on.iface, holder), self)
				}
				if ip := address.Prefix.Addr(); isProber[on] && report.InUse[ip.String()] == "" {
					paths[ip] = on
				}
			}
		}
	}
	return paths
}

// updateTargets keeps the state of each address whose path is unchanged.
func (p *VIP) updateTargets(now time.Time, paths map[netip.Addr]path) {
	targets := make(map[netip.Addr]*probeState, len(paths))
	for ip, on := range paths {
		target := p.targets[ip]
		if target == nil || target.path != on {
			// The holder acquired the address during the last tick, and it may never have been reachable there.
			target = &probeState{path: on, lastReply: now.Add(-loop.Tick)}
		}
		targets[ip] = target
	}
	p.targets = targets
}

// due returns the addresses to probe now, by path. If there are too many, those that have waited longest come first.
func (p *VIP) due(now time.Time) map[path][]netip.Addr {
	byDue := func(a, b netip.Addr) int { return p.targets[a].due.Compare(p.targets[b].due) }
	ips := slices.SortedFunc(maps.Keys(p.targets), byDue)
	due := map[path][]netip.Addr{}
	for _, ip := range ips[:min(len(ips), maxProbesPerTick)] {
		if target := p.targets[ip]; !target.due.After(now) {
			due[target.path] = append(due[target.path], ip)
		}
	}
	return due
}

// probe probes addresses that share a path, and records the results.
func (p *VIP) probe(
	ctx context.Context, now time.Time, cluster health.Cluster, reports map[string]health.Report, on path, ips []netip.Addr,
) {
	view := cluster.State
	replies := p.resolve(ctx, view, on.iface, ips, requestsPerProbe-1)
	expected := cluster.MACs()
	replied := func(ip netip.Addr) bool { return health.ContainsMAC(expected, replies[ip]) }

	holderReachable := true
	if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !replied(ip) }) {
		mac := p.resolveHolder(ctx, view, on)
		exchangesHellos := health.ReceivesHellos(reports, on.iface, p.opts.Node, on.holder) &&
			health.ReceivesHellos(reports, on.iface, on.holder, p.opts.Node)
		holderReachable = mac != nil || exchangesHellos
		if mac != nil {
			expected = append(expected, mac) // with proxy ARP, a router replies for the holder and for its virtual IPs
		}
		// The last request is sent only after the holder's own address has been tried. Otherwise an outage that ends during
		// the probe would look like a network that drops only the virtual IPs.
		lateReplies := p.resolve(ctx, view, on.iface, withoutReply(ips, replies), 1)
		maps.Copy(replies, lateReplies)
	}

	interval := max(vipInterval,
		time.Duration(len(view.Groups))*vipIntervalPerGroup, time.Duration(len(p.targets))*vipIntervalPerAddress)
	for i, ip := range ips {
		target := p.targets[ip]
		switch {
		case !replied(ip) && replies[ip] != nil:
			target.fail(now, health.OtherHost)
			target.failure.By = replies[ip].String()
		case !replied(ip) && holderReachable && p.canSend(on.iface, ip):
			target.fail(now, health.Dropped)
		case !replied(ip):
			target.fail(now, health.HolderUnreachable)
		case i == 0 && p.dropsPings(ctx, view, on, ip): // one ping per path is enough to find a firewall
			target.fail(now, health.PingsDropped)
		default:
			target.streak = 0
			target.lastReply = now
			target.due = now.Add(interval - loop.Tick/2) // so that jitter does not postpone it by a whole tick
		}
	}
}

// fail counts a failed probe.
func (s *probeState) fail(now time.Time, result health.ProbeResult) {
	if s.failure.Result == health.HolderUnreachable && result != health.HolderUnreachable {
		s.streak = 0 // Probes that could not reach the holder do not count against it.
	}
	s.streak++
	if s.streak == 1 {
		s.failure = health.ProbeFailure{Holder: s.holder, Since: now}
	}
	s.failure.Result = result
	s.failure.By = ""
	if s.streak >= health.ProbeFailureThreshold {
		s.due = now // go to the back of the queue, or maxProbesPerTick such addresses would starve the others
	}
}

// resolve returns the MAC address of the host that replies for each address. It sends up to maxRequests requests per address,
// and omits addresses without a reply.
func (p *VIP) resolve(
	ctx context.Context, view *state.State, iface string, ips []netip.Addr, maxRequests int,
) map[netip.Addr]net.HardwareAddr {
	replies := map[netip.Addr]net.HardwareAddr{}
	virtual := view.VirtualAddresses()
	for range maxRequests {
		missing := withoutReply(ips, replies)
		if len(missing) == 0 {
			break
		}
		for _, family := range byFamily(missing) {
			more, err := p.opts.Kernel.Resolve(ctx, iface, family, virtual, replyTimeout)
			if err != nil {
				p.opts.Log.Debug("cannot probe virtual IPs", "interface", iface, "error", err)
			}
			p.sendFailed[channel{iface, family[0].Is6()}] = err != nil
			maps.Copy(replies, more)
		}
	}
	return replies
}

// withoutReply returns the addresses in ips that have no entry in replies.
func withoutReply(ips []netip.Addr, replies map[netip.Addr]net.HardwareAddr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return replies[ip] != nil })
}

// channel is an address family on an interface.
type channel struct {
	iface string
	ipv6  bool
}

// canSend reports whether this node was able to send its last request for an address like ip. If it was not, the
// missing reply says nothing about the holder.
func (p *VIP) canSend(iface string, ip netip.Addr) bool {
	return !p.sendFailed[channel{iface, ip.Is6()}]
}

// byFamily splits addresses into IPv4 and IPv6, and omits an empty part. The families are resolved separately because
// an interface without a link-local address can send ARP requests but no neighbour solicitations.
func byFamily(ips []netip.Addr) [][]netip.Addr {
	families := [][]netip.Addr{
		slices.DeleteFunc(slices.Clone(ips), netip.Addr.Is6),
		slices.DeleteFunc(slices.Clone(ips), netip.Addr.Is4),
	}
	return slices.DeleteFunc(families, func(family []netip.Addr) bool { return len(family) == 0 })
}

// resolveHolder returns the MAC address that replies for one of the holder's own addresses, or nil. It tries them together,
// because those on other links may never get a reply, and a probe must end in time for the next tick.
func (p *VIP) resolveHolder(ctx context.Context, view *state.State, on path) net.HardwareAddr {
	ips := view.Nodes[on.holder].IPs()
	for range requestsPerProbe {
		replies := p.resolve(ctx, view, on.iface, ips, 1)
		if i := slices.IndexFunc(ips, func(ip netip.Addr) bool { return replies[ip] != nil }); i >= 0 {
			return replies[ips[i]]
		}
	}
	return nil
}

// pingTarget is a holder as this node reaches it with one address family.
type pingTarget struct {
	path
	ipv6 bool
}

// dropsPings reports whether the holder does not reply to pings at ip, although it has done so before or does so at its
// own address. A holder that has never replied to a ping proves nothing, because many firewalls drop all pings.
func (p *VIP) dropsPings(ctx context.Context, view *state.State, on path, ip netip.Addr) bool {
	target := pingTarget{on, ip.Is6()}
	switch err := p.ping(ctx, on.iface, ip); {
	case err == nil:
		p.pinged[target] = true
		return false
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return false
	case p.pinged[target]:
		return true
	}
	return slices.ContainsFunc(view.Nodes[on.holder].IPs(), func(own netip.Addr) bool {
		return own.Is4() == ip.Is4() && p.ping(ctx, on.iface, own) == nil
	})
}

// ping returns nil if ip replies, and os.ErrDeadlineExceeded if it does not.
func (p *VIP) ping(ctx context.Context, iface string, ip netip.Addr) error {
	var err error
	for range requestsPerProbe {
		err = p.opts.Kernel.Ping(ctx, iface, ip, replyTimeout)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	return err
}

// publish makes the confirmed failures available to Failures.
func (p *VIP) publish(now time.Time) {
	failures := map[netip.Addr]health.ProbeFailure{}
	for _, ip := range slices.SortedFunc(maps.Keys(p.targets), netip.Addr.Compare) {
		target := p.targets[ip]
		if target.streak >= health.ProbeFailureThreshold && len(failures) < maxReportedFailures {
			if target.failure.DetectionTime == 0 {
				target.failure.DetectionTime = now.Sub(target.lastReply)
			}
			failures[ip] = target.failure
		}
	}
	p.mu.Lock()
	changed := !maps.Equal(failures, p.failures)
	p.failures = failures
	p.mu.Unlock()
	if changed {
		p.opts.OnChange()
	}
}
