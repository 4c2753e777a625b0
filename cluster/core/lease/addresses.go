package lease

import (
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/uptime"
	"vipd/vip"
	"vipd/vip/announce"
)

// Update is the result of [Server.Serve].
type Update struct {
	vip.Outcome
	// Err is set if the kernel's addresses could not be read. Outcome says nothing in that case.
	Err error
	// Complete reports that the host has exactly the wanted addresses.
	Complete bool
	// Restored reports that another program had removed an address, which is back now.
	Restored bool
}

// hostAddresses adds and removes this host's virtual IPs, and announces them. It tells the lease which ones are gone, and never
// waits for a transaction of the fence.
type hostAddresses struct {
	options ServerOptions
	onHost  atomic.Pointer[[]vip.Address] // served, plus what the kernel has failed to remove

	mu         loop.Mutex     // guards the following fields and the kernel's addresses
	served     []vip.Address  // what the host should be serving
	stuckSince uptime.Instant // since when the kernel has refused to remove an address

	// Reading the kernel's addresses is slow if there are many, so the result of the last update is reused.
	lastWanted  []vip.Address
	lastPresent []netip.Addr
	stale       bool // the kernel's addresses may differ from lastPresent
	hasFailed   bool // the last update could not read the kernel's addresses
}

// newHostAddresses takes over the addresses that the host has adopted.
func newHostAddresses(o ServerOptions) *hostAddresses {
	h := &hostAddresses{options: o, stale: true}
	if adopted := o.Host.RestartHold.Adopted; adopted != nil {
		h.served = adopted.OnHost
	}
	h.onHost.Store(new(h.served))
	return h
}

// list returns the virtual IPs that are on the host.
func (h *hostAddresses) list() []vip.Address { return *h.onHost.Load() }

// set gives the host those of the wanted addresses that are safe, and no others. It adds none unless mayAdd is set. opened lists the
// addresses that have just begun to pass the fence.
func (h *hostAddresses) set(wanted []vip.Address, opened []netip.Addr, mayAdd bool) Update {
	h.mu.Lock()
	defer h.mu.Unlock()
	// The permissions are checked again, because the caller may have waited for a firewall reload that has outlasted the lease and
	// removed the fence. safeOnHost alone would accept a revoked address, which may stay on the host but must not be added.
	fence := h.options.Host.Gate.Fence
	allowed := fence.safeOnHost(fence.permitted(wanted))
	if !mayAdd {
		allowed = subtract(allowed, subtract(allowed, h.served))
	}
	update := h.configure(allowed, opened)
	update.Complete = update.Complete && mayAdd && len(allowed) == len(wanted)
	return update
}

// unchanged returns the result of an update that does nothing.
func (h *hostAddresses) unchanged() Update {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Update{Outcome: vip.Outcome{Present: h.lastPresent}}
}

// removeRevoked removes the addresses that the host may no longer have, even if Serve is never called again or is waiting for
// a transaction. It returns how long to wait before the next call.
func (h *hostAddresses) removeRevoked() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	fence := h.options.Host.Gate.Fence
	hasOnlyPermitted := len(fence.permitted(h.served)) == len(h.list())
	if hasOnlyPermitted {
		h.options.Lease.ConfirmRemoved(vip.IPs(h.list()))
		return loop.UntilWoken
	}
	h.configure(fence.safeOnHost(h.served), nil)
	if h.stuckSince != 0 {
		return kernelRetry
	}
	return loop.UntilWoken
}

// renewLifetimes keeps the kernel from expiring the addresses.
func (h *hostAddresses) renewLifetimes() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.options.Host.Refresh(); err != nil {
		h.options.Log.Warn("cannot renew the lifetimes of the virtual IPs", "error", err)
	}
	h.stale = true
}

