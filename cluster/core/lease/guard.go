package lease

import (
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
	"vipd/storage"
	"vipd/vip"
)

// guardTimeout is how long a node waits for the other members to guard a new address. A member that has not reported
// by then is assumed to be unreachable.
const guardTimeout = time.Second

// guard makes the fence drop every address of the specification that does not pass, and saves them for the next start.
type guard struct {
	options ServerOptions
	// specIndex is that of the newest specification whose addresses are guarded, and whose deleted addresses have left the host.
	// It is the only field that may be read concurrently.
	specIndex atomic.Uint64

	current   storage.Guard
	madeFrom  uint64 // the index of the specification that current was computed from
	isFinal   bool   // current only changes with the specification
	unguarded unguardedAddresses
}

// update follows the specification. onHost lists the virtual IPs that are on the host.
func (g *guard) update(onHost []vip.Address) {
	o := g.options
	view := o.Replica.View()
	if g.isFinal && g.madeFrom == view.SpecIndex {
		return
	}
	next, isFinal := nextGuard(g.current, view, o.Self.EntryIn(view) != nil, vip.IPs(onHost))
	if !slices.Equal(next.Addresses, g.current.Addresses) || !slices.Equal(next.Shared, g.current.Shared) {
		if err := o.Host.Gate.Fence.Guard(next.Addresses, next.Shared); err != nil {
			return // The fence is broken now, and this is repeated when it has been restored.
		}
		o.Host.SetGuard(next)
		g.unguarded.add(g.current, next, view.SpecIndex, o.Clock.Now())
	}
	o.Announcer.SetGroups(len(view.Groups))
	g.current = next
	g.madeFrom = view.SpecIndex
	g.isFinal = isFinal
	if isFinal && g.specIndex.Swap(view.SpecIndex) != view.SpecIndex {
		o.OnGuarded()
	}
}

func (g *guard) has(ip netip.Addr) bool { return containsSorted(g.current.Addresses, ip) }

// withheld returns the new addresses that other members may not guard yet.
func (g *guard) withheld() map[netip.Addr]bool {
	guardedByAll := func(specIndex uint64) bool { return g.options.GuardedByAll(g.options.Replica.View(), specIndex) }
	return g.unguarded.pending(g.options.Clock.Now(), guardedByAll)
}

// nextGuard returns the addresses that the fence should guard: those of the specification, and those that are still on
// the host. final reports that the result depends on the specification alone.
//
// A state that is older than the current guard removes nothing from it. That happens after a restart, and while a
// node that has joined again replays the log from before its membership.
func nextGuard(
	current storage.Guard, view *state.State, isMember bool, onHost []netip.Addr,
) (next storage.Guard, final bool) {
	var all, shared []netip.Addr
	for _, g := range view.Groups {
		all = append(all, g.IPs()...)
		if g.Guard == state.GuardARP {
			shared = append(shared, g.IPs()...)
		}
	}
	if view.Index < current.Index || !isMember {
		return storage.Guard{
			Index:     max(view.Index, current.Index),
			Addresses: sortedIPs(all, onHost, current.Addresses),
			Shared:    sortedIPs(shared, current.Shared),
		}, false
	}
	specified := sortedIPs(all)
	next = storage.Guard{Index: view.Index, Addresses: sortedIPs(specified, onHost), Shared: sortedIPs(shared)}
	return next, len(next.Addresses) == len(specified)
}

// unguardedAddresses are addresses that are new to the specification. Another member's host may already have one, and
// serves it until its daemon guards it. So no node takes a new address before all members guard it.
type unguardedAddresses struct {
	addresses map[netip.Addr]bool
	specIndex uint64 // of the specification that added the latest of them
	deadline  uptime.Instant
}

// add records the addresses that this node's guard has gained.
func (u *unguardedAddresses) add(before, after storage.Guard, specIndex uint64, now uptime.Instant) {
	if before.Index == 0 {
		return // at a node's first start, all addresses are new to it but not to the others
	}
	for _, ip := range after.Addresses {
		if containsSorted(before.Addresses, ip) {
			continue
		}
		if u.addresses == nil {
			u.addresses = map[netip.Addr]bool{}
		}
		u.addresses[ip] = true
		u.specIndex = specIndex
		u.deadline = now.Add(guardTimeout)
	}
}

// pending returns the addresses that must not be served yet.
func (u *unguardedAddresses) pending(now uptime.Instant, guardedByAll func(specIndex uint64) bool) map[netip.Addr]bool {
	if len(u.addresses) > 0 && (!now.Before(u.deadline) || guardedByAll(u.specIndex)) {
		u.addresses = nil
	}
	return u.addresses
}

func containsSorted(sorted []netip.Addr, ip netip.Addr) bool {
	_, found := slices.BinarySearchFunc(sorted, ip, netip.Addr.Compare)
	return found
}

// sortedIPs returns the addresses of all lists, sorted and without duplicates.
func sortedIPs(lists ...[]netip.Addr) []netip.Addr {
	ips := slices.Concat(lists...)
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips)
}
