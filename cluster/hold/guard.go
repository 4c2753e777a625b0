package hold

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/storage"
)

// guardedAddresses returns the addresses that no member may answer for without permission: those of the specification.
func guardedAddresses(view *state.State) storage.Guard {
	g := storage.Guard{Index: view.Index}
	for _, group := range view.Groups {
		g.Addresses = append(g.Addresses, group.IPs()...)
		if group.Guard == state.GuardARP {
			g.Shared = append(g.Shared, group.IPs()...)
		}
	}
	g.Addresses, g.Shared = sortedIPs(g.Addresses), sortedIPs(g.Shared)
	return g
}

// sortedIPs returns the addresses of all lists, sorted and without duplicates.
func sortedIPs(lists ...[]netip.Addr) []netip.Addr {
	list := slices.Concat(lists...)
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// updateGuard makes the fence guard the right addresses, on whatever host they are, and stores them for the next
// start. It costs next to nothing while the specification stays the same.
//
// A state that is older than the present guard, as after a start, removes no address from it. Nor does a state from
// before this node was a member: a node that joins again replays all that happened since the cluster was founded.
// Addresses that this node put on the host stay guarded in any case.
func (r *Reconciler) updateGuard(view *state.State) {
	if r.guardFinal && r.guardSpec == view.SpecIndex {
		return
	}
	next := guardedAddresses(view)
	count := len(next.Addresses)
	next.Addresses = sortedIPs(next.Addresses, IPs(r.onHost))
	final := len(next.Addresses) == count
	if view.Index < r.guard.Index || r.Self.EntryIn(view) == nil {
		next.Index, final = max(view.Index, r.guard.Index), false
		next.Addresses = sortedIPs(next.Addresses, r.guard.Addresses)
		next.Shared = sortedIPs(next.Shared, r.guard.Shared)
	}
	if !slices.Equal(next.Addresses, r.guard.Addresses) || !slices.Equal(next.Shared, r.guard.Shared) {
		if err := r.Host.Gate.Guard(next.Addresses, next.Shared); err != nil {
			return
		}
		r.newAddresses.add(r.guard, next, view.SpecIndex, r.Clock.Now())
		r.guard = next
		r.Host.SetGuard(next)
	}
	r.guard.Index = next.Index
	r.guardSpec, r.guardFinal = view.SpecIndex, final
}

// guardWait is how long a node waits for the others to guard new addresses. A node that does not report that in time counts
// as cut off.
const guardWait = time.Second

// newAddresses are addresses that are new to the specification. Another host may have had them by other means, and
// answers until its daemon has learned that they are the cluster's. So no node takes them before all members guard
// them.
type newAddresses struct {
	addrs []netip.Addr
	spec  uint64 // index of the specification that brought the newest of them
	until promise.Instant
}

// add notes which addresses a guard has gained. At the first start of a node all are new to it, but the others have
// guarded them for a long time.
func (n *newAddresses) add(before, after storage.Guard, spec uint64, now promise.Instant) {
	if before.Index == 0 {
		return
	}
	for _, ip := range after.Addresses {
		if _, known := slices.BinarySearchFunc(before.Addresses, ip, netip.Addr.Compare); !known {
			n.addrs, n.spec, n.until = append(n.addrs, ip), spec, now.Add(guardWait)
		}
	}
}

// withholdNew leaves out addresses that other hosts may still answer for, and reports whether there are any.
func (r *Reconciler) withholdNew(view *state.State, held []state.Holding) (rest []state.Holding, some bool) {
	if len(r.newAddresses.addrs) == 0 {
		return held, false
	}
	if !r.Clock.Now().Before(r.newAddresses.until) || r.Reports.GuardedByAll(view, r.newAddresses.spec) {
		r.newAddresses = newAddresses{}
		r.withholding.Store(false)
		return held, false
	}
	rest, some = leaveOut(held, func(a state.Address) bool { return slices.Contains(r.newAddresses.addrs, a.Prefix.Addr()) })
	r.withholding.Store(some)
	return rest, some
}
