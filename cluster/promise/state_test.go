package promise

import (
	"net/netip"
	"slices"
	"time"
)

// This file defines the explorer's model of a cluster and how each part of it is encoded; see codec_test.go.

const (
	now0 = Instant(1000) // it is always now
	tick = Instant(12)   // the shortest time that passes. A quarter of an interval is shorter, and not 0
	late = tick          // the most that a kernel shuts its fence late

	newest = 100 // any number that is higher than those that were used before
)

// model is the timing of explored clusters. A lease is as long as an interval, so that few states differ only by time.
var model = Timing{Renew: time.Duration(tick), Lease: time.Duration(tick), Margin: time.Duration(late)}

// state is a small cluster. Client i starts with lease ID i+1. One further ID may exist, for a predecessor or a rival.
//
// A host performs its client's actions at once, so it serves x1 while the client holds it and the fence is open.
type state struct {
	voters  []*Voter
	members []*Client
	links   [][]message // to the voter, and from it. Only with one voter and one member
	saved   []uint64    // by run: the newest Ask that the memory of the voter knows
	config  int         // the newest committed voter configuration
	waited  Instant     // until then the voters do not change again
	disk    time.Duration
	storing time.Duration
	spare   [][]*session // by voter and run: memory for sessions
}

// message is a message in flight.
type message struct {
	ask    *RenewRequest
	answer *RenewResponse
}

// newState returns new voters and members.
func newState(sc *script) *state {
	s := &state{
		disk: sc.timing.Lease, saved: make([]uint64, sc.members+2), links: make([][]message, 2), spare: make([][]*session, sc.voters),
	}
	for i := range sc.voters {
		v := NewVoter(voterName(i), now0, 1, sc.timing, sc.timing.Lease)
		v.Step(now0, sc.configs[0])
		s.voters = append(s.voters, v)
		s.spare[i] = make([]*session, sc.members+2)
	}
	for i := range sc.members {
		m := NewClient(LeaseID(i+1), 0, sc.timing)
		m.Step(now0, sc.configs[0])
		m.Step(now0, sc.wants[i])
		s.members = append(s.members, m)
	}
	return s
}

func voterName(i int) string { return [...]string{"v0", "v1", "v2"}[i] }

// answers reports whether a host serves x1.
func (s *state) answers(i int) bool {
	m := s.members[i]
	a := m.addresses[x1]
	return a != nil && a.held && now0 < m.deadline+late
}

// state encodes a whole state.
func (c *stateCodec) state(s *state) {
	if c.reading {
		s.reset(c.timing)
	}
	// The members come first, so that names do not depend on the order of the voters.
	for _, m := range s.members {
		c.member(m)
	}
	var voters [][]byte
	for i := range s.voters {
		start := len(c.bytes)
		c.voter(s, i)
		if c.alike(i) {
			voters = append(voters, c.bytes[start:])
		}
	}
	c.groups = append(c.groups, voters)
	if !c.atomic {
		for i := range s.links {
			c.link(s, i)
		}
		for r := range s.saved {
			if c.resumes && r > 0 {
				c.number(asksOf(LeaseID(r)), &s.saved[r])
			}
		}
	}
	s.config = c.small(s.config)
	c.end(&s.waited)
	if c.leases {
		c.lease(&s.disk)
		c.lease(&s.storing)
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
	for i, m := range s.members {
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
	for r := range s.spare[i] {
		if r > 0 {
			c.session(s, i, LeaseID(r))
		}
	}
	for _, m := range s.members {
		c.promised(s, i, m)
	}
}

func (c *stateCodec) session(s *state, i int, r LeaseID) {
	v := s.voters[i]
	t := v.sessions[r]
	if t != nil && c.unbegun(s, i, t) {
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
	if c.atOnce(i) { // whether it has ever told claims
		t.claimsAcked = uint64(c.small(int(min(t.claimsAcked, 1))))
	} else {
		c.number(asksOf(r), &t.lastRequest)
		c.applied(s, r, &t.claimsAcked)
		c.heard(t, &t.grantsAcked)
		c.end(&t.clientExpiry)
	}
	if c.leases {
		c.lease(&t.lease)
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
			v.owners[x1], t.grants.last, t.grants.values[x1] = t, 1, numbered[Grant]{1, g}
		}
	}
	rival, rivals := t.challengers[x1]
	if c.has(rivals) {
		c.place(&rival) // nobody looks at its number
		t.challengers[x1] = rival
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

// promised encodes a client's side of its session with a voter.
func (c *stateCodec) promised(s *state, i int, m *Client) {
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
	if outrun := m.preemptedAt[x1]; c.bit(&outrun, p) {
		m.preemptedAt[x1] = outrun
	}
	if *everything { // else no answer of that session is under way
		c.name(sessionsOf(i), &p.previousSession)
	}
	if c.has(c.blank(s, i, m)) {
		return
	}
	c.name(sessionsOf(i), &p.session)
	if !c.atOnce(i) { // else only the newest messages arrive, and it tells its claims again and again, which does no harm
		c.number(asksOf(m.id), &p.number)
		c.applied(s, m.id, &p.claimsAcked)
	}
	t := v.sessions[m.id]
	if t != nil && t.number != p.session {
		t = nil // what the member heard was in an earlier session
	}
	c.heard(t, &p.grantsAcked)
	c.end(&p.expiry)
	if a := m.addresses[x1]; c.bit(&a.granted, p) && !a.held && !a.removing { // else nobody looks at it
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

func (c *stateCodec) member(m *Client) {
	a := m.addresses[x1]
	c.instant(&m.deadline, late)
	c.former(&m.previous)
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
	if c.leases {
		c.lease(&m.timing.Lease)
	}
	if c.reading {
		a.want = Want{Address: x1, Generation: want.Generation, Rank: want.Rank}
		m.claims.values[x1] = numbered[Claim]{m.claims.last, a.Claim}
	}
}

// hasOther reports whether any trace of the further lease ID remains.
func (s *state) hasOther() bool {
	other := LeaseID(len(s.members) + 1)
	for _, v := range s.voters {
		if v.sessions[other] != nil {
			return true
		}
	}
	for _, link := range s.links {
		if slices.ContainsFunc(link, func(m message) bool { return m.ask != nil && m.ask.LeaseID == other }) {
			return true
		}
	}
	return false
}

// unbegun reports whether a session is equivalent to none.
func (c *stateCodec) unbegun(s *state, i int, t *session) bool {
	return t.claimsAcked == 0 && int(t.id) <= len(s.members) && c.blank(s, i, s.members[t.id-1])
}

// blank reports whether both sides of a session are equivalent to none. That is the case if messages take no time and
// the client relies on no grant of this voter.
func (c *stateCodec) blank(s *state, i int, m *Client) bool {
	if c.reading || !c.atOnce(i) {
		return false
	}
	v := s.voters[i]
	t, p := v.sessions[m.id], m.peers[v.name]
	return p == nil || p.expiry-c.passed <= now0 && (t == nil || p.session != t.number)
}
