package serving

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/storage"
	"vipd/vip"
	"vipd/vip/announce"
)

// kernelTimeout is how long the kernel may refuse to remove an address, or to restore the fence, before the daemon
// stops so that other nodes can take over.
const kernelTimeout = 2 * time.Second

// hostSync applies plans to the host: the fence, the kernel's addresses and their announcements. It always updates the
// gate first, so an address is blocked before it is removed and passes before it is added. Only the reconciler's
// goroutine uses it.
type hostSync struct {
	host      *lease.Host
	lease     Lease
	announcer platform.Announcer
	log       *slog.Logger
	fatal     loop.Fatal
	reset     func([]vip.Address) (int, error)

	served []vip.Address // what the host should be serving
	onHost []vip.Address // served, plus what the kernel has failed to remove

	// Reading the kernel's addresses is slow if there are many, so the result of the last update is reused.
	lastWanted  []vip.Address
	lastPresent []netip.Addr
	stale       bool // the kernel's addresses may differ from lastPresent

	guard      storage.Guard
	guardSpec  uint64 // the index of the specification that guard was computed from
	guardFinal bool   // guard only changes with the specification

	restoredAt    time.Time // when an address that another program had removed was last put back
	stuckSince    time.Time // since when the kernel has refused to remove an address
	unfencedSince time.Time // since when restoring the fence has failed
}

// hostUpdate is the result of an update of the host's addresses.
type hostUpdate struct {
	vip.Outcome
	err error // the kernel's addresses could not be read, so Outcome says nothing
	// complete reports that the host has exactly the wanted addresses.
	complete bool
}

// restoreFence recreates a fence that another program has removed, or that the kernel refused to change. If it
// returns false, nothing blocks the addresses, and the caller must remove them.
func (h *hostSync) restoreFence() bool {
	err := h.host.Gate.Restore()
	if err == nil {
		h.unfencedSince = time.Time{}
		return true
	}
	h.log.Error("cannot restore the fence; removing all virtual IPs", "error", err)
	if h.unfencedSince.IsZero() {
		h.unfencedSince = time.Now()
	} else if time.Since(h.unfencedSince) > kernelTimeout {
		h.fatal.Report(fmt.Errorf("the kernel does not enforce the lease: %w", err))
	}
	return false
}

// updateGuard makes the fence guard the addresses of the specification, and saves them for the next start. It
// reports whether the guarded addresses have changed.
func (h *hostSync) updateGuard(view *state.State, isMember bool) (changed bool) {
	if h.guardFinal && h.guardSpec == view.SpecIndex {
		return false
	}
	next, final := nextGuard(h.guard, view, isMember, IPs(h.onHost))
	changed = !slices.Equal(next.Addresses, h.guard.Addresses) || !slices.Equal(next.Shared, h.guard.Shared)
	if changed {
		if err := h.host.Gate.Guard(next.Addresses, next.Shared); err != nil {
			return false
		}
		h.host.SetGuard(next)
	}
	h.guard = next
	h.guardSpec = view.SpecIndex
	h.guardFinal = final
	return changed
}

// resetConnections resets the TCP connections of addresses that are about to be removed.
func (h *hostSync) resetConnections(addresses []vip.Address) {
	if len(addresses) == 0 {
		return
	}
	count, err := h.reset(addresses)
	if err != nil {
		h.log.Warn("cannot reset TCP connections; their clients will have to time out", "error", err)
	}
	if count > 0 {
		h.log.Info("reset TCP connections before releasing their address", "connections", count)
	}
}

// update gives the host the wanted addresses and no others. If the gate refuses, update only removes addresses.
func (h *hostSync) update(wanted []vip.Address) hostUpdate {
	if len(wanted) > 0 && h.host.Gate.Overdue() {
		// The helper process has removed the addresses. They must not come back before the next renewal, because the fence
		// may be missing.
		return hostUpdate{Outcome: vip.Outcome{Present: h.lastPresent}}
	}
	opened, gateOK := h.host.Gate.Pass(IPs(wanted))
	if !gateOK {
		wanted = subtract(wanted, subtract(wanted, h.served))
	}
	h.served = wanted
	leaving := subtract(h.onHost, wanted)
	h.announcer.Stop(IPs(leaving))
	outcome, err := h.setAddresses(wanted)
	// Stop also ends the announcements of a link-local address that stays on another link, so those start again.
	h.announce(needingAnnouncement(wanted, slices.Concat(opened, IPs(leaving)), outcome))

	stuck := notRemoved(leaving, outcome, err)
	h.onHost = slices.Concat(wanted, stuck)
	h.lease.ConfirmRemoved(IPs(h.onHost))
	h.markUsed(opened, outcome)

	// Other nodes may be waiting for the steps above, so logging comes last.
	if err != nil {
		h.log.Error("cannot update the host's addresses", "error", err)
	}
	if outcome.Changed() {
		h.log.Info("addresses changed", "added", outcome.Added, "removed", outcome.Removed)
	}
	h.checkStuck(stuck)
	return hostUpdate{Outcome: outcome, err: err, complete: gateOK && len(stuck) == 0 && len(outcome.Failed) == 0}
}

