package promise

import (
	"math/bits"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

// ClientEvent is an input of [Client.Step].
type ClientEvent interface{ clientEvent() }

// Want sets the client's place in line for an address.
type Want struct {
	Address    netip.Addr
	Generation uint64
	Rank       int
	// Retain postpones yielding a held address to a challenger, for example until a release hook has finished. It
	// does not prolong a grant.
	Retain bool
	// Yield puts the client behind every claimant that does not yield, whatever their generations and ranks. The client
	// gives a held address to any claimant that precedes it, and keeps the address as long as there is none.
	Yield bool
}

// Removed confirms that the host no longer serves a revoked address. The client then releases it to the voters.
type Removed struct{ Address netip.Addr }

// Used says that the host serves addresses that were vacant, so no host outside the cluster uses them.
type Used struct{ Addresses []netip.Addr }

func (Tick) clientEvent()            {}
func (Batch[E]) clientEvent()        {}
func (Suspended) clientEvent()       {}
func (TimingChanged) clientEvent()   {}
func (VotersCommitted) clientEvent() {}
func (Want) clientEvent()            {}
func (Removed) clientEvent()         {}
func (Used) clientEvent()            {}
func (RenewResponse) clientEvent()   {}

// ClientAction is an output of [Client.Step], which the caller must perform.
type ClientAction interface{ clientAction() }

// SendRequest sends a request to a voter, which may be on the same host.
type SendRequest struct {
	To      string
	Request RenewRequest
}

// Revoke orders the host to stop serving an address. The caller confirms that with [Removed].
type Revoke struct{ Address netip.Addr }

// SetDeadline sets when the fence must shut for all addresses, which may be earlier than before. 0 means now.
type SetDeadline struct{ At uptime.Instant }

// Acquire permits the host to serve an address. Vacant is as in [Grant].
type Acquire struct {
	Address netip.Addr
	Vacant  bool
}

func (SendRequest) clientAction() {}
func (Revoke) clientAction()      {}
func (SetDeadline) clientAction() {}
func (Acquire) clientAction()     {}

// Client renews a node's lease and decides which addresses the node may serve, and until when.
type Client struct {
	id, previous LeaseID
	timing       Timing
	voters       VotersCommitted
	peers        map[string]*peer // by voter name
	addresses    map[netip.Addr]*address
	inPlay       []*address // the cached result of addressesInPlay, or nil
	claims       journal[Claim]
	preemptedAt  map[netip.Addr]voterSet // for each held address, the voters that report a chosen challenger

	deadline    uptime.Instant // when the fence shuts; 0 if no address is held
	removing    bool           // some revoked address has not been removed yet
	hasLease    bool           // a quorum acknowledges the renewals
	lastRequest uint64         // the number of the latest request
	round       uint64         // the number of the latest request that went to all voters
	roundSentAt uptime.Instant // when that request was sent
	renewNow    bool           // a request to all voters is due at once

	claimsChangedAt uptime.Instant // when a claim or a release last changed

	// headStart is how early the client gives up an address whose grants expire before the lease. The fence has one
	// deadline and closes before it, so such an address would otherwise interrupt all others.
	headStart time.Duration
}

// peer is the client's side of its session with one voter.
type peer struct {
	bit             voterSet
	session         uint64
	previousSession uint64         // has ended; responses that name it are late
	number          uint64         // of the latest acknowledged request
	expiry          uptime.Instant // of this voter's grants
	grantsAcked     uint64         // the client knows the voter's grants up to this change
	claimsAcked     uint64         // the voter knows the client's claims up to this change
	hasMoreGrants   bool           // its latest response was full
	renewNow        bool           // a request to this voter is due at once
	roundTrip       time.Duration  // smoothed; 0 if unknown
}

// voterSet has one bit per voter. Most addresses are granted by the same set, so their expiry is computed only once.
type voterSet uint64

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

// Deadline returns when the next [Tick] is due.
func (c *Client) Deadline() uptime.Instant {
	switch {
	case c.deadline == 0:
		return c.nextRenewal()
	case c.deadline.Before(c.LeaseExpiry()):
		return min(c.nextRenewal(), c.deadline.Add(-c.headStart))
	default:
		return min(c.nextRenewal(), c.deadline)
	}
}

// LeaseExpiry returns until when a quorum of the voters keeps this client's sessions. It returns 0 if none does.
func (c *Client) LeaseExpiry() uptime.Instant { return c.quorumExpiry(^voterSet(0)) }

// ConfigIndex returns the log index of the voter configuration that defines the client's quorum.
func (c *Client) ConfigIndex() uint64 { return c.voters.Index }

// LatestExpiry returns until when any voter keeps a session of this client.
func (c *Client) LatestExpiry() uptime.Instant {
	var latest uptime.Instant
	for _, p := range c.peers {
		latest = max(latest, p.expiry)
	}
	return latest
}

// RoundTrip returns the smoothed round-trip time to a voter, or 0 if that voter has not responded yet.
func (c *Client) RoundTrip(voter string) time.Duration {
	if p := c.peers[voter]; p != nil {
		return p.roundTrip
	}
	return 0
}

// GrantedUntil returns until when a quorum of the voters grants ip to this client. It returns 0 if none does.
func (c *Client) GrantedUntil(ip netip.Addr) uptime.Instant {
	if a := c.addresses[ip]; a != nil {
		return c.quorumExpiry(a.granted)
	}
	return 0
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

// Contested returns the held addresses for which any voter reports a challenger, even if no quorum does, or nil. Each maps to
// the time at which the client sent the latest request that such a voter has acknowledged.
func (c *Client) Contested() map[netip.Addr]uptime.Instant {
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
		wait /= 2 // retry early, so that a lost datagram costs little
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

// Events.

func (c *Client) handle(now uptime.Instant, event ClientEvent) {
	switch event := event.(type) {
	case Tick:
	case Batch[ClientEvent]:
		for _, e := range event {
			c.handle(now, e)
		}
	case Suspended:
		c.abandonSessions()
	case TimingChanged:
		if event.Timing != c.timing {
			c.timing = event.Timing
			c.headStart = min(c.headStart, c.headStartFor(c.timing.Lease))
			c.renewNow = true
		}
	case VotersCommitted:
		c.setVoters(event)
	case Want:
		c.setWant(event)
	case Removed:
		if a := c.addresses[event.Address]; a != nil && a.removing && !a.held {
			a.removing = false
			c.release(a)
		}
	case Used:
		for _, ip := range event.Addresses {
			if a := c.addresses[ip]; a != nil && a.held {
				// Until the voters know, a successor would repeat the conflict probe and so prolong a failover.
				c.renewNow = c.renewNow || !a.Used
				c.markUsed(a)
			}
		}
	case RenewResponse:
		c.handleResponse(now, event)
	}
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

func (c *Client) dropCarriedGrants() {
	for _, a := range c.addresses {
		a.carriedUntil = 0
	}
}

func (c *Client) dropGrants(voters voterSet) {
	for ip := range c.preemptedAt {
		c.preemptedAt[ip] &^= voters
	}
	for _, a := range c.addresses {
		a.granted &^= voters
	}
}

// setVoters switches to a newer voter configuration. Grants from a quorum of the old one stay valid until they expire,
// because the leader waits that long before it changes the voters again.
func (c *Client) setVoters(voters VotersCommitted) {
	if voters.Index <= c.voters.Index {
		return
	}
	for _, a := range c.addresses {
		if a.held {
			a.carriedUntil = max(a.carriedUntil, c.quorumExpiry(a.granted))
		}
	}
	oldPeers := c.peers
	c.voters = voters
	c.peers = map[string]*peer{}
	c.renewNow = true

	var usedBits voterSet
	for _, name := range voters.Names {
		if p := oldPeers[name]; p != nil {
			c.peers[name] = p
			usedBits |= p.bit
		}
	}
	c.dropGrants(^usedBits)
	for _, name := range voters.Names {
		if c.peers[name] == nil {
			lowestFree := ^usedBits & (usedBits + 1)
			c.peers[name] = &peer{bit: lowestFree}
			usedBits |= lowestFree
		}
	}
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
	case !onHost && w.Rank < 0 && a.Rank == None: // already withdrawn
	case !onHost && (w.Rank < 0 || a.Number == 0):
		c.release(a)
	case !onHost || w.Rank == Chosen:
		a.Generation = w.Generation
		a.Rank = w.Rank
		c.publish(a)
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

func (c *Client) handleResponse(now uptime.Instant, r RenewResponse) {
	p := c.peers[r.Voter]
	if p == nil || r.LeaseID != c.id || r.Number < p.number {
		return
	}
	c.measureRoundTrip(now, p, r)
	switch {
	case r.Session == p.session:
	case r.Session != 0 && r.Session == p.previousSession:
		return // naming the previous session again would end the current one and its grants
	default:
		// The voter has ended the session or has restarted, so it may have granted the addresses to others. That
		// holds even if the lease is valid by this clock, which stands still while a virtual machine is paused. A voter
		// whose grants have expired has no part in the carried ones.
		if now.Before(p.expiry) {
			c.dropCarriedGrants()
		}
		c.resetSession(p, r.Session, r.Number)
		return
	}

	moreClaims := p.claimsAcked < r.ClaimsAcked && r.ClaimsAcked < c.claims.last
	p.hasMoreGrants = len(r.Grants.List) == PerDatagram
	// An earlier response in the same batch may have made a request due already.
	p.renewNow = p.renewNow || moreClaims || (p.hasMoreGrants && p.grantsAcked < r.Grants.Upto)
	p.number = r.Number
	p.expiry = max(p.expiry, r.Expiry)
	p.claimsAcked = max(p.claimsAcked, r.ClaimsAcked)
	p.grantsAcked = max(p.grantsAcked, r.Grants.Upto)

	for _, grant := range r.Grants.List {
		if a := c.addresses[grant.Address]; a != nil && a.Number == grant.Number {
			a.granted |= p.bit
			a.vacant &^= p.bit
			if grant.Vacant {
				a.vacant |= p.bit
			}
			c.inPlay = nil
		}
	}
	for ip := range c.preemptedAt {
		c.preemptedAt[ip] &^= p.bit
	}
	for _, challenger := range r.Challengers {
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
	if a.held && !a.want.Retain && c.isPreempted(a) {
		a.removing = true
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

// Actions.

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

// updateHeld acquires what a quorum grants, and revokes what is no longer granted or wanted.
func (c *Client) updateHeld(now uptime.Instant) []ClientAction {
	var revocations, acquisitions []ClientAction
	var deadline uptime.Instant
	expiries := map[voterSet]uptime.Instant{}
	horizon := func(margin time.Duration) uptime.Instant { return max(now, min(now.Add(margin), c.LeaseExpiry()-1)) }
	keepBeyond := horizon(c.headStart)
	// Grants that are about to expire are not worth acquiring. Those of another voter may be on their way.
	acquireBeyond := horizon(max(c.headStart, c.timing.Renew/2))
	c.removing = false
	for _, a := range c.addressesInPlay() {
		expiry, ok := expiries[a.granted]
		if !ok {
			expiry = c.quorumExpiry(a.granted)
			expiries[a.granted] = expiry
		}
		expiry = max(expiry, a.carriedUntil)
		mayHold := a.want.Rank != None && !a.removing && keepBeyond.Before(expiry)
		switch {
		case a.held && !mayHold:
			a.held = false
			a.removing = true
			a.carriedUntil = 0
			delete(c.preemptedAt, a.Address)
			revocations = append(revocations, Revoke{a.Address})
		case !a.held && mayHold && a.want.Rank >= 0 && acquireBeyond.Before(expiry):
			a.held = true
			a.unused = a.granted&^a.vacant == 0
			acquisitions = append(acquisitions, Acquire{a.Address, a.unused})
			if !a.unused {
				c.markUsed(a)
			}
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

// headStartFor returns the head start for a deadline that the fence gets with the given time left. The fence closes early
// by an eighth of that time plus 2 ms, and rounding adds up to 4 ms or about 5 %; see fence.Timeout. A fifth plus 5 ms
// exceeds that sum for any time left with which an address is acquired, unless one of the limits below applies.
func (c *Client) headStartFor(left time.Duration) time.Duration {
	// An unusually long grant gets no larger head start, because lease.Manager keeps refreshing the fence's timeout for it.
	// docs/design.md lists the cases in which the fence can still close first.
	left = min(left, c.timing.Lease) // for a grant under an earlier, slower profile
	limit := c.timing.Renew * 3 / 2  // for the long lease of a restart-hold
	return min(left/5+5*time.Millisecond, limit)
}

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
	for _, voter := range c.voters.Names {
		p := c.peers[voter]
		// A request without a session releases everything, so it must wait until revoked addresses are removed.
		mustWait := c.removing && p.session == 0
		if mustWait || (!toAll && !p.renewNow) {
			continue
		}
		if len(actions) == 0 {
			c.lastRequest++
		}
		p.renewNow = false
		request := RenewRequest{
			LeaseID:     c.id,
			Session:     p.session,
			Number:      c.lastRequest,
			Lease:       c.timing.Lease,
			Expiry:      now.Add(c.timing.Lease),
			ConfigIndex: c.voters.Index,
			GrantsAcked: p.grantsAcked,
		}
		if hasLease {
			request.Claims = c.claims.after(p.claimsAcked)
			// The predecessor is declared dead only with the last claim, or successors would get its addresses.
			if max(p.claimsAcked, request.Claims.Upto) == c.claims.last {
				request.Previous = c.previous
			}
		}
		actions = append(actions, SendRequest{To: voter, Request: request})
	}
	return actions
}
