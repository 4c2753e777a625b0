package promise

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

// This file defines the explorer's model of a cluster and how each part of it is encoded; see state_codec_test.go.

const (
	now0 = uptime.Instant(1000) // the current time; when time passes, all other instants move back
	tick = uptime.Instant(12)   // the smallest step of time; large enough that fractions of an interval are not 0
	late = tick                 // how late a kernel may shut its fence

	newest = 100 // higher than any number in a decoded state
)

// model is the timing of explored clusters. A lease is as long as an interval, so that few states differ only by time.
var model = Timing{Renew: time.Duration(tick), Lease: time.Duration(tick), Margin: time.Duration(late)}

// state is a small cluster. Client i starts with lease ID i+1. One further ID may exist, for a predecessor or a rival.
type state struct {
	voters       []*Voter
	clients      []*Client
	links        [][]message    // requests to the first voter, and its responses; only with a single client
	saved        []savedSession // by lease ID
	savedLease   time.Duration  // the ordinary lease in the voter's saved state
	config       int            // the index in searchSpace.configs of the newest committed configuration
	nextChangeAt uptime.Instant // the voters do not change again before this instant
	disk         time.Duration  // the maximum lease on the voter's disk
	storing      time.Duration  // the maximum lease that is being written, or 0
	spare        [][]*session   // reusable memory, by voter and lease ID
}

// savedSession has the fields of a session that may be outdated in the voter's saved state.
type savedSession struct {
	lastRequest uint64
	expiry      uptime.Instant
	lease       time.Duration
}

// message is a message in flight.
type message struct {
	request  *RenewRequest
	response *RenewResponse
}

// newState returns the initial state, in which all voters are in their startup wait.
func newState(sc *searchSpace) *state {
	s := &state{
		disk:       sc.timing.Lease,
		savedLease: sc.timing.Lease,
		saved:      make([]savedSession, sc.clients+2),
		links:      make([][]message, 2),
		spare:      make([][]*session, sc.voters),
	}
	for i := range sc.voters {
		v := NewVoter(voterName(i), now0, 1, sc.timing, sc.timing.Lease)
		v.Step(now0, sc.configs[0])
		s.voters = append(s.voters, v)
		s.spare[i] = make([]*session, sc.clients+2)
	}
	for i := range sc.clients {
		m := NewClient(LeaseID(i+1), 0, sc.timing)
		m.Step(now0, sc.configs[0])
		m.Step(now0, sc.wants[i])
		s.clients = append(s.clients, m)
	}
	return s
}

func voterName(i int) string { return [...]string{"v0", "v1", "v2"}[i] }

// serves reports whether a host may be serving x1.
//
// The fence passes a held address until the client's deadline. Blocking a revoked address may take arbitrarily long, and
// meanwhile package lease keeps the fence open for as long as [Client.GrantedUntil] allows.
func (s *state) serves(i int) bool {
	c := s.clients[i]
	a := c.addresses[x1]
	if a.held {
		return now0 < c.deadline+late
	}
	return a.removing && now0 < c.GrantedUntil(x1)
}

// state encodes a whole state.
func (c *stateCodec) state(s *state) {
	if c.reading {
		s.reset(c.timing)
	}
	// The clients come first, so that names do not depend on the order of the voters.
	for _, m := range s.clients {
		c.client(m)
	}
	var voters [][]byte
	for i := range s.voters {
		start := len(c.bytes)
		c.voter(s, i)
		if c.isInterchangeable(i) {
			voters = append(voters, c.bytes[start:])
		}
	}
	c.groups = append(c.groups, voters)
	if !c.atomic {
		for i := range s.links {
			c.link(s, i)
		}
		for id := 1; c.voterResumes && id < len(s.saved); id++ {
			c.number(requestsOf(LeaseID(id)), &s.saved[id].lastRequest)
			if c.leases {
				c.end(&s.saved[id].expiry)
			}
		}
	}
	s.config = c.small(s.config)
	c.end(&s.nextChangeAt)
	if c.leases {
		c.lease(&s.disk)
		c.lease(&s.storing)
	}
	if c.profiles {
		c.lease(&s.savedLease)
	}
}