func (h *hostSync) setAddresses(wanted []vip.Address) (vip.Outcome, error) {
	unchanged := slices.Equal(wanted, h.lastWanted)
	if unchanged && !h.stale {
		return vip.Outcome{Present: h.lastPresent}, nil
	}
	outcome, err := h.host.Set(wanted)
	if unchanged && len(outcome.Added) > 0 {
		h.restoredAt = time.Now()
	}
	h.stale = err != nil || len(outcome.Failed) > 0
	h.lastWanted = wanted
	h.lastPresent = outcome.Present
	return outcome, err
}

// markUsed tells the lease which vacant addresses are now served. Some groups take vacant addresses without a conflict
// probe, and later holders then need none either.
func (h *hostSync) markUsed(opened []netip.Addr, outcome vip.Outcome) {
	if len(opened) == 0 {
		return
	}
	granted := h.host.Gate.Granted()
	var used []netip.Addr
	for _, ip := range opened {
		if granted[ip].Vacant && outcome.Has(ip) {
			used = append(used, ip)
		}
	}
	if len(used) > 0 {
		h.lease.MarkUsed(used)
	}
}

// checkStuck stops the daemon if the kernel has refused to remove addresses for too long.
func (h *hostSync) checkStuck(stuck []vip.Address) {
	switch {
	case len(stuck) == 0:
		h.stuckSince = time.Time{}
	case h.stuckSince.IsZero():
		h.stuckSince = time.Now()
	case time.Since(h.stuckSince) > kernelTimeout:
		h.fatal.Report(errors.New("the kernel refuses to remove virtual IPs"))
	}
}

// announce sends gratuitous ARP or unsolicited neighbour advertisements for addresses.
func (h *hostSync) announce(addresses []vip.Address) {
	targets := make([]announce.Target, len(addresses))
	for i, a := range addresses {
		targets[i] = announce.Target{Addr: a.Prefix.Addr(), Interface: a.Interface}
	}
	h.announcer.Announce(targets)
}

// needingAnnouncement returns the addresses that were added, and those of wanted that were on the host already and
// are among reopened.
func needingAnnouncement(wanted []vip.Address, reopened []netip.Addr, outcome vip.Outcome) []vip.Address {
	if len(reopened) == 0 {
		return outcome.Added
	}
	isReopened := setOf(reopened)
	isPresent := setOf(outcome.Present)
	isAdded := setOf(IPs(outcome.Added))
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
func notRemoved(leaving []vip.Address, outcome vip.Outcome, err error) []vip.Address {
	if err != nil {
		return leaving
	}
	failed := make(map[addressID]bool, len(outcome.Failed))
	for _, f := range outcome.Failed {
		failed[idOf(f.Address)] = true
	}
	for _, a := range outcome.Removed {
		delete(failed, idOf(a)) // the failure was to add the address back with new options
	}
	return slices.DeleteFunc(slices.Clone(leaving), func(a vip.Address) bool { return !failed[idOf(a)] })
}

// addressID identifies an address on the host, whatever its options.
type addressID struct {
	prefix netip.Prefix
	link   string
}

func idOf(a vip.Address) addressID { return addressID{a.Prefix, a.Interface} }

func addressesOf(holdings ...state.Holding) []vip.Address {
	var addresses []vip.Address
	for _, h := range holdings {
		for _, a := range h.Addresses {
			addresses = append(addresses, vip.Address(a))
		}
	}
	return addresses
}

// IPs returns the addresses without their prefix lengths and interfaces, in the order given.
func IPs(addresses []vip.Address) []netip.Addr {
	ips := make([]netip.Addr, len(addresses))
	for i, a := range addresses {
		ips[i] = a.Prefix.Addr()
	}
	return ips
}

// sortedIPs returns the addresses of all lists, sorted and without duplicates.
func sortedIPs(lists ...[]netip.Addr) []netip.Addr {
	ips := slices.Concat(lists...)
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips)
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
