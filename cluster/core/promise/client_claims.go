package promise

import (
	"net/netip"

	"vipd/cluster/uptime"
)

// address is an address that the client claims or has claimed.
type address struct {
	Claim                       // as told to the voters
	want         Want           // the latest one
	granted      voterSet       // the voters that grant the current claim
	vacant       voterSet       // those among them that know of no previous holder
	held         bool           // the host may serve it
	unused       bool           // it was vacant when acquired, and [Used] has not arrived yet
	removing     bool           // it is revoked but stays claimed until [Removed], so that no other client acquires it
	carriedUntil uptime.Instant // the expiry of the grants under an earlier voter configuration
}

// setWant updates the claim on an address. A holder keeps the claim by which it acquired the address unless it is
// chosen again, so the claims of a newer assignment precede it whether or not the holder knows that assignment.
func (c *Client) setWant(w Want) {
	a := c.addresses[w.Address]
	if a == nil {
		if w.Rank < 0 {
			return // there is no claim to withdraw
		}
		a = &address{Claim: Claim{Address: w.Address, Rank: None}, want: Want{Rank: None}}
		c.addresses[w.Address] = a
	}
	a.want.Group = w.Group
	if w.Retain != a.want.Retain {
		a.want.Retain = w.Retain
		c.yieldIfPreempted(a)
	}
	if w.Yield != a.Yielding {
		a.Yielding = w.Yield
		delete(c.preemptedAt, a.Address)
		if a.Rank != None {
			c.publish(a)
		}
	}
	w.Yield = false // The claim records it.
	if w == a.want || (w.Rank < 0 && w.Rank == a.want.Rank) {
		return
	}
	a.want = w
	switch onHost := a.held || a.removing; {
	case !onHost && w.Rank < 0 && a.Rank == None: // The claim is already withdrawn.
	case !onHost && (w.Rank < 0 || a.Number == 0):
		c.release(a)
	case !onHost || w.Rank == Chosen:
		a.Generation = w.Generation
		a.Rank = w.Rank
		c.publish(a)
	}
}

// confirmRemoved releases a revoked address, now that the host no longer serves it.
func (c *Client) confirmRemoved(ip netip.Addr) {
	if a := c.addresses[ip]; a != nil && a.removing && !a.held {
		a.removing = false
		c.release(a)
	}
}

// release gives up an address that the host does not serve, and gets back in line if the address is still wanted. The
// claim gets a new number, because a grant for the old one may be in flight.
func (c *Client) release(a *address) {
	a.granted = 0
	a.Claim = Claim{
		Address:    a.Address,
		Number:     c.claims.last + 1,
		Generation: a.want.Generation,
		Rank:       max(a.want.Rank, None),
		Yielding:   a.Yielding,
	}
	c.inPlay = nil
	c.publish(a)
}

// confirmUsed records that the host serves addresses that were vacant.
func (c *Client) confirmUsed(ips []netip.Addr) {
	for _, ip := range ips {
		if a := c.addresses[ip]; a != nil && a.held {
			// Until the voters know, a successor would repeat the conflict probe and so prolong a failover.
			c.renewNow = c.renewNow || !a.Used
			c.markUsed(a)
		}
	}
}

// markUsed tells the voters that the address has been served. A voter that started later would otherwise call it vacant.
func (c *Client) markUsed(a *address) {
	a.unused = false
	if !a.Used {
		a.Used = true
		c.claims.set(a.Address, a.Claim)
	}
}

// publish sends a changed claim to the voters at once.
func (c *Client) publish(a *address) {
	c.claims.set(a.Address, a.Claim)
	c.renewNow = true
}

// Settled reports whether a quorum of the voters has acknowledged every claim and release. For one lease after a change, it
// also waits for every other voter that keeps a session of this client.
//
// A quorum alone is not enough for a node that is about to go. That quorum may include the node's own voter, and a successor
// would then need the grant of a voter that has missed the release.
func (c *Client) Settled(now uptime.Instant) bool {
	hasAcknowledged := func(p *peer) bool { return p.session != 0 && p.claimsAcked >= c.claims.last }
	isChangeRecent := now.Sub(c.claimsChangedAt) < c.timing.Lease
	for _, p := range c.peers {
		if isChangeRecent && now.Before(p.expiry) && !hasAcknowledged(p) {
			return false
		}
	}
	return c.isQuorum(hasAcknowledged)
}
