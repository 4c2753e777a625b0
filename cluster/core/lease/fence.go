package lease

import (
	"log/slog"
	"net/netip"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	hostclock "vipd/vip/clock"
)

// FenceOptions configure the [Fence] of a [Gate].
type FenceOptions struct {
	Kernel platform.Fence
	// Alarm removes the addresses from the host; see [platform.Alarms].
	Alarm    platform.Alarm
	Clock    platform.Clock
	Log      *slog.Logger
	Observer Observer
}

// Fence controls the kernel's packet filter for virtual IPs. An address passes only if the [Gate] permits it and the caller of
// [Fence.Pass] wants it, so the host never serves a released address, however late either of them acts.
//
// The kernel has a set of passing addresses and one deadline for all of them. The Fence maintains this invariant: the deadline is
// never later than the permission of any address that may be in the set. It holds for three reasons:
//
//   - The [fenceSet] has every address that may be in the kernel's set, and computes the deadline that covers them all.
//   - An address enters the set only if it is permitted, and a shut fence is opened only with an empty set.
//   - Whatever changes that deadline calls arm, which has the [fenceTimer] move the kernel's or shut the fence.
//
// Moving the deadline is fast. Changing the set takes an nftables transaction, which may block for seconds while another program
// loads a firewall. Nothing in this file waits for one; fence_transactions.go and fence_repair.go have the methods that do. All
// methods are safe for concurrent use.
type Fence struct {
	options FenceOptions
	alarm   alarm // has the same deadline as the kernel, in case another program removes the fence
	// changed is notified when the fence needs a call of Pass or Restore.
	changed *loop.Topic
	// blocked is notified when addresses have left the set or the fence was shut, so that the Server can remove them from the host.
	blocked loop.Topic

	transaction loop.Mutex // serializes changes to the set; taken before mu

	mu          loop.Mutex // guards the following fields; never held during a transaction
	set         fenceSet
	timer       fenceTimer
	served      recentlyServed
	alarmAt     uptime.Instant // when the alarm may ring
	isRestoring bool           // the fence is being recreated, and some addresses pass without being guarded
}

func newFence(o FenceOptions, changed *loop.Topic) *Fence {
	f := &Fence{options: o, alarm: alarm{o.Alarm, o.Log}, changed: changed, set: newFenceSet(), served: recentlyServed{}}
	f.timer = fenceTimer{kernel: o.Kernel, clock: o.Clock, log: o.Log, changed: changed, blocked: &f.blocked}
	return f
}

// permit lets Pass add ips. The deadline must cover their permissions already.
func (f *Fence) permit(ips []netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set.permit(ips)
}

// forbid withdraws the permission of ips. Those that pass hold the deadline back until they have been blocked.
func (f *Fence) forbid(ips []netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set.forbid(ips)
	f.revokeForbidden()
}

// permitOnly replaces all permissions, and reports whether addresses have to be blocked.
func (f *Fence) permitOnly(ips []netip.Addr, until uptime.Instant) (mustBlock bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set.permitted = setOf(ips)
	f.revokeForbidden()
	f.set.permittedUntil = until
	f.arm()
	return len(f.set.revoked) > 0
}

// setDeadline sets until when the permitted addresses may pass. A deadline of 0 shuts the fence now.
func (f *Fence) setDeadline(at uptime.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set.permittedUntil = at
	f.arm()
}

// extendRevoked lets the addresses that wait to be blocked pass for as long as they are still granted. The kernel learns of that
// with the next deadline.
func (f *Fence) extendRevoked(grantedUntil func(netip.Addr) uptime.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set.extendRevoked(grantedUntil)
}

// shut withdraws all permissions.
func (f *Fence) shut() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.set.permitted)
	f.set.permittedUntil = 0
	f.arm()
	f.blocked.Notify() // arm sends no notification if the fence was already shut or broken.
}

// adopt records that the fence is open for ips already.
func (f *Fence) adopt(ips []netip.Addr, deadline uptime.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set.permit(ips)
	f.set.add(ips)
	f.set.permittedUntil = deadline
	f.setAlarm(deadline)
	f.timer.markOpened(deadline)
}

// refresh restarts the kernel's timeouts for an unchanged deadline.
func (f *Fence) refresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if deadline := f.set.deadline(); deadline != 0 {
		f.setAlarm(deadline)
		if f.timer.phase == fenceOpen {
			f.timer.extend(deadline)
		}
	}
}

// revokeForbidden marks what passes without a permission for blocking. It does nothing with `fence: none`, where nothing can be
// blocked. The caller holds mu.
func (f *Fence) revokeForbidden() {
	if f.Enforced() {
		f.set.revokeForbidden()
	}
}

// arm restores the invariant after a change of the set or the permissions. Reopening a fence takes a transaction, so that is left to
// Pass. The caller holds mu.
func (f *Fence) arm() {
	deadline := f.set.deadline()
	if deadline != 0 {
		f.setAlarm(deadline)
	}
	f.timer.moveTo(deadline)
	if f.timer.phase != fenceOpen && deadline != 0 && len(f.set.passing) > 0 {
		f.changed.Notify()
	}
}

// setAlarm gives the helper process and the Observer a deadline that the kernel is about to get. The caller holds mu.
func (f *Fence) setAlarm(deadline uptime.Instant) {
	now := f.options.Clock.Now()
	isPassing := f.timer.phase == fenceOpen && len(f.set.passing) > 0 && f.Enforced()
	f.options.Observer.FenceArmed(now, deadline, isPassing)
	f.alarmAt = now.Add(hostclock.TimeoutWithin(deadline.Sub(now)))
	f.alarm.set(deadline)
}
