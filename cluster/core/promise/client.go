package promise

import (
	"net/netip"
	"time"

	"vipd/cluster/uptime"
)

// Client renews a node's lease and decides which addresses the node may serve, and until when. Each address goes through these
// states:
//
//	           Want             a quorum grants it: Acquire
//	unclaimed ------> claimed ------------------------------> held
//	    ^              |  ^                                    |
//	    +--------------+  |                                    | its grants run out, it is no longer
//	      Want (None)     |      Removed: release it           | wanted, or the client yields: Revoke
//	                      +------------------------ removing <-+
//
// The client maintains two invariants. The fence's deadline is never later than the time until which a quorum keeps its grant of any
// held address. And an address is released only while the host does not serve it.
//
// A step has three parts. The event changes what the client wants or what it has been granted. The client then derives what it
// holds, and sends the requests that are due.
type Client struct {
	id, previous LeaseID // see NewClient
	timing       Timing

	// What it wants; see client_claims.go.
	addresses       map[netip.Addr]*address
	claims          journal[Claim]
	claimsChangedAt uptime.Instant // when a claim or a release last changed

	// What it has been granted; see client_sessions.go and client_challenges.go.
	voters      VotersCommitted
	peers       map[string]*peer        // by voter name
	preemptedAt map[netip.Addr]voterSet // for each held address, the voters that report a chosen challenger

	// What it holds; see client_holding.go.
	deadline uptime.Instant // when the fence shuts; 0 if no address is held
	removing bool           // some revoked address has not been removed yet
	inPlay   []*address     // the cached result of addressesInPlay, or nil
	// headStart is how early the client gives up an address whose grants expire before the lease. The fence has one
	// deadline and closes before it, so such an address would otherwise interrupt all others.
	headStart time.Duration

	// When it sends requests; see client_renewals.go.
	hasLease    bool           // a quorum acknowledges the renewals
	lastRequest uint64         // the number of the latest request
	round       uint64         // the number of the latest request that went to all voters
	roundSentAt uptime.Instant // when that request was sent
	renewNow    bool           // a request to all voters is due at once
}

// NewClient returns the client of a new process. previous is the client of the preceding process on this host if that
// process is certainly dead, its fence shut and its addresses removed. Otherwise previous must be 0.
func NewClient(id, previous LeaseID, timing Timing) *Client {
	return &Client{
		id:          id,
		previous:    previous,
		timing:      timing,
		peers:       map[string]*peer{},
		addresses:   map[netip.Addr]*address{},
		preemptedAt: map[netip.Addr]voterSet{},
	}
}

// Step handles an event and returns the actions to perform, in order. now must never decrease.
func (c *Client) Step(now uptime.Instant, event ClientEvent) []ClientAction {
	lastChange := c.claims.last
	c.handle(now, event)
	actions := c.updateHeld(now)
	if c.claims.last != lastChange {
		c.claimsChangedAt = now
	}
	return append(actions, c.sendRequests(now)...)
}

// Deadline returns when the next [Tick] is due, which is for a renewal or for giving up an address.
func (c *Client) Deadline() uptime.Instant {
	switch {
	case c.deadline == 0:
		return c.nextRenewal()
	case c.deadline.Before(c.LeaseExpiry()): // Some address expires before the others.
		return min(c.nextRenewal(), c.deadline.Add(-c.headStart))
	default:
		return min(c.nextRenewal(), c.deadline)
	}
}

func (c *Client) handle(now uptime.Instant, event ClientEvent) {
	switch event := event.(type) {
	case Tick: // Every step looks at the time.
	case Batch[ClientEvent]:
		for _, e := range event {
			c.handle(now, e)
		}
	case Suspended:
		c.abandonSessions()
	case TimingChanged:
		c.setTiming(event.Timing)
	case VotersCommitted:
		c.setVoters(event)
	case Want:
		c.setWant(event)
	case Removed:
		c.confirmRemoved(event.Address)
	case Used:
		c.confirmUsed(event.Addresses)
	case RenewResponse:
		c.handleResponse(now, event)
	}
}
