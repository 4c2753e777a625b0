package announce

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"
)

const (
	// defendInterval is DEFEND_INTERVAL of RFC 5227 section 2.4. Without it, two hosts that both defend an address
	// would flood the link.
	defendInterval = 10 * time.Second
	// conflictLifetime is how long a conflict is reported after its last packet.
	conflictLifetime = time.Minute
)

// A Conflict means that another host uses an address that this host announces (RFC 5227).
type Conflict struct {
	Target
	MAC      net.HardwareAddr
	LastSeen time.Time // when it was last received
}

// conflictTable decides when to defend an address. It reads no clock and sends nothing.
type conflictTable map[netip.Addr]conflictEntry

type conflictEntry struct {
	Conflict
	defendedAt time.Time
	logged     net.HardwareAddr // the last MAC address that add reported as new
}

// add records a conflict. It reports whether to announce the address now, and whether to log the conflict as new.
// Neither is true more than once per defendInterval, even if each packet has another forged MAC address.
func (c conflictTable) add(conflict Conflict) (defend, isNew bool) {
	record := c[conflict.Addr]
	if conflict.LastSeen.Sub(record.LastSeen) >= conflictLifetime {
		record.logged = nil
	}
	defend = conflict.LastSeen.Sub(record.defendedAt) >= defendInterval
	if defend {
		isNew = !slices.Equal(record.logged, conflict.MAC)
		record.defendedAt = conflict.LastSeen
		record.logged = conflict.MAC
	}
	record.Conflict = conflict
	c[conflict.Addr] = record
	return defend, isNew
}

// recent returns the current conflicts, sorted by address, and forgets the expired ones.
func (c conflictTable) recent(now time.Time) []Conflict {
	maps.DeleteFunc(c, func(_ netip.Addr, record conflictEntry) bool { return now.Sub(record.LastSeen) >= conflictLifetime })
	var list []Conflict
	for _, record := range c {
		list = append(list, record.Conflict)
	}
	slices.SortFunc(list, func(a, b Conflict) int { return a.Addr.Compare(b.Addr) })
	return list
}
