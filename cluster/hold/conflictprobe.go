package hold

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
)

// askAgain is the shortest pause before the network is asked again for an address that is in use. A random time of up to
// the same length is added: if two hosts ask for one address at the same time, each takes the other for its owner.
const askAgain = time.Second

// ConflictProbe asks for the addresses that this node may hold and that no node of the cluster has held.
type ConflictProbe struct {
	health.Base
	kernel    machine.Kernel
	keeper    Keeper
	addresses *Reconciler
	wake      chan struct{}

	mu    sync.Mutex
	inUse map[netip.Addr]net.HardwareAddr
}

// NewConflictProbe returns a ConflictProbe. It starts nothing.
func NewConflictProbe(b health.Base, kernel machine.Kernel, keeper Keeper, addresses *Reconciler) *ConflictProbe {
	return &ConflictProbe{
		Base: b, kernel: kernel, keeper: keeper, addresses: addresses,
		wake: loop.Subscribe(b.Raft.Commits().Later(), addresses.Host.Gate.Changed.Later()),
	}
}

// InUse returns the addresses that this node would hold if no host outside the cluster had them, with the hosts' hardware addresses.
func (p *ConflictProbe) InUse() map[netip.Addr]net.HardwareAddr {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inUse
}

// Run asks for addresses until ctx ends.
func (p *ConflictProbe) Run(ctx context.Context) error {
	loop.Run(ctx, p.wake, func() time.Duration {
		inUse := p.ask(ctx, p.addresses.Unasked())
		p.set(inUse)
		if len(inUse) > 0 {
			return askAgain + rand.N(askAgain)
		}
		return time.Hour // further addresses wake it
	})
	return nil
}

// ask asks for addresses on the networks of their interfaces, all at the same time. It tells the keeper which are free, and returns
// the others with their hosts. A link-local one is free if it is on all its links. A member that asks for the same address does not
// count as its host, because the voters promise the address to one member only.
func (p *ConflictProbe) ask(ctx context.Context, unasked map[string][]netip.Addr) map[netip.Addr]net.HardwareAddr {
	inUse := map[netip.Addr]net.HardwareAddr{}
	for _, used := range loop.Parallel(slices.Collect(maps.Keys(unasked)), func(name string) map[netip.Addr]net.HardwareAddr {
		used, err := p.kernel.Probe(ctx, name, unasked[name], p.Reports.MACs())
		if err != nil && ctx.Err() == nil {
			p.Log.Warn("cannot find out whether another host has new addresses; holding them anyway", "interface", name, "error", err)
		}
		return used
	}) {
		maps.Copy(inUse, used)
	}
	if ctx.Err() != nil {
		return nil
	}
	free := slices.DeleteFunc(allOf(unasked), func(ip netip.Addr) bool { return inUse[ip] != nil })
	if len(free) > 0 {
		p.keeper.MarkUsed(free)
	}
	still := allOf(p.addresses.Unasked()) // a member may have got an address meanwhile, and answered
	maps.DeleteFunc(inUse, func(ip netip.Addr, _ net.HardwareAddr) bool { return !slices.Contains(still, ip) })
	return inUse
}

// allOf returns the addresses of all interfaces.
func allOf(byInterface map[string][]netip.Addr) []netip.Addr {
	return sortedIPs(slices.Collect(maps.Values(byInterface))...)
}

func (p *ConflictProbe) set(inUse map[netip.Addr]net.HardwareAddr) {
	p.mu.Lock()
	before := p.inUse
	p.inUse = inUse
	p.mu.Unlock()
	for ip, by := range inUse {
		if before[ip] == nil {
			p.Log.Error("an address of the cluster is not held, since another host has it", "address", ip, "host", by.String())
		}
	}
	if !maps.EqualFunc(before, inUse, func(a, b net.HardwareAddr) bool { return slices.Equal(a, b) }) {
		p.Reports.Outdated.Notify()
	}
}

// AddTo adds to a report which hosts have new addresses that this node would hold.
func (p *ConflictProbe) AddTo(report *health.Report) {
	report.InUse = map[string]string{}
	for ip, mac := range p.InUse() {
		report.InUse[ip.String()] = p.Reports.HostOf(mac)
	}
}
