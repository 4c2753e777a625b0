package lease

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"vipd/vip/fence"
)

// Pass makes the fence pass exactly the permitted addresses among want, and returns those that did not pass before.
// ok is false if the fence is broken or cannot be opened; the caller should then add no address and try again later.
func (f *Fence) Pass(want []netip.Addr) (added []netip.Addr, ok bool) {
	defer f.beginTransactions()()
	if f.timer.phase == fenceBroken || !f.block(f.set.except(want)) {
		return nil, false
	}
	if len(want) > 0 && f.timer.phase != fenceOpen && !f.reopen() {
		return nil, false
	}

	// The transactions above release mu, so the permissions are checked only now. The addresses count as passing from
	// here on, so that one that is revoked during the next transaction is not released before it has been blocked.
	added = f.set.add(want)
	if len(added) == 0 {
		return nil, true
	}
	if err := f.unlocked(func() error { return f.options.Kernel.Pass(added) }); err != nil {
		f.timer.markBroken(err)
		return nil, false
	}
	return added, true
}

// blockRevoked removes the revoked addresses from the set.
func (f *Fence) blockRevoked() {
	defer f.beginTransactions()()
	if f.timer.phase != fenceBroken {
		f.block(slices.Collect(maps.Keys(f.set.revoked)))
	}
}

// beginTransactions takes both locks, as the unexported methods below require.
func (f *Fence) beginTransactions() (end func()) {
	f.transaction.Lock()
	f.mu.Lock()
	return func() {
		f.mu.Unlock()
		f.transaction.Unlock()
	}
}

// unlocked runs a transaction with mu released.
func (f *Fence) unlocked(transaction func() error) error {
	f.mu.Unlock()
	defer f.mu.Lock()
	return transaction()
}

// block removes ips from the set and reports whether that succeeded.
func (f *Fence) block(ips []netip.Addr) bool {
	if len(ips) == 0 {
		return true
	}
	if err := f.unlocked(func() error { return f.options.Kernel.Block(ips) }); err != nil {
		f.timer.markBroken(err)
		return false
	}
	f.noteBlocked(ips)
	return true
}

// noteBlocked records that ips no longer pass the fence, and so no longer hold its deadline back.
func (f *Fence) noteBlocked(ips []netip.Addr) {
	f.set.remove(ips, min(f.options.Clock.Now(), f.timer.armedUntil))
	f.arm()
	f.blocked.Notify()
}

// reopen empties and opens a shut fence, and reports whether that succeeded. The grants of the addresses in its set may have been
// released since it was shut.
func (f *Fence) reopen() bool {
	return f.options.Clock.Now().Before(f.set.permittedUntil) && f.block(f.set.except(nil)) && f.openEmpty()
}

// openEmpty opens a shut fence whose set is empty, and reports whether that succeeded.
func (f *Fence) openEmpty() bool {
	deadline := f.set.deadline()
	switch err := f.unlocked(func() error { return f.options.Kernel.Open(int64(deadline)) }); {
	case errors.Is(err, fence.ErrShut), errors.Is(err, fence.ErrStalled):
		return false // The lease is nearly over, or this process was stalled.
	case err != nil:
		f.timer.markBroken(err)
		return false
	}
	f.timer.markOpened(deadline)
	f.arm() // The deadline may have moved during the transaction.
	return f.timer.phase == fenceOpen
}

// Guard sets the addresses whose packets the fence drops unless they pass; see [platform.Fence]. After an error the
// fence counts as broken.
func (f *Fence) Guard(all, shared []netip.Addr) error {
	err := f.options.Kernel.Guard(all, shared)
	if err != nil {
		f.markBroken(err)
	}
	return err
}

// Verify checks that the kernel still has the fence as vipd created it, and marks it as broken if not.
func (f *Fence) Verify() {
	switch err := f.options.Kernel.Verify(); {
	case errors.Is(err, fence.ErrGone):
		f.markBroken(err)
	case err != nil:
		f.options.Log.Warn("cannot verify the fence", "error", err)
	}
}

func (f *Fence) markBroken(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.timer.markBroken(err)
}

// Restore recreates a broken fence. The addresses that this host serves under a valid lease keep passing throughout, and
// all others are blocked. If another program removes the new fence too, Restore returns nil and the fence is broken
// again.
func (f *Fence) Restore() error {
	defer f.beginTransactions()()
	f.timer.beginRepair()
	f.isRestoring = true
	err := f.recreate()
	f.isRestoring = false
	if errors.Is(err, fence.ErrGone) {
		f.timer.markBroken(err)
		return nil
	}
	if err != nil {
		f.timer.failRepair()
		f.forgetIfExpired()
	}
	return err
}

// recreate leaves the served addresses unguarded until the new fence is open, so that they lose no packet.
func (f *Fence) recreate() error {
	var serving, others []netip.Addr
	hasLease := f.options.Clock.Now().Before(f.set.deadline())
	for ip := range f.set.passing {
		if hasLease && f.set.mayStay(ip) {
			serving = append(serving, ip)
		} else {
			others = append(others, ip)
		}
	}
	if err := f.unlocked(func() error { return f.options.Kernel.Restore(serving) }); err != nil {
		return err
	}
	f.noteBlocked(others)
	switch {
	case len(serving) == 0:
	case f.openEmpty():
		return f.unlocked(func() error { return f.options.Kernel.Pass(serving) })
	case f.timer.phase != fenceBroken:
		f.block(serving)
	}
	return nil
}

// forgetIfExpired records all addresses as blocked if the fence's deadline has passed, so that revoked addresses can be released
// while Restore keeps failing.
//
// An expired fence drops every guarded address, and a restored one keeps dropping an address until Pass adds it. If the fence is
// missing, the kernel drops nothing, and the only protection is that a release also waits until the address has left the host.
func (f *Fence) forgetIfExpired() {
	if !f.options.Clock.Now().Before(f.timer.armedUntil) {
		f.noteBlocked(f.set.except(nil))
	}
}

// leftAs is how a process leaves the fence behind.
type leftAs int

const (
	leftAsItIs  leftAs = iota // for the next process
	leftShut                  // it drops every guarded address
	leftPassing               // it passes whatever addresses the host has
)

// close ends this process's use of the fence.
func (f *Fence) close(left leftAs) error {
	f.transaction.Lock()
	defer f.transaction.Unlock()
	if left == leftPassing {
		return f.options.Kernel.Close()
	}
	defer f.options.Kernel.Detach()
	if left == leftShut {
		return f.options.Kernel.Shut()
	}
	return nil
}
