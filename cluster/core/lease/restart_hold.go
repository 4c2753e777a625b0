package lease

import (
	"net/netip"
	"slices"
	"sync/atomic"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/storage"
	"vipd/vip"
)

// RestartHold is this process's part in a lease that outlasts a restart of the daemon. It is safe for concurrent use, and its zero
// value stands for none.
//
//	          ExtendUntil               Keep, at the stop       Host.SaveHold, and the next OpenHost
//	ordinary ------------> extended ---------------------> kept -----------------------------------> adopted
//	    ^                     |                             |                                           |
//	    +---------------------+-----------------------------+-------------------------------------------+
//	       the time is up, or it is cancelled                      the view has caught up with the predecessor's
type RestartHold struct {
	// Adopted is what the previous process has left, or nil. It never changes.
	Adopted *Adopted

	changed    loop.Topic
	until      atomic.Int64
	isKept     atomic.Bool
	isCaughtUp atomic.Bool
}

// Adopted is what the previous process left under a restart-hold.
type Adopted struct {
	storage.RestartHold
	// Client is the state of the previous process's lease.
	Client promise.ClientState
	// OnHost lists the addresses that the host has served throughout the restart.
	OnHost []vip.Address

	permits map[string]platform.Permit // of the units that have kept running
}

// has reports whether the host still serves ip.
func (a *Adopted) has(ip netip.Addr) bool {
	return slices.ContainsFunc(a.OnHost, func(address vip.Address) bool { return address.Prefix.Addr() == ip })
}

// ExtendUntil makes the node request a lease that lasts until end, as soon as the log permits the node an extended
// lease. An end of 0 cancels the request; what has been granted stays granted.
func (h *RestartHold) ExtendUntil(end uptime.Instant) {
	h.until.Store(int64(end))
	h.changed.Notify()
}

// Until returns the last argument of ExtendUntil, which may have passed.
func (h *RestartHold) Until() uptime.Instant { return uptime.Instant(h.until.Load()) }

// Keep sets whether the fence and the addresses stay in place when the daemon exits.
func (h *RestartHold) Keep(keep bool) { h.isKept.Store(keep) }

// Kept returns the last argument of Keep.
func (h *RestartHold) Kept() bool { return h.isKept.Load() }

// AdoptionPending reports whether adopted addresses must be left alone for now, because view is older than the state that
// the previous process acted on.
func (h *RestartHold) AdoptionPending(view *state.State, now uptime.Instant) bool {
	if h.Adopted == nil {
		return false
	}
	if view.Index >= h.Adopted.Index || !now.Before(uptime.Instant(h.Adopted.Until)) {
		h.isCaughtUp.Store(true)
	}
	return !h.isCaughtUp.Load()
}
