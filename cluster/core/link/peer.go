package link

import (
	"slices"

	"vipd/cluster/uptime"
)

// peer is a node, as it is known by one address.
type peer struct {
	name         string // empty unless the address is the one on record for a member
	portDistance int    // see Addresses
	isMember     bool
	heardAt      uptime.Instant // when it last sent a probe
	probedAt     uptime.Instant // 0 if a link has yet to be probed
	ip, frames   []*link
}

func (p *peer) links() []*link { return slices.Concat(p.ip, p.frames) }

// workedAt returns the newest time at which some link worked.
func (p *peer) workedAt() (at uptime.Instant) {
	for _, l := range p.links() {
		at = max(at, l.workedAt)
	}
	return at
}

// usable returns the IP links that carry traffic: the expected ones, or all while none is known to exist.
func (p *peer) usable() []*link {
	if len(p.ip) == 1 || !slices.ContainsFunc(p.ip, func(l *link) bool { return l.isExpected }) {
		return p.ip
	}
	return slices.DeleteFunc(slices.Clone(p.ip), func(l *link) bool { return !l.isExpected })
}

// isBehind reports whether an IP link has missed two probes in a row that another one has carried.
func (p *peer) isBehind(l *link) bool {
	return slices.ContainsFunc(p.ip, func(other *link) bool { return l.lag(other.workedAt) > 3*QuickInterval/2 })
}

// byPreference returns the usable links in the order of the peer's addresses, except that those that are behind come last.
func (p *peer) byPreference() []*link {
	var good, behind []*link
	for _, l := range p.usable() {
		if p.isBehind(l) {
			behind = append(behind, l)
		} else {
			good = append(good, l)
		}
	}
	return append(good, behind...)
}
