package world

import (
	"net/netip"
	"time"
)

// linkTimes records the time of the latest event, such as a cut, on each link in either direction. The time may be in the
// future, as for a pending TCP retransmission.
type linkTimes map[linkKey]time.Time

// linkKey consists of the IPv4 addresses of two hosts. It is small because the availability check looks up every link of every
// quorum, a hundred times per virtual second.
type linkKey struct{ lower, higher [4]byte }

func linkBetween(a, b netip.Addr) linkKey {
	if b.Less(a) {
		a, b = b, a
	}
	return linkKey{a.As4(), b.As4()}
}

// record notes an event on a route, unless a later one is known on that link.
func (t linkTimes) record(r route, at time.Time) {
	link := linkBetween(r.from, r.to)
	t[link] = latest(t[link], at)
}

// latestBetween returns the time of the latest event between h and any of others, or the zero time if there was none.
func (t linkTimes) latestBetween(h *Host, others []*Host) (at time.Time) {
	for _, other := range others {
		at = latest(at, t[linkBetween(h.ip, other.ip)])
	}
	return at
}
