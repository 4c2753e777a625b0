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

// Guard sets the addresses whose packets the fence drops unless they pass; see [platform.Fence]. After an error the
// fence counts as broken.
func (f *Fence) Guard(all, shared []netip.Addr) error {
	err := f.options.Kernel.Guard(all, shared)
	if err != nil {
		f.markBroken(err)
	}
	return err
}

// blockRevoked removes the revoked addresses from the set.
func (f *Fence) blockRevoked() {
	defer f.beginTransactions()()
	if f.timer.phase != fenceBroken {
		f.block(slices.Collect(maps.Keys(f.set.revoked)))
	}
}

// beginTransactions takes both locks, as unlocked, block, noteBlocked, reopen and openEmpty require.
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
	f.set.remove(ips)
	f.served.add(ips, min(f.options.Clock.Now(), f.timer.armedUntil))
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
