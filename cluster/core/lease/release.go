package lease

import (
	"context"
	"net/netip"
	"slices"

	"vipd/cluster/core/promise"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// This file decides when the grant of a revoked address goes back to the voters, who may then grant it to another node. No script or
// unit may rely on the grant any more, and one of two things must be true:
//
//   - The address is fenced. That is the usual and the faster way.
//   - The address is gone from the host, and no fence still passes it. That is the only way with `fence: none`, or while the fence
//     is broken.

// isFenced reports whether the kernel drops ip. An address that may pass without a lease counts too, because its group has given up
// the guarantee. It is never blocked, and a client that waited for that could not start a new session with the voters.
func (l *Lease) isFenced(ip netip.Addr) bool {
	return l.gate.Fence.drops(ip) || l.gate.permitsWithoutLease(ip)
}

// ConfirmRemoved releases each revoked address that is gone from the host. remaining lists the virtual IPs that are still there.
func (l *Lease) ConfirmRemoved(remaining []netip.Addr) {
	isOnHost := setOf(remaining)
	l.release(func(ip netip.Addr) bool { return !isOnHost[ip] && !l.gate.Fence.leaks(ip) })
}

// keepBlocking blocks revoked addresses until ctx ends.
func (l *Lease) keepBlocking(ctx context.Context) { onEach(ctx, l.revoked, l.blockRevoked) }

// blockRevoked blocks revoked addresses in the fence and then releases them. It runs outside the step, because the
// transaction waits for a lock that any other user of nftables may hold for seconds.
func (l *Lease) blockRevoked() {
	l.gate.Fence.blockRevoked()
	l.release(l.isFenced)
}

// holdEnded releases the addresses that were kept only for a script or a unit.
func (l *Lease) holdEnded() {
	loop.Wake(l.revoked)
	l.gate.Changed.Notify() // Without a fence, the Server has to confirm the removal again.
}

// release takes a step that releases the revoked addresses for which isSafe returns true.
func (l *Lease) release(isSafe func(netip.Addr) bool) {
	l.steps.take(func(now uptime.Instant) {
		if removed := l.takeReleasable(isSafe); len(removed) > 0 {
			l.step(now, removed)
		}
	})
}

// takeReleasable returns the events that release revoked addresses, and forgets those addresses. Only a step may call it.
func (l *Lease) takeReleasable(isSafe func(netip.Addr) bool) (removed promise.Batch[promise.ClientEvent]) {
	l.removing = slices.DeleteFunc(l.removing, func(ip netip.Addr) bool {
		mayRelease := isSafe(ip) && !l.holds.has(ip)
		if mayRelease {
			removed = append(removed, promise.Removed{Address: ip})
		}
		return mayRelease
	})
	return removed
}