// reset clears a state for decoding, and keeps its memory for reuse.
func (s *state) reset(t Timing) {
	for _, v := range s.voters {
		clear(v.sessions)
		clear(v.owners)
		v.claimants[x1] = v.claimants[x1][:0]
		clear(v.toAnswer)
		*v = Voter{
			name: v.name, timing: t, maxLease: t.Lease, lastSession: newest,
			sessions: v.sessions, owners: v.owners, claimants: v.claimants, toAnswer: v.toAnswer,
		}
	}
	for i, m := range s.clients {
		a := m.addresses[x1]
		*a = address{}
		*m = Client{
			id: LeaseID(i + 1), timing: t, lastRequest: newest, roundSentAt: now0,
			peers: m.peers, addresses: m.addresses, claims: m.claims, preemptedAt: m.preemptedAt,
		}
		clear(m.preemptedAt)
		m.claims.last = newest
	}
}

// voter encodes a voter and the clients' sessions with it.
func (c *stateCodec) voter(s *state, i int) {
	v := s.voters[i]
	c.instant(&v.grantAfter, 0)
	v.logConfig = uint64(c.small(int(v.logConfig)))
	c.committed(&v.voters)
	if c.leases {
		c.lease(&v.maxLease)
		c.flag(&v.storing)
	}
	if c.profiles {
		c.lease(&v.timing.Lease)
	}
	for r := range s.spare[i] {
		if r > 0 {
			c.session(s, i, LeaseID(r))
		}
	}
	for _, m := range s.clients {
		c.peer(s, i, m)
	}
}

func (c *stateCodec) session(s *state, i int, r LeaseID) {
	v := s.voters[i]
	t := v.sessions[r]
	if t != nil && c.isEmptySession(s, i, t) {
		t = nil
	}
	if !c.has(t != nil) {
		return
	}
	if c.reading {
		t = s.spareSession(i, r)
		v.sessions[r] = t
	}
	c.name(sessionsOf(i), &t.number)
	c.instant(&t.expiry, 0)
	if c.isInstant(i) { // only whether the session has received any claims matters
		t.claimsAcked = uint64(c.small(int(min(t.claimsAcked, 1))))
	} else {
		c.number(requestsOf(r), &t.lastRequest)
		c.claimsAck(s, r, &t.claimsAcked)
		c.grantsAck(t, &t.grantsAcked)
		c.end(&t.clientExpiry)
	}
	if c.leases {
		c.lease(&t.lease)
		c.lease(&s.saved[r].lease)
	} else if c.reading {
		t.lease = c.timing.Lease
	}
	claim, claims := t.claims[x1]
	if c.has(claims) {
		c.claim(r, &claim)
		v.recordClaim(t, claim)
	}
	if c.has(v.owners[x1] == t) {
		g := t.grants.values[x1].value
		c.grant(r, &g)
		if c.reading {
			v.owners[x1] = t
			t.grants.last = 1
			t.grants.values[x1] = numbered[Grant]{1, g}
		}
	}
	challenger, isChallenged := t.challengers[x1]
	if c.has(isChallenged) {
		c.place(&challenger) // its number is never used
		t.challengers[x1] = challenger
	}
}

// spareSession returns an empty session that reuses memory.
func (s *state) spareSession(i int, r LeaseID) *session {
	t := s.spare[i][r]
	if t == nil {
		t = &session{claims: map[netip.Addr]Claim{}, challengers: map[netip.Addr]Claim{}}
		t.grants.values = map[netip.Addr]numbered[Grant]{}
		s.spare[i][r] = t
	}
	clear(t.claims)
	clear(t.challengers)
	clear(t.grants.values)
	*t = session{id: r, claims: t.claims, challengers: t.challengers, grants: journal[Grant]{values: t.grants.values}}
	return t
}

