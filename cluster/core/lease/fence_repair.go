package lease

import (
	"errors"
	"net/netip"

	"vipd/vip/fence"
)

// Any program can remove the fence, and most firewall reloads do. This file notices that and recreates the fence.

// Verify checks that the kernel still has the fence as vipd created it, and marks it as broken if not.
func (f *Fence) Verify() {
	switch err := f.options.Kernel.Verify(); {
	case errors.Is(err, fence.ErrGone):
		f.markBroken(err)
	case err != nil:
		f.options.Log.Warn("cannot verify the fence", "error", err)
	}
}

// Upgrade converts a fence that was adopted from an earlier release. If that fails, Restore replaces it.
func (f *Fence) Upgrade() {
	if err := f.options.Kernel.Upgrade(); err != nil {
		f.markBroken(err)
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

// recreate leaves the served addresses unguarded until the new fence is open, so that they lose no packet. The caller has
// called beginTransactions.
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
