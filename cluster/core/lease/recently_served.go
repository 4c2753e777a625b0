package lease

import (
	"maps"
	"net/netip"
	"time"

	"vipd/cluster/uptime"
)

// vacantAfter is how long this host remembers that it served an address.
const vacantAfter = time.Minute

// recentlyServed has the time at which each address stopped passing the fence. Voters forget the holder when its lease expires and
// then call the address vacant, and the conflict probe that follows would prolong a short outage. No permission depends on it.
type recentlyServed map[netip.Addr]uptime.Instant

// add records that ips last passed at the given time, and forgets what is too old to matter.
func (r recentlyServed) add(ips []netip.Addr, until uptime.Instant) {
	maps.DeleteFunc(r, func(_ netip.Addr, at uptime.Instant) bool { return until.Sub(at) > vacantAfter })
	for _, ip := range ips {
		r[ip] = until
	}
}

// has reports whether ip stopped passing within vacantAfter.
func (r recentlyServed) has(now uptime.Instant, ip netip.Addr) bool {
	return r[ip] != 0 && now.Sub(r[ip]) <= vacantAfter
}