// peer encodes a client's side of its session with a voter.
func (c *stateCodec) peer(s *state, i int, m *Client) {
	v := s.voters[i]
	p := m.peers[v.name]
	if !c.has(p != nil) {
		delete(m.peers, v.name)
		return
	}
	if c.reading {
		if p == nil {
			p = &peer{}
			m.peers[v.name] = p
		}
		*p = peer{bit: 1 << i}
	}
	if preemptedAt := m.preemptedAt[x1]; c.bit(&preemptedAt, p) {
		m.preemptedAt[x1] = preemptedAt
	}
	if *everything { // otherwise no response of that session is in flight
		c.name(sessionsOf(i), &p.previousSession)
	}
	if c.has(c.isBlank(s, i, m)) {
		return
	}
	c.name(sessionsOf(i), &p.session)
	if !c.isInstant(i) { // otherwise only the newest messages arrive, and repeating the claims is harmless
		c.number(requestsOf(m.id), &p.number)
		c.claimsAck(s, m.id, &p.claimsAcked)
	}
	t := v.sessions[m.id]
	if t != nil && t.number != p.session {
		t = nil // the client's acknowledgement belongs to an earlier session
	}
	c.grantsAck(t, &p.grantsAcked)
	c.end(&p.expiry)
	if a := m.addresses[x1]; c.bit(&a.granted, p) && !a.held && !a.removing { // vacant matters only for acquiring
		c.bit(&a.vacant, p)
	}
}

// bit encodes whether a set contains a voter.
func (c *stateCodec) bit(set *voterSet, p *peer) bool {
	has := c.has(*set&p.bit != 0)
	if has {
		*set |= p.bit
	}
	return has
}

func (c *stateCodec) client(m *Client) {
	a := m.addresses[x1]
	c.instant(&m.deadline, late)
	c.previous(&m.previous)
	c.committed(&m.voters)
	c.flag(&m.hasLease)
	c.claim(m.id, &a.Claim)
	want := Claim{Generation: a.want.Generation, Rank: a.want.Rank}
	c.place(&want)
	if c.flag(&a.held); a.held {
		c.flag(&a.unused)
		if len(c.configs) > 1 {
			c.end(&a.carriedUntil)
		}
	}
	c.flag(&a.removing)
	c.flag(&a.want.Retain)
	if c.leases {
		c.lease(&m.timing.Lease)
	}
	if c.reading {
		a.want = Want{Address: x1, Generation: want.Generation, Rank: want.Rank, Retain: a.want.Retain}
		m.claims.values[x1] = numbered[Claim]{m.claims.last, a.Claim}
	}
}

// hasOther reports whether any trace of the further lease ID remains.
func (s *state) hasOther() bool {
	other := LeaseID(len(s.clients) + 1)
	for _, v := range s.voters {
		if v.sessions[other] != nil {
			return true
		}
	}
	for _, link := range s.links {
		if slices.ContainsFunc(link, func(m message) bool { return m.request != nil && m.request.LeaseID == other }) {
			return true
		}
	}
	return false
}

// isEmptySession reports whether a session is equivalent to none.
func (c *stateCodec) isEmptySession(s *state, i int, t *session) bool {
	return t.claimsAcked == 0 && int(t.id) <= len(s.clients) && c.isBlank(s, i, s.clients[t.id-1])
}

// isBlank reports whether both sides of a session are equivalent to none. That is the case if messages take no time and
// the client relies on no grant of this voter.
func (c *stateCodec) isBlank(s *state, i int, m *Client) bool {
	if c.reading || !c.isInstant(i) {
		return false
	}
	v := s.voters[i]
	t, p := v.sessions[m.id], m.peers[v.name]
	return p == nil || p.expiry-c.passed <= now0 && (t == nil || p.session != t.number)
}
