package lease

import (
	"net/netip"
	"slices"

	"vipd/cluster/uptime"
	"vipd/vip"
	"vipd/vip/fence"
)

// FenceStatus describes the fence at one moment.
type FenceStatus struct {
	IsOpen bool
	// IsBroken is true if the fence has to be restored before anything can pass again.
	IsBroken bool
	// IsOverdue is true if the deadline is so close that the helper process may have removed the addresses. That is so before
	// anything is revoked, and ends if a renewal arrives in time after all.
	IsOverdue bool
	// ArmedUntil is the deadline that the kernel enforces, or 0 if the fence is not open.
	ArmedUntil uptime.Instant
	// RemovedAt is when another program last removed or changed the fence, or 0 if none has.
	RemovedAt uptime.Instant
}

// Status returns the state of the fence.
func (f *Fence) Status() FenceStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	status := FenceStatus{
		IsOpen:    f.timer.phase == fenceOpen,
		IsBroken:  f.timer.phase == fenceBroken,
		IsOverdue: !f.options.Clock.Now().Before(f.alarmAt),
		RemovedAt: f.timer.removedAt,
	}
	if status.IsOpen {
		status.ArmedUntil = f.timer.armedUntil
	}
	return status
}

// Enforced reports whether the kernel enforces the lease. It is false on a node with `fence: none`.
func (f *Fence) Enforced() bool { return f.options.Kernel != NoFence() }

// Serves reports whether ip is permitted and passes the fence right now.
func (f *Fence) Serves(ip netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	isPermitted := f.set.permitted[ip] && f.options.Clock.Now().Before(f.set.permittedUntil)
	return isPermitted && f.timer.phase == fenceOpen && f.set.passing[ip]
}

// Counters returns how many packets the fence has dropped.
func (f *Fence) Counters() (fence.Counters, error) { return f.options.Kernel.Counters() }

// drops reports whether the kernel is certain to drop the packets of ip until it is permitted again.
func (f *Fence) drops(ip netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	isIntact := f.Enforced() && f.timer.phase != fenceBroken && !f.isRestoring
	return isIntact && (f.timer.phase == fenceShut || !f.set.passing[ip]) // A shut fence is reopened only with an empty set.
}

// leaks reports whether ip has been revoked but may still pass the fence, now or when a broken fence has been restored.
func (f *Fence) leaks(ip netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, isRevoked := f.set.revoked[ip]
	return isRevoked && (f.timer.phase != fenceShut || f.isRestoring)
}

// mayPass reports whether ip may be in the kernel's set.
func (f *Fence) mayPass(ip netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.set.passing[ip]
}

// passesOnly reports whether every address that may be in the kernel's set matches.
func (f *Fence) passesOnly(matches func(netip.Addr) bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for ip := range f.set.passing {
		if !matches(ip) {
			return false
		}
	}
	return true
}

// hasServed reports whether ip passes, or did so recently.
func (f *Fence) hasServed(ip netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.set.passing[ip] || f.served.has(f.options.Clock.Now(), ip)
}

// permitted returns those of addresses that may be added to the set.
func (f *Fence) permitted(addresses []vip.Address) []vip.Address {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(addresses), func(a vip.Address) bool { return !f.set.permitted[a.Prefix.Addr()] })
}

// safeOnHost returns those of addresses that the host may have even if the fence is missing. There are none while the fence is
// overdue, because the helper process may have removed the addresses already and would not do so again.
//
// A revoked address may stay while it passes an open fence, because its grant is kept that long. An earlier removal
// would only prolong the downtime.
func (f *Fence) safeOnHost(addresses []vip.Address) []vip.Address {
	if f.Status().IsOverdue {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(addresses), func(a vip.Address) bool {
		ip := a.Prefix.Addr()
		passesOpenFence := f.timer.phase == fenceOpen && f.set.passing[ip] && f.Enforced()
		return !passesOpenFence && !f.set.mayStay(ip)
	})
}
