package hold

import (
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/vip/fence"
)

// Fence knows which addresses are promised to this host, and lets only those through the kernel's packet filter, for as long as
// all of them are promised. The keeper says what is promised, and the address reconciler which of that the host should
// answer for. So whatever either does late, the host answers for nothing that was given back.
type Fence struct {
	Kernel  machine.Fence
	Changed loop.Topic // the address reconciler has something to do
	clock   machine.Clock
	log     *slog.Logger

	mu           loop.Mutex
	promised     map[netip.Addr]bool            // true: nobody had it before, so a host outside the cluster may
	passing      map[netip.Addr]bool            // what the kernel lets through while the fence is open
	passedUntil  map[netip.Addr]promise.Instant // what has stopped passing within vacantAfter
	until        promise.Instant                // when the first promise ends; 0: there is none
	withoutLease promise.Instant                // until when groups may be held without promises; 0: they may not
	open         bool
	kept         bool            // the next start finds the fence as it is
	broken       bool            // another program removed the fence, or the kernel refused a change
	removedAt    promise.Instant // when another program last removed or changed the fence; 0: never
}

// NewFence returns a Fence that is shut.
func NewFence(c machine.Clock, fence machine.Fence, log *slog.Logger) *Fence {
	return &Fence{clock: c, Kernel: fence, log: log, promised: map[netip.Addr]bool{}, passing: map[netip.Addr]bool{}, passedUntil: map[netip.Addr]promise.Instant{}}
}

// vacantAfter is for how long an address that this host had does not count as one that nobody had. The voters forget its holder with the
// lease, and to ask the network would make a short outage of theirs half a second longer.
const vacantAfter = 2 * time.Second

// Promise adds addresses that this host may answer for from now on. It returns those that it answers for already, without a lease, or
// did a moment ago.
func (f *Fence) Promise(opened []promise.Open) (used []netip.Addr) {
	if len(opened) == 0 {
		return nil
	}
	f.mu.Lock()
	now := f.clock.Now()
	maps.DeleteFunc(f.passedUntil, func(_ netip.Addr, at promise.Instant) bool { return now.Sub(at) > vacantAfter })
	for _, o := range opened {
		own := f.passing[o.Address] || f.passedUntil[o.Address] != 0
		if f.promised[o.Address] = o.Vacant && !own; own {
			used = append(used, o.Address)
		}
	}
	f.mu.Unlock()
	f.Changed.Notify()
	return used
}

// Revoke ends the permission for addresses, and reports whether the kernel drops their packets from now on. Otherwise they have to
// be removed from the host first.
func (f *Fence) Revoke(ips []netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, ip := range ips {
		delete(f.promised, ip)
	}
	f.Changed.Notify()
	if f.isNone() || f.broken {
		return false
	}
	return f.block(ips)
}

// block has the kernel drop the packets of addresses. The caller holds mu.
func (f *Fence) block(ips []netip.Addr) bool {
	if len(ips) == 0 {
		return true
	}
	if err := f.Kernel.Block(ips); err != nil {
		f.markBroken(err)
		return false
	}
	until := min(f.clock.Now(), max(f.until, f.withoutLease))
	for _, ip := range ips {
		if f.passing[ip] {
			f.passedUntil[ip] = until
		}
		delete(f.passing, ip)
	}
	return true
}

// Promised returns the addresses that this host may answer for. The value says whether nobody had the address before.
func (f *Fence) Promised() map[netip.Addr]bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.promised)
}

// free notes that no host outside the cluster has these addresses.
func (f *Fence) free(ips []netip.Addr) {
	f.mu.Lock()
	news := false
	for _, ip := range ips {
		if f.promised[ip] {
			f.promised[ip], news = false, news || !f.passing[ip]
		}
	}
	f.mu.Unlock()
	if news {
		f.Changed.Notify()
	}
}

// Permits reports whether this host may answer for an address now, by promises or without them, whether or not it does.
func (f *Fence) Permits(ip netip.Addr, withoutLease bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.clock.Now()
	if withoutLease {
		return now.Before(f.withoutLease)
	}
	_, promised := f.promised[ip]
	return promised && now.Before(f.until)
}

// Answers reports whether this host may answer for an address at this moment.
func (f *Fence) Answers(ip netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, promised := f.promised[ip] // without a fence, what was revoked still passes
	return f.open && f.passing[ip] && (promised || f.withoutLease != 0) && f.clock.Now().Before(max(f.until, f.withoutLease))
}

// Pass lets these addresses through, as far as they are promised or held without promises, and no others. It returns those that
// pass only now. ok is false if the kernel refused.
func (f *Fence) Pass(want []netip.Addr) (fresh []netip.Addr, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	wanted := map[netip.Addr]bool{}
	for _, ip := range want {
		_, promised := f.promised[ip]
		wanted[ip] = promised || f.withoutLease != 0
	}
	var gone []netip.Addr
	for ip := range f.passing {
		if !wanted[ip] {
			gone = append(gone, ip)
		}
	}
	if f.broken || !f.block(gone) || len(want) > 0 && !f.open && !f.reopen() {
		return nil, false
	}
	for _, ip := range want {
		if wanted[ip] && !f.passing[ip] {
			fresh = append(fresh, ip)
		}
	}
	if len(fresh) == 0 {
		return nil, true
	}
	if err := f.Kernel.Hold(fresh); err != nil {
		f.markBroken(err)
		return nil, false
	}
	for _, ip := range fresh {
		f.passing[ip] = true
	}
	return fresh, true
}

