package fence

import (
	"maps"
	"net/netip"
	"slices"
)

// maxBatch limits the addresses in one netlink message, so that a transaction fits the default send buffer.
const maxBatch = 1000

// An addressKind says how the fence treats an address. The package comment explains the kinds.
type addressKind int

const (
	guarded addressKind = iota
	held
	shared
	numKinds
)

// addresses contains the addresses of each kind.
type addresses [numKinds]map[netip.Addr]bool

func (a addresses) clone() addresses {
	for kind := range a {
		a[kind] = maps.Clone(a[kind])
	}
	return a
}

// An edit adds addresses to the sets of a kind, or removes them.
type edit struct {
	kind addressKind
	add  bool
}

func addTo(kind addressKind) edit      { return edit{kind: kind, add: true} }
func removeFrom(kind addressKind) edit { return edit{kind: kind} }

// queue queues the edit for the kernel's sets.
func (e edit) queue(tx *transaction, tables []*table, addrs []netip.Addr) {
	for _, t := range tables {
		for _, s := range t.addresses {
			if s.kind != e.kind {
				continue
			}
			var elements []element
			for _, a := range s.ofFamily(addrs) {
				elements = append(elements, element{key: a.AsSlice()})
			}
			if len(elements) == 0 {
				continue
			}
			tx.add(s.Set, elements...) // also before a removal, because the kernel refuses to remove a missing element
			if !e.add {
				tx.remove(s.Set, elements...)
			}
		}
	}
}

// record applies the edit to the daemon's copy of the sets.
func (e edit) record(content addresses, addrs []netip.Addr) {
	for _, a := range addrs {
		if e.add {
			content[e.kind][a] = true
		} else {
			delete(content[e.kind], a)
		}
	}
}

func setOf(lists ...[]netip.Addr) map[netip.Addr]bool {
	set := map[netip.Addr]bool{}
	for _, a := range slices.Concat(lists...) {
		set[a] = true
	}
	return set
}

func sorted(set map[netip.Addr]bool) []netip.Addr {
	return slices.SortedFunc(maps.Keys(set), netip.Addr.Compare)
}

// without returns the addresses of a set that are in none of the others, sorted.
func without(set map[netip.Addr]bool, others ...map[netip.Addr]bool) []netip.Addr {
	return slices.DeleteFunc(sorted(set), func(a netip.Addr) bool {
		return slices.ContainsFunc(others, func(other map[netip.Addr]bool) bool { return other[a] })
	})
}
