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

const (
	// minProbeInterval is the shortest pause before an address is probed again once its conflict is confirmed. Up to the same
	// time is added at random, because two hosts that probe an address simultaneously each take the other for its user.
	minProbeInterval = time.Second
	// probeSpacing is the time between the starts of two probes. It limits how many sockets are open at once while thousands of
	// grants arrive.
	probeSpacing = 20 * time.Millisecond
	// freeFor is how long after a probe an address may be used without another. RFC 5227 even waits for two seconds.
	freeFor = time.Second
)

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

	mu      sync.Mutex
	started int                         // how many probes have started
	newest  map[netip.Addr]probeAttempt // each address's newest probe under its current grant
	inUse   map[netip.Addr]net.HardwareAddr
	freeAt  map[addressOnLink]time.Time // when ProbeAhead last found an address free
}

type addressOnLink struct {
	ip   netip.Addr
	link string
}

// probeAttempt is one probe of one address.
type probeAttempt struct {
	number  int       // counts from 1; 0 until the probe has started
	retryAt time.Time // when the address may be probed again
}

// NewConflictProbe returns a ConflictProbe that sends nothing before Run.
func NewConflictProbe(opts ConflictProbeOptions) *ConflictProbe {
	return &ConflictProbe{
		opts:   opts,
		wake:   loop.Subscribe(opts.Replica.Commits().Later(), opts.GateChanged.Later()),
		newest: map[netip.Addr]probeAttempt{},
		freeAt: map[addressOnLink]time.Time{},
	}
}

// Run probes vacant addresses until ctx ends. An address never waits for the probe of another one.
func (p *ConflictProbe) Run(ctx context.Context) error {
	var probes sync.WaitGroup
	loop.Run(ctx, p.wake, func() time.Duration {
		due, wait := p.takeDue()
		if len(due) > 0 {
			probes.Go(func() { p.probe(ctx, due) })
			loop.Sleep(ctx, probeSpacing)
		}
		return wait
	})
	probes.Wait()
	return nil
}

// takeDue returns the addresses to probe now, by interface, and the time until the next one is due. It does not return
// them again while their probe is running, unless they are revoked and then granted again.
func (p *ConflictProbe) takeDue() (due map[string][]netip.Addr, wait time.Duration) {
	due = p.Unprobed()
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forgetAllBut(flatten(due))

	for link, ips := range due {
		due[link] = slices.DeleteFunc(ips, func(ip netip.Addr) bool { return p.newest[ip].retryAt.After(now) })
	}
	maps.DeleteFunc(due, func(_ string, ips []netip.Addr) bool { return len(ips) == 0 })
	for _, ip := range flatten(due) {
		p.newest[ip] = probeAttempt{retryAt: now.Add(loop.UntilWoken)} // The probe schedules its retry when it ends.
	}
	wait = loop.UntilWoken
	for _, attempt := range p.newest {
		wait = min(wait, attempt.retryAt.Sub(now))
	}
	return due, wait
}

// forgetAllBut drops the results for the addresses that need no probe any more. The caller holds mu.
func (p *ConflictProbe) forgetAllBut(unprobed []netip.Addr) {
	maps.DeleteFunc(p.newest, func(ip netip.Addr, _ probeAttempt) bool { return !containsSorted(unprobed, ip) })
	inUse := maps.Clone(p.inUse)
	maps.DeleteFunc(inUse, func(ip netip.Addr, _ net.HardwareAddr) bool { return !containsSorted(unprobed, ip) })
	p.setInUse(inUse)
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

// probe probes addresses on all their interfaces in parallel, and marks the free ones as used. A link-local address is
// free only if it is free on all its links.
func (p *ConflictProbe) probe(ctx context.Context, byLink map[string][]netip.Addr) {
	ips := flatten(byLink)
	number := p.recordStart(ips)
	probeLink := func(link string) map[netip.Addr]net.HardwareAddr {
		unknown := p.takeUnknown(link, byLink[link])
		if len(unknown) == 0 {
			return nil
		}
		users, err := p.opts.Probe(ctx, link, unknown, p.opts.MemberMACs())
		if err != nil && ctx.Err() == nil {
			p.opts.Log.Warn("conflict probe failed; serving the addresses anyway", "interface", link, "error", err)
		}
		return users
	}
	users := map[netip.Addr]net.HardwareAddr{}
	for _, onLink := range loop.Parallel(slices.Collect(maps.Keys(byLink)), probeLink) {
		maps.Copy(users, onLink)
	}
	if ctx.Err() != nil {
		return
	}
	if free := slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return users[ip] != nil }); len(free) > 0 {
		p.opts.MarkUsed(free)
	}
	for _, ip := range p.record(number, ips, users) {
		p.opts.Log.Error("not serving an address that another host is using", "address", ip, "mac", users[ip].String())
	}
	loop.Wake(p.wake)
}

