package announce

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"vipd/vip"
)

const (
	// defendInterval is DEFEND_INTERVAL of RFC 5227 section 2.4. Without it, two hosts that both defend an address would
	// flood the link.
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

// Conflicts returns the conflicts of the last minute for the addresses that are announced here, sorted by address.
func (a *Announcer) Conflicts() []Conflict {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.conflicts.recent(time.Now())
}

func isInterface(name string, index int) bool {
	i, err := vip.InterfaceByName(name)
	return err == nil && i.Index == index
}

// handleConflict records a conflict and defends the address. A neighbour that has received a former holder's stale
// gratuitous ARP keeps the wrong MAC address until it receives a newer one.
func (a *Announcer) handleConflict(r received) {
	a.mu.Lock()
	announced := len(a.schedule.entries[r.ip]) > 0
	a.mu.Unlock()
	if !announced { // with many addresses, the listeners do not filter
		return
	}
	if !a.conflictChecks.Allow() {
		return
	}
	interfaces, err := net.Interfaces()
	own := slices.ContainsFunc(interfaces, func(i net.Interface) bool { return slices.Equal(i.HardwareAddr, r.mac) })
	if err != nil || own {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	onInterface := func(e *entry) bool { return isInterface(e.target.Interface, r.index) }
	at := slices.IndexFunc(a.schedule.entries[r.ip], onInterface)
	if at < 0 || !a.Permit(r.ip) || a.Shared(r.ip) {
		return
	}
	e := a.schedule.entries[r.ip][at]
	if r.at.Before(e.start) { // the previous holder's announcement, which was still queued
		return
	}
	defend, isNew := a.conflicts.add(Conflict{Target: e.target, MAC: r.mac, LastSeen: time.Now()})
	if isNew {
		a.Logger.Warn("address conflict: another host claims a virtual IP that this node holds",
			"address", r.ip, "interface", e.target.Interface, "claimed_by", r.mac.String())
	}
	if defend {
		a.sender.beginBurst()
		a.logState(e.target.Interface, a.sender.send(e.target, 0))
	}
}