// SetUntil sets when the fence has to shut for all addresses; 0: now.
func (f *Fence) SetUntil(until promise.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.until = until
	f.extend()
}

// Refresh sets the kernel's timer to what is left.
func (f *Fence) Refresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.extend()
}

// extend tells the kernel the present end. The caller holds mu.
func (f *Fence) extend() {
	until := max(f.until, f.withoutLease)
	switch {
	case until == 0:
		f.shut()
		return
	case f.open:
		f.extendOpen(until)
	}
	if !f.open && len(f.passing) > 0 {
		f.reopen()
		f.Changed.Notify() // also if that failed: the reconciler tries until the addresses pass again
	}
}

// extendOpen sets the end of the open fence, or finds that it has shut. The caller holds mu.
func (f *Fence) extendOpen(until promise.Instant) {
	switch err := f.Kernel.Extend(int64(until)); {
	case errors.Is(err, fence.ErrStalled):
		f.log.Debug("held up while extending the lease; the earlier end stands", "error", err)
	case errors.Is(err, fence.ErrShut):
		f.log.Warn("the fence shut too early; opening it again", "error", err)
		f.open = false
	case err != nil:
		f.markBroken(err)
	}
}

// reopen opens a shut fence. What passed before passes again only when the reconciler asks for it: the kernel opens the fence only
// while it lets no address through. The caller holds mu.
func (f *Fence) reopen() bool {
	until := max(f.until, f.withoutLease)
	if f.broken || !f.clock.Now().Before(until) || !f.block(slices.Collect(maps.Keys(f.passing))) {
		return false
	}
	switch err := f.Kernel.Open(int64(until)); {
	case errors.Is(err, fence.ErrShut), errors.Is(err, fence.ErrStalled): // nearly over, or this process was held up
		return false
	case err != nil:
		f.markBroken(err)
		return false
	}
	f.open = true
	return true
}

// shut shuts the fence if it is open. The caller holds mu.
func (f *Fence) shut() {
	if !f.open {
		return
	}
	f.open = false
	if err := f.Kernel.Shut(); err != nil {
		f.markBroken(err)
	}
}

// Shut ends all permissions and shuts the fence.
func (f *Fence) Shut() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.promised)
	f.until, f.withoutLease = 0, 0
	f.shut()
}

// IsOpen reports whether the fence lets anything through.
func (f *Fence) IsOpen() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open
}

// HeldUntil returns until when this host may answer for addresses, by promises or without them; 0: it may not.
func (f *Fence) HeldUntil() promise.Instant {
	f.mu.Lock()
	defer f.mu.Unlock()
	return max(f.until, f.withoutLease)
}

// AllowWithoutLease permits groups to be held without promises until an instant.
func (f *Fence) AllowWithoutLease(until promise.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.withoutLease = until
	f.extend()
}

// EndWithoutLease ends the permission of AllowWithoutLease. What is not promised either is dropped from now on.
func (f *Fence) EndWithoutLease() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.withoutLease == 0 {
		return
	}
	f.withoutLease = 0
	f.block(f.unpromised())
	f.extend()
}

// HoldsWithoutLease reports whether this host answers for addresses that are not promised.
func (f *Fence) HoldsWithoutLease() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.withoutLease != 0 && f.clock.Now().Before(f.withoutLease) && len(f.unpromised()) > 0
}

// unpromised returns what passes without being promised. The caller holds mu.
func (f *Fence) unpromised() (ips []netip.Addr) {
	for ip := range f.passing {
		if _, promised := f.promised[ip]; !promised {
			ips = append(ips, ip)
		}
	}
	return ips
}

// Adopt goes on with the fence that the previous process left open for these addresses.
func (f *Fence) Adopt(ips []netip.Addr, until promise.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open, f.until = true, until
	for _, ip := range ips {
		f.promised[ip], f.passing[ip] = false, true
	}
}

// KeepForRestart makes Close leave the fence as it is, open until the promises end.
func (f *Fence) KeepForRestart() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept = true
}

// CancelKeep undoes KeepForRestart, and shuts the fence.
func (f *Fence) CancelKeep() {
	f.mu.Lock()
	f.kept = false
	f.mu.Unlock()
	f.Shut()
}

// Kept reports whether fence and addresses stay as they are when the daemon ends.
func (f *Fence) Kept() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.kept
}

// Close ends the use of the fence. After KeepForRestart the fence stays as it is. Otherwise it is shut, and removed
// unless keep is set.
func (f *Fence) Close(keep bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.kept:
		f.Kernel.Detach()
		return nil
	case keep:
		defer f.Kernel.Detach()
		return f.Kernel.Shut()
	}
	return f.Kernel.Close()
}
