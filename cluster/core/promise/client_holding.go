package promise

import (
	"net/netip"
	"time"

	"vipd/cluster/uptime"
)

// updateHeld acquires what a quorum grants, and revokes what is no longer granted or wanted. The fence's deadline moves after the
// revocations and before the acquisitions, so it never covers an address for longer than the voters do.
func (c *Client) updateHeld(now uptime.Instant) []ClientAction {
	// Grants that are about to expire are given up early, and are not worth acquiring. Those of another voter may be on their way.
	keepBeyond := c.horizon(now, c.headStart)
	acquireBeyond := c.horizon(now, max(c.headStart, c.timing.Renew/2))

	var revocations, acquisitions []ClientAction
	var deadline uptime.Instant
	expiries := map[voterSet]uptime.Instant{} // Most addresses are granted by the same voters.
	c.removing = false
	for _, a := range c.addressesInPlay() {
		expiry, isKnown := expiries[a.granted]
		if !isKnown {
			expiry = c.quorumExpiry(a.granted)
			expiries[a.granted] = expiry
		}
		expiry = a.grantedUntil(expiry)
		mayHold := a.want.Rank != None && !a.removing && keepBeyond.Before(expiry)
		switch {
		case a.held && !mayHold:
			revocations = append(revocations, c.revoke(a))
		case !a.held && mayHold && a.want.Rank >= 0 && acquireBeyond.Before(expiry):
			acquisitions = append(acquisitions, c.acquire(a))
		}
		if a.held && (deadline == 0 || expiry.Before(deadline)) {
			deadline = expiry
		}
		c.removing = c.removing || a.removing
	}

	actions := revocations
	if deadline != c.deadline {
		c.deadline = deadline
		c.headStart = c.headStartFor(max(deadline.Sub(now), 0))
		actions = append(actions, SetDeadline{deadline})
	}
	return append(actions, acquisitions...)
}

// horizon returns the instant that a grant must outlast in order to have the given time left. A grant that lasts as long as the
// lease itself always counts, until it has expired.
func (c *Client) horizon(now uptime.Instant, left time.Duration) uptime.Instant {
	return max(now, min(now.Add(left), c.LeaseExpiry()-1))
}

func (c *Client) acquire(a *address) Acquire {
	a.held = true
	a.unused = a.granted&^a.vacant == 0
	if !a.unused {
		c.markUsed(a)
	}
	return Acquire{Address: a.Address, Vacant: a.unused}
}

// revoke keeps the claim, so that no other client acquires the address before the host has removed it.
func (c *Client) revoke(a *address) Revoke {
	a.held = false
	a.removing = true
	a.carriedUntil = 0
	delete(c.preemptedAt, a.Address)
	return Revoke{a.Address}
}

// addressesInPlay returns at least the addresses that are granted, held or being removed. Every step examines them,
// and they are usually a small part of all claimed addresses.
func (c *Client) addressesInPlay() []*address {
	if c.inPlay == nil {
		c.inPlay = []*address{}
		for _, a := range c.addresses {
			if a.granted != 0 || a.held || a.removing {
				c.inPlay = append(c.inPlay, a)
			}
		}
	}
	return c.inPlay
}

// headStartFor returns the head start for a deadline that the fence gets with the given time left. The fence closes early
// by an eighth of that time plus 2 ms, and rounding adds up to 4 ms or about 5 %; see fence.Timeout. A fifth plus 5 ms
// exceeds that sum for any time left with which an address is acquired, unless one of the limits below applies.
func (c *Client) headStartFor(left time.Duration) time.Duration {
	// An unusually long grant gets no larger head start, because package lease keeps refreshing the fence's timeout for it.
	// ../exceptions.md lists the cases in which the fence can still close first.
	left = min(left, c.timing.Lease) // for a grant under an earlier, slower profile
	limit := c.timing.Renew * 3 / 2  // for the long lease of a restart-hold
	return min(left/5+5*time.Millisecond, limit)
}

// GrantedUntil returns until when a quorum of the voters grants ip to this client. It returns 0 if none does.
func (c *Client) GrantedUntil(ip netip.Addr) uptime.Instant {
	if a := c.addresses[ip]; a != nil {
		return c.quorumExpiry(a.granted)
	}
	return 0
}