// ProbeAhead probes addresses that this node may be about to get, and returns the hosts that use them. If the node does get a free
// one at once, it does not probe it again.
func (p *ConflictProbe) ProbeAhead(ctx context.Context, link string, ips []netip.Addr) (map[netip.Addr]net.HardwareAddr, error) {
	users, err := p.opts.Probe(ctx, link, ips, p.opts.MemberMACs())
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.freeAt, func(_ addressOnLink, at time.Time) bool { return time.Since(at) > freeFor })
	for _, ip := range ips {
		delete(p.freeAt, addressOnLink{ip, link})
		if err == nil && users[ip] == nil {
			p.freeAt[addressOnLink{ip, link}] = time.Now()
		}
	}
	return users, err
}

// takeUnknown returns those of ips that ProbeAhead has not just found free. Each of its results counts only once.
func (p *ConflictProbe) takeUnknown(link string, ips []netip.Addr) []netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool {
		defer delete(p.freeAt, addressOnLink{ip, link})
		return time.Since(p.freeAt[addressOnLink{ip, link}]) <= freeFor
	})
}

// recordStart returns the number of a new probe of ips, which supersedes their earlier probes.
func (p *ConflictProbe) recordStart(ips []netip.Addr) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.started++
	for _, ip := range ips {
		p.newest[ip] = probeAttempt{number: p.started, retryAt: p.newest[ip].retryAt}
	}
	return p.started
}

// record stores the result of a probe, and schedules the next one for the addresses that are in use. It returns the
// conflicts that are new.
func (p *ConflictProbe) record(number int, probed []netip.Addr, users map[netip.Addr]net.HardwareAddr) (conflicts []netip.Addr) {
	unprobed := flatten(p.Unprobed())
	p.mu.Lock()
	defer p.mu.Unlock()
	retryAt := time.Now().Add(minProbeInterval + rand.N(minProbeInterval))
	inUse := map[netip.Addr]net.HardwareAddr{}
	maps.Copy(inUse, p.inUse)
	for _, ip := range probed {
		// A probe from an earlier grant proves no conflict, because another member may have had the address in between.
		if p.newest[ip].number != number {
			continue
		}
		// If an address has moved to another member meanwhile, the reply came from that member.
		if users[ip] == nil || !containsSorted(unprobed, ip) {
			delete(inUse, ip)
			delete(p.newest, ip)
			continue
		}
		attempt := probeAttempt{number: number, retryAt: retryAt}
		if inUse[ip] == nil {
			conflicts = append(conflicts, ip)
			// The other host may merely have been probing too, as a member whose MAC address is not known yet.
			attempt.retryAt = time.Now()
		}
		p.newest[ip] = attempt
		inUse[ip] = users[ip]
	}
	p.setInUse(inUse)
	return conflicts
}

// setInUse replaces the result of InUse. The caller holds mu.
func (p *ConflictProbe) setInUse(inUse map[netip.Addr]net.HardwareAddr) {
	if !maps.EqualFunc(p.inUse, inUse, func(a, b net.HardwareAddr) bool { return bytes.Equal(a, b) }) {
		p.opts.StatusChanged.Notify()
	}
	p.inUse = inUse
}

// flatten returns the addresses of all interfaces, sorted and without duplicates.
func flatten(byInterface map[string][]netip.Addr) []netip.Addr {
	ips := slices.Concat(slices.Collect(maps.Values(byInterface))...)
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips)
}
