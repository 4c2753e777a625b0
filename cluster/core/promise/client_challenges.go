package promise

import (
	"cmp"
	"maps"
	"math/bits"
	"net/netip"

	"vipd/cluster/uptime"
)

// recordChallengers replaces the challengers that a voter reports.
func (c *Client) recordChallengers(p *peer, challengers []Claim) {
	for ip := range c.preemptedAt {
		c.preemptedAt[ip] &^= p.bit
	}
	for _, challenger := range challengers {
		c.yield(p, challenger)
	}
}

// yield reacts to a challenger that a voter reports. A client that does not hold the address releases it at once.
//
// A holder yields only to a node that was chosen by a newer assignment, and only when a quorum reports that node.
// Otherwise the address could go to a successor, or to nobody. As long as the address is unused, the holder also yields
// to the chosen node of its own assignment. With [Want.Yield], it yields to any challenger that a quorum reports.
func (c *Client) yield(p *peer, challenger Claim) {
	a := c.addresses[challenger.Address]
	if a == nil || a.removing || a.granted&p.bit == 0 {
		return
	}
	isNewer := challenger.Generation > a.Generation || a.unused && challenger.Generation == a.Generation
	switch {
	case !a.held:
		c.release(a)
	case a.Yielding, challenger.Rank == Chosen && isNewer:
		c.preemptedAt[a.Address] |= p.bit
		c.yieldIfPreempted(a)
	}
}

func (c *Client) yieldIfPreempted(a *address) {
	if !a.held || a.want.Retain || !c.isPreempted(a) {
		return
	}
	a.removing = true
	for _, other := range c.addressesInPlay() {
		if a.want.Group != "" && other.want.Group == a.want.Group && other.held && !other.want.Retain {
			other.removing = true
		}
	}
}

// isPreempted reports whether a quorum of the voters reports a challenger for a held address. Right after a change of the
// voters, fewer than a quorum may be granting the address, because a new voter has granted it to the challenger. The
// reports of those few then suffice.
func (c *Client) isPreempted(a *address) bool {
	reporters := c.preemptedAt[a.Address]
	allReport := reporters != 0 && reporters == a.granted
	return allReport || bits.OnesCount64(uint64(reporters)) >= Quorum(len(c.voters.Names))
}

// Challenged returns the held addresses that the client would yield now if [Want.Retain] were not set, or nil.
func (c *Client) Challenged() map[netip.Addr]bool {
	var challenged map[netip.Addr]bool
	for ip := range c.preemptedAt {
		if a := c.addresses[ip]; a.held && c.isPreempted(a) {
			if challenged == nil {
				challenged = map[netip.Addr]bool{}
			}
			challenged[ip] = true
		}
	}
	return challenged
}

// contests has, for each held address for which any voter reports a challenger, the time since which that has been so.
//
// If the link between the holder and the challenger is cut, only the voter that reaches both can report the claim. A voter
// keeps the claims of a dead node for just one lease, so a report that lasts longer is as good as a quorum's.
type contests map[netip.Addr]uptime.Instant

// update follows a step of the client. It returns the addresses that are [Client.Challenged] or have been contested for that long.
func (since contests) update(now uptime.Instant, c *Client) map[netip.Addr]bool {
	challenged := c.Challenged()
	contested := c.contested()
	maps.DeleteFunc(since, func(ip netip.Addr, _ uptime.Instant) bool { return contested[ip] == 0 })
	for ip, confirmedAt := range contested {
		since[ip] = cmp.Or(since[ip], now)
		if min(confirmedAt, now).Sub(since[ip]) <= c.timing.PromiseDuration(c.timing.Lease) {
			continue
		}
		if challenged == nil {
			challenged = map[netip.Addr]bool{}
		}
		challenged[ip] = true
	}
	return challenged
}

// contested returns the held addresses for which any voter reports a challenger, even if no quorum does, or nil. Each maps to
// the time at which the client sent the latest request that such a voter has acknowledged.
func (c *Client) contested() map[netip.Addr]uptime.Instant {
	var contested map[netip.Addr]uptime.Instant
	for ip, reporters := range c.preemptedAt {
		for _, p := range c.peers {
			if reporters&p.bit == 0 || !c.addresses[ip].held {
				continue
			}
			if contested == nil {
				contested = map[netip.Addr]uptime.Instant{}
			}
			contested[ip] = max(contested[ip], p.expiry.Add(-c.timing.Lease))
		}
	}
	return contested
}
