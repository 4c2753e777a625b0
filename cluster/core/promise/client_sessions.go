package promise

import (
	"slices"
	"time"

	"vipd/cluster/uptime"
)

// peer is the client's side of its session with one voter.
type peer struct {
	bit             voterSet
	session         uint64
	previousSession uint64         // has ended; responses that name it are late
	number          uint64         // of the latest acknowledged request
	expiry          uptime.Instant // of this voter's grants
	grantsAcked     uint64         // the client knows the voter's grants up to this change
	claimsAcked     uint64         // the voter knows the client's claims up to this change
	claimsSent      uint64         // see [journal.ahead]
	hasMoreGrants   bool           // its latest response was full, and had new grants
	renewNow        bool           // a request to this voter is due at once
	roundTrip       time.Duration  // smoothed; 0 if unknown
}

// voterSet has one bit per voter.
type voterSet uint64

// setPeers keeps the sessions with the voters that stay, and discards the grants of all others. A new voter may then reuse the bit
// of a former one.
func (c *Client) setPeers(names []string) {
	former := c.peers
	c.peers = map[string]*peer{}
	var usedBits voterSet
	for _, name := range names {
		if p := former[name]; p != nil {
			c.peers[name] = p
			usedBits |= p.bit
		}
	}
	c.dropGrants(^usedBits)
	for _, name := range names {
		if c.peers[name] == nil {
			lowestFree := ^usedBits & (usedBits + 1)
			c.peers[name] = &peer{bit: lowestFree}
			usedBits |= lowestFree
		}
	}
}

// handleResponse records what a voter grants, and until when.
func (c *Client) handleResponse(now uptime.Instant, r RenewResponse) {
	p := c.peers[r.Voter]
	if p == nil || r.LeaseID != c.id || r.Number < p.number {
		return
	}
	c.measureRoundTrip(now, p, r)
	switch {
	case r.Session == p.session:
		c.recordAcknowledgement(p, r)
		hasNew := c.recordGrants(p, r.Grants.List)
		p.hasMoreGrants = hasNew && len(r.Grants.List) == PerDatagram
		c.recordChallengers(p, r.Challengers)
	case r.Session != 0 && r.Session == p.previousSession:
		// The response is late. Naming the previous session again would end the current one and its grants.
	default:
		// The voter has ended the session or has restarted, so it may have granted the addresses to others. That
		// holds even if the lease is valid by this clock, which stands still while a virtual machine is paused. A voter
		// whose grants have expired has no part in the carried ones.
		if now.Before(p.expiry) {
			c.dropCarriedGrants()
		}
		c.resetSession(p, r.Session, r.Number)
	}
}

// recordAcknowledgement extends a session. If claims or grants are left to exchange, the next request is due at once.
func (c *Client) recordAcknowledgement(p *peer, r RenewResponse) {
	hasMoreClaims := p.claimsAcked < r.ClaimsAcked && r.ClaimsAcked < c.claims.last
	hasMoreGrants := len(r.Grants.List) == PerDatagram && p.grantsAcked < r.Grants.Upto
	// An earlier response in the same batch may have made a request due already.
	p.renewNow = p.renewNow || hasMoreClaims || hasMoreGrants
	p.number = r.Number
	p.expiry = max(p.expiry, r.Expiry)
	p.claimsAcked = max(p.claimsAcked, r.ClaimsAcked)
	p.grantsAcked = max(p.grantsAcked, r.Grants.Upto)
}

// recordGrants counts the grants that name a current claim. Any other is for an address that the client has released since.
func (c *Client) recordGrants(p *peer, grants []Grant) (hasNew bool) {
	for _, grant := range grants {
		if a := c.addresses[grant.Address]; a != nil && a.Number == grant.Number {
			hasNew = hasNew || a.granted&p.bit == 0
			a.granted |= p.bit
			a.vacant &^= p.bit
			if grant.Vacant {
				a.vacant |= p.bit
			}
			c.inPlay = nil
		}
	}
	return hasNew
}

// resetSession switches to another session with a voter and discards that voter's grants.
func (c *Client) resetSession(p *peer, session, number uint64) {
	previous := p.previousSession
	if p.session != 0 {
		previous = p.session
	}
	*p = peer{
		bit:             p.bit,
		session:         session,
		previousSession: previous,
		number:          number,
		renewNow:        true,
		roundTrip:       p.roundTrip,
	}
	c.dropGrants(p.bit)
}

// abandonSessions discards all grants, including those in responses that are still in flight.
func (c *Client) abandonSessions() {
	c.lastRequest++
	for _, p := range c.peers {
		c.resetSession(p, 0, c.lastRequest)
		// The voter may continue a session that has no grants. The request number excludes late responses.
		p.previousSession = 0
	}
	c.dropCarriedGrants()
	c.renewNow = true
}

func (c *Client) dropGrants(voters voterSet) {
	for ip := range c.preemptedAt {
		c.preemptedAt[ip] &^= voters
	}
	for _, a := range c.addresses {
		a.granted &^= voters
	}
}

// measureRoundTrip updates the round-trip time, which rises at once and falls slowly. A response echoes the expiry of
// its request, which was sent one lease before that.
func (c *Client) measureRoundTrip(now uptime.Instant, p *peer, r RenewResponse) {
	sample := now.Sub(r.Expiry) + c.timing.Lease
	if r.Number >= c.round {
		sample = min(sample, now.Sub(c.roundSentAt)) // the voter may have shortened the lease
	}
	switch {
	case r.Expiry == 0 || r.Number <= p.number || sample <= 0: // unsolicited, or the lease has changed since
	case sample > p.roundTrip:
		p.roundTrip = sample
	default:
		p.roundTrip += (sample - p.roundTrip) / 8
	}
}

// RoundTrip returns the smoothed round-trip time to a voter, or 0 if that voter has not responded yet.
func (c *Client) RoundTrip(voter string) time.Duration {
	if p := c.peers[voter]; p != nil {
		return p.roundTrip
	}
	return 0
}

func (c *Client) isQuorum(matches func(*peer) bool) bool {
	n := 0
	for _, p := range c.peers {
		if matches(p) {
			n++
		}
	}
	return n >= Quorum(len(c.voters.Names))
}

// quorumExpiry returns until when a quorum, drawn only from voters, keeps its grants. It returns 0 if voters is too
// small for a quorum.
func (c *Client) quorumExpiry(voters voterSet) uptime.Instant {
	expiries := make([]uptime.Instant, 0, 8)
	for _, p := range c.peers {
		if voters&p.bit != 0 {
			expiries = append(expiries, p.expiry)
		}
	}
	needed := Quorum(len(c.voters.Names))
	if len(expiries) < needed {
		return 0
	}
	slices.Sort(expiries)
	return expiries[len(expiries)-needed]
}

// LeaseExpiry returns until when a quorum of the voters keeps this client's sessions. It returns 0 if none does.
func (c *Client) LeaseExpiry() uptime.Instant { return c.quorumExpiry(^voterSet(0)) }

// LatestExpiry returns until when any voter keeps a session of this client.
func (c *Client) LatestExpiry() uptime.Instant {
	var latest uptime.Instant
	for _, p := range c.peers {
		latest = max(latest, p.expiry)
	}
	return latest
}
