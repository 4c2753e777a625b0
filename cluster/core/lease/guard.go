package lease

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/storage"
	"vipd/vip"
)

// guardTimeout is how long a node waits for the other members to guard a new address. A member that has not reported
// by then is assumed to be unreachable.
const guardTimeout = time.Second

// guard makes the fence drop every virtual IP that does not pass, whoever has put it on the host. An address goes through these
// states:
//
//	          specified             all members guard it,                 deleted from the specification,
//	unknown ------------> withheld ------------------------> servable ------------------------------------> unknown
//	                      guarded   or guardTimeout passes   guarded      and gone from this host
//
// A new process begins with the addresses in the [GuardFile], which [OpenHost] has guarded before anything else runs. It withholds
// none of those. Only the [Server] uses a guard, under its lock.
type guard struct {
	fence *Fence
	file  *GuardFile
	clock platform.Clock
	// guardedByAll reports whether all other live members guard the addresses of the specification with this index.
	guardedByAll func(specIndex uint64) bool

	current   storage.Guard      // what the fence guards
	specIndex uint64             // of the specification that current was computed from
	isFinal   bool               // current only changes with the specification
	unguarded unguardedAddresses // what is withheld
}

// update follows the specification, and reports whether it had anything new to look at. isMember is true if view has this node, and
// onHost lists the virtual IPs that are on the host.
func (g *guard) update(view *state.State, isMember bool, onHost []vip.Address) (isUpdated bool) {
	if g.isFinal && g.specIndex == view.SpecIndex {
		return false
	}
	next, isFinal := nextGuard(g.current, view, isMember, vip.IPs(onHost))
	if !slices.Equal(next.Addresses, g.current.Addresses) || !slices.Equal(next.Shared, g.current.Shared) {
		if err := g.fence.Guard(next.Addresses, next.Shared); err != nil {
			return false // The fence is broken now, and this is repeated when it has been restored.
		}
		g.file.set(next)
		g.unguarded.add(g.current, next, view.SpecIndex, g.clock.Now())
	}
	g.current = next
	g.specIndex = view.SpecIndex
	g.isFinal = isFinal
	return true
}

// servable returns those of addresses that this host guards and that are not withheld. It reuses the slice.
func (g *guard) servable(addresses []vip.Address) []vip.Address {
	withheld := g.withheld()
	return slices.DeleteFunc(addresses, func(a vip.Address) bool {
		return withheld[a.Prefix.Addr()] || !containsSorted(g.current.Addresses, a.Prefix.Addr())
	})
}

// withheld returns the new addresses that other members may not guard yet.
func (g *guard) withheld() map[netip.Addr]bool {
	return g.unguarded.pending(g.clock.Now(), g.guardedByAll)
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
// serves it until its daemon guards it. So no node takes a new address before all members guard it, or guardTimeout has
// passed.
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
