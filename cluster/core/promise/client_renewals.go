package promise

import (
	"time"

	"vipd/cluster/uptime"
)

// sendRequests returns the requests that are due.
func (c *Client) sendRequests(now uptime.Instant) []ClientAction {
	// A client without a lease releases everything and claims nothing. The voters may still hear it, and it could
	// otherwise keep another client from a quorum without ever reaching one itself.
	hasLease := c.deadline != 0 || now.Before(c.LeaseExpiry())
	if c.hasLease && !hasLease {
		c.abandonSessions()
	}
	toAll := c.renewNow || hasLease != c.hasLease || !now.Before(c.nextRenewal())
	c.hasLease = hasLease
	c.renewNow = false
	if toAll {
		c.roundSentAt = now
		c.round = c.lastRequest + 1
	}

	var actions []ClientAction
	previous := c.lastRequest
	for _, voter := range c.voters.Names {
		p := c.peers[voter]
		// A request without a session releases everything, so it must wait until revoked addresses are removed.
		mustWait := c.removing && p.session == 0
		if mustWait || (!toAll && !p.renewNow) {
			continue
		}
		p.renewNow = false
		for i, request := range c.requestsTo(now, p) {
			request.Number = previous + 1 + uint64(i)
			c.lastRequest = max(c.lastRequest, request.Number)
			actions = append(actions, SendRequest{To: voter, Request: request})
		}
	}
	return actions
}

// requestsTo returns the requests that are due in a session, without their numbers. Claims are sent ahead only after the voter has
// acknowledged some, because it takes any other session for an empty one.
func (c *Client) requestsTo(now uptime.Instant, p *peer) (requests []RenewRequest) {
	next := c.requestTo(now, p)
	if c.hasLease && p.claimsAcked != 0 {
		for _, claims := range c.claims.ahead(next.Claims, &p.claimsSent) {
			ahead := next
			ahead.Claims = claims
			requests = append(requests, ahead)
		}
	}
	return append(requests, next) // This comes last, because a voter ignores a request that another has overtaken.
}

// requestTo returns the next request of a session. It names the end of the lease, which therefore counts from now, however late the
// response arrives.
func (c *Client) requestTo(now uptime.Instant, p *peer) RenewRequest {
	request := RenewRequest{
		LeaseID:     c.id,
		Session:     p.session,
		Lease:       c.timing.Lease,
		Expiry:      now.Add(c.timing.Lease),
		ConfigIndex: c.voters.Index,
		GrantsAcked: p.grantsAcked,
	}
	if c.hasLease {
		request.Claims = c.claims.after(p.claimsAcked)
		// The predecessor is declared dead only with the last claim, or successors would get its addresses.
		if max(p.claimsAcked, request.Claims.Upto) == c.claims.last {
			request.Previous = c.previous
		}
	}
	return request
}

// setTiming renews at once, so that the voters learn of another lease.
func (c *Client) setTiming(timing Timing) {
	if timing != c.timing {
		c.timing = timing
		c.headStart = min(c.headStart, c.headStartFor(timing.Lease))
		c.renewNow = true
	}
}

// nextRenewal returns when the next request to all voters is due.
func (c *Client) nextRenewal() uptime.Instant {
	if len(c.peers) == 0 {
		return uptime.Never
	}
	wait := c.timing.Renew
	needsNewVoter := c.deadline != 0 && c.LeaseExpiry() == 0
	switch {
	case needsNewVoter:
		// The held addresses depend on the grants of the former voters. A new voter ignores requests until the change is in
		// its log, so the first request is often lost, and the voter then needs two round trips to grant anything.
		wait = max(wait/8, time.Millisecond)
	case !c.isQuorum(func(p *peer) bool { return p.number >= c.round }):
		wait = c.retryDelay()
	}
	// Retries speed up as the lease runs out. This also covers a lease that the voters have shortened.
	expiry := c.LeaseExpiry()
	if c.deadline != 0 {
		expiry = min(expiry, c.deadline) // The voters that grant the addresses may not be those that respond best.
	}
	if left := expiry.Sub(c.roundSentAt); left > 0 {
		wait = min(wait, max(left*2/5, time.Millisecond))
	}
	return c.roundSentAt.Add(wait)
}

// retryDelay returns how long to wait for a quorum's responses. It is short, so that a lost datagram costs little, and shortest
// just after a claim has changed, because a successor may be waiting for that release.
func (c *Client) retryDelay() time.Duration {
	delay := max(c.timing.Renew/32, c.roundSentAt.Sub(c.claimsChangedAt))
	for _, p := range c.peers {
		delay = max(delay, 2*p.roundTrip)
	}
	return min(delay, c.timing.Renew/2)
}

// AwaitsGrants reports whether a voter that still responds may have more grants for the client, and no quorum has sent all
// its grants.
func (c *Client) AwaitsGrants(now uptime.Instant) bool {
	if c.isQuorum(func(p *peer) bool { return p.number >= c.round && !p.hasMoreGrants }) {
		return false
	}
	for _, p := range c.peers {
		if p.hasMoreGrants && now.Before(p.expiry) {
			return true
		}
	}
	return false
}