// configure gives the host the wanted addresses and no others. It announces the addresses that it adds, and those in opened,
// which have just begun to pass the fence. The caller holds mu.
func (h *hostAddresses) configure(wanted []vip.Address, opened []netip.Addr) Update {
	h.served = wanted
	leaving := subtract(h.list(), wanted)
	h.options.Announcer.Stop(vip.IPs(leaving))
	update := h.setAddresses(wanted)
	if h.hasFailed { // The previous update may have added any of the addresses without announcing it.
		opened = vip.IPs(wanted)
	}
	h.hasFailed = update.Err != nil
	// Stop also ends the announcements of a link-local address that stays on another link, so those start again.
	h.announce(needingAnnouncement(wanted, slices.Concat(opened, vip.IPs(leaving)), update.Outcome))

	stuck := notRemoved(leaving, update)
	h.onHost.Store(new(slices.Concat(wanted, stuck)))
	h.options.Lease.ConfirmRemoved(vip.IPs(h.list()))
	h.markUsed(opened, update.Outcome)

	// Other nodes may be waiting for the steps above, so logging comes last.
	if update.Err != nil {
		h.options.Log.Error("cannot update the host's addresses", "error", update.Err)
	}
	if update.Changed() {
		h.options.Log.Info("addresses changed", "added", update.Added, "removed", update.Removed)
	}
	h.checkStuck(stuck)
	update.Complete = update.Err == nil && len(stuck) == 0 && len(update.Failed) == 0
	return update
}

func (h *hostAddresses) setAddresses(wanted []vip.Address) Update {
	unchanged := slices.Equal(wanted, h.lastWanted)
	if unchanged && !h.stale {
		return Update{Outcome: vip.Outcome{Present: h.lastPresent}}
	}
	outcome, err := h.options.Host.Set(wanted)
	h.stale = err != nil || len(outcome.Failed) > 0
	h.lastWanted = wanted
	h.lastPresent = outcome.Present
	return Update{Outcome: outcome, Err: err, Restored: unchanged && len(outcome.Added) > 0}
}

// markUsed tells the lease which vacant addresses are now served. Some groups take vacant addresses without a conflict
// probe, and later holders then need none either.
func (h *hostAddresses) markUsed(opened []netip.Addr, outcome vip.Outcome) {
	if len(opened) == 0 {
		return
	}
	granted := h.options.Host.Gate.Granted()
	var used []netip.Addr
	for _, ip := range opened {
		if granted[ip].Vacant && outcome.Has(ip) {
			used = append(used, ip)
		}
	}
	if len(used) > 0 {
		h.options.Lease.MarkUsed(used)
	}
}

// checkStuck stops the daemon if the kernel has refused to remove addresses for too long.
func (h *hostAddresses) checkStuck(stuck []vip.Address) {
	switch {
	case len(stuck) == 0:
		h.stuckSince = 0
	case h.stuckSince == 0:
		h.stuckSince = h.options.Clock.Now()
	case h.options.Clock.Now().Sub(h.stuckSince) > kernelTimeout:
		h.options.Fatal.Report(errors.New("the kernel refuses to remove virtual IPs"))
	}
}

// recheck makes the next update read the kernel's addresses.
func (h *hostAddresses) recheck() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stale = true
}

func (h *hostAddresses) announce(addresses []vip.Address) {
	targets := make([]announce.Target, len(addresses))
	for i, a := range addresses {
		targets[i] = announce.Target{Addr: a.Prefix.Addr(), Interface: a.Interface}
	}
	h.options.Announcer.Announce(targets)
}

// needingAnnouncement returns the addresses that were added, and those of wanted that were on the host already and
// are among reopened.
func needingAnnouncement(wanted []vip.Address, reopened []netip.Addr, outcome vip.Outcome) []vip.Address {
	if len(reopened) == 0 {
		return outcome.Added
	}
	isReopened := setOf(reopened)
	isPresent := setOf(outcome.Present)
	isAdded := setOf(vip.IPs(outcome.Added))
	addresses := slices.Clone(outcome.Added)
	for _, a := range wanted {
		if ip := a.Prefix.Addr(); isReopened[ip] && isPresent[ip] && !isAdded[ip] {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

// notRemoved returns the addresses of leaving that are still on the host after an update. After an error, that is
// assumed of all of them.
func notRemoved(leaving []vip.Address, update Update) []vip.Address {
	if update.Err != nil {
		return leaving
	}
	failed := make(map[vip.ID]bool, len(update.Failed))
	for _, f := range update.Failed {
		failed[f.Address.ID()] = true
	}
	for _, a := range update.Removed {
		delete(failed, a.ID()) // the failure was to add the address back with new options
	}
	return slices.DeleteFunc(slices.Clone(leaving), func(a vip.Address) bool { return !failed[a.ID()] })
}

// subtract returns the elements of list that are not in other, in their original order.
func subtract(list, other []vip.Address) []vip.Address {
	drop := setOf(other)
	var rest []vip.Address
	for _, a := range list {
		if !drop[a] {
			rest = append(rest, a)
		}
	}
	return rest
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, element := range list {
		set[element] = true
	}
	return set
}
