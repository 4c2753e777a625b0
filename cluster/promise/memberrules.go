package promise

import (
	"math/bits"
	"slices"
)

// forget ends all promises to this member, also those in answers that are on their way.
func (m *Client) forget() {
	m.lastRequest++
	for _, p := range m.peers {
		m.reset(p, 0, m.lastRequest)
		p.previousSession = 0 // the voter may go on with a session that has nothing, and the number excludes late answers
	}
	m.forgetKept()
	m.renewNow, m.disturbed = true, true
}

// reset begins a session with a voter. Nothing that it granted before counts.
func (m *Client) reset(p *peer, session, number uint64) {
	left := p.previousSession
	if p.session != 0 {
		left = p.session
	}
	*p = peer{
		bit: p.bit, session: session, previousSession: left, number: number, renewNow: true,
		idle: p.idle, sent: p.sent, roundTrip: p.roundTrip,
	}
	m.dropGrants(p.bit)
}

func (m *Client) forgetKept() {
	for _, a := range m.addresses {
		a.carriedUntil = 0
	}
}

func (m *Client) dropGrants(voters voterSet) {
	for ip := range m.preemptedAt {
		m.preemptedAt[ip] &^= voters
	}
	for _, a := range m.addresses {
		a.granted &^= voters
	}
}

// setVoters changes the voters that promises are counted by. What voters of the former configuration have promised remains
// promised: before the next change, the leader waits until such promises have ended.
func (m *Client) setVoters(v VotersCommitted) {
	if v.Index <= m.voters.Index {
		return
	}
	for _, a := range m.addresses {
		if a.held {
			a.carriedUntil = max(a.carriedUntil, m.promisedBy(a.granted))
		}
	}
	known, remain := m.peers, voterSet(0)
	m.voters, m.peers, m.renewNow, m.disturbed = v, map[string]*peer{}, true, true
	for _, name := range v.Names {
		if p := known[name]; p != nil {
			m.peers[name] = p
			remain |= p.bit
		}
	}
	m.dropGrants(^remain)
	for _, name := range v.Names {
		if m.peers[name] == nil {
			free := ^remain & (remain + 1) // the lowest bit that is not set
			m.peers[name] = &peer{bit: free}
			remain |= free
		}
	}
}

// want notes the member's place in the line for an address. A holder goes on with the claim by which it took the address,
// unless it is chosen anew. So the members of a newer line come first, whether or not the holder knows that line already.
func (m *Client) want(w Want) {
	a := m.addresses[w.Address]
	if a == nil {
		if w.Rank < 0 {
			return // the voters know nothing of it
		}
		a = &address{Claim: Claim{Address: w.Address, Rank: None}, want: Want{Rank: None}}
		m.addresses[w.Address] = a
	}
	if w == a.want || w.Rank < 0 && w.Rank == a.want.Rank {
		return
	}
	a.want = w
	switch held := a.held || a.removing; {
	case !held && w.Rank < 0 && a.Rank == None: // as the voters were told
	case !held && (w.Rank < 0 || a.Number == 0):
		m.letGo(a)
	case !held || w.Rank == Chosen:
		a.Generation, a.Rank = w.Generation, w.Rank
		m.tell(a)
	}
}

// letGo gives back an address that the host does not answer for. If the member still wants it, it gets in line again. The
// claim gets a new number, because an answer that grants the former one may be on its way.
func (m *Client) letGo(a *address) {
	a.granted, m.inPlay = 0, nil
	a.Claim = Claim{Address: a.Address, Number: m.claims.last + 1, Generation: a.want.Generation, Rank: max(a.want.Rank, None)}
	m.tell(a)
}

// use tells the voters that somebody has answered for the address. Otherwise a voter that has started since, and knows no
// owner, would call the address vacant.
func (m *Client) use(a *address) {
	if a.unused = false; !a.Used {
		a.Used = true
		m.claims.set(a.Address, a.Claim) // the next Ask is soon enough
	}
}

func (m *Client) tell(a *address) {
	m.claims.set(a.Address, a.Claim)
	m.renewNow = true
}

func (m *Client) answer(now Instant, a RenewResponse) {
	p := m.peers[a.Voter]
	if p == nil || a.LeaseID != m.id || a.Number < p.number {
		return
	}
	m.measure(now, p, a)
	switch {
	case a.Session == p.session:
	case a.Session != 0 && a.Session == p.previousSession:
		return // a late answer, of the former session. To name that again would end the present one, with its promises
	default:
		// The voter has ended the session or has started anew, so others may have what it granted. That is true even if the
		// promise still runs by the clock here: the clock of a paused virtual machine stands still.
		m.disturbed = m.disturbed || p.session != 0
		if p.session != 0 && !p.idle {
			m.forgetKept()
		}
		m.reset(p, a.Session, a.Number)
		return
	}
	p.number, p.expiry = a.Number, max(p.expiry, a.Expiry)
	p.renewNow = p.claimsAcked < a.ClaimsAcked && a.ClaimsAcked < m.claims.last
	p.claimsAcked = max(p.claimsAcked, a.ClaimsAcked)
	p.renewNow = p.renewNow || p.grantsAcked < a.Grants.Upto && len(a.Grants.List) == PerDatagram
	p.grantsAcked = max(p.grantsAcked, a.Grants.Upto)
	for _, g := range a.Grants.List {
		if x := m.addresses[g.Address]; x != nil && x.Number == g.Number {
			x.granted, m.inPlay = x.granted|p.bit, nil
			x.vacant &^= p.bit
			if g.Vacant {
				x.vacant |= p.bit
			}
		}
	}
	for ip := range m.preemptedAt {
		m.preemptedAt[ip] &^= p.bit
	}
	for _, rival := range a.Challengers {
		m.makeWay(p, rival)
	}
}

// makeWay gives an address back if a voter that promises it knows a rival: a member that comes first. A holder makes way only
// for a rival that was chosen since, and only when a majority of the voters knows that rival: otherwise the next in line
// would get the address, or nobody. While nobody has used the address, a holder also makes way for the chosen member of its
// own line.
func (m *Client) makeWay(p *peer, rival Claim) {
	a := m.addresses[rival.Address]
	switch {
	case a == nil || a.removing || a.granted&p.bit == 0:
	case !a.held:
		m.letGo(a)
	case rival.Rank == Chosen && (rival.Generation > a.Generation || a.unused && rival.Generation == a.Generation):
		m.preemptedAt[a.Address] |= p.bit
		if bits.OnesCount64(uint64(m.preemptedAt[a.Address])) >= quorum(len(m.voters.Names)) {
			a.removing = true
		}
	}
}

// promisedBy returns until when a majority of the voters keeps its promises, if only those in this set count; 0 if they are
// no majority.
func (m *Client) promisedBy(voters voterSet) Instant {
	ends := make([]Instant, 0, 8)
	for _, p := range m.peers {
		if voters&p.bit != 0 {
			ends = append(ends, p.expiry)
		}
	}
	k := quorum(len(m.voters.Names))
	if len(ends) < k {
		return 0
	}
	slices.Sort(ends)
	return ends[len(ends)-k]
}

// addressesInPlay returns at least those that a voter promises or the host has. Each step looks at them. The member is in line for several
// times as many, and may have been for all of the cluster's.
func (m *Client) addressesInPlay() []*address {
	if m.inPlay == nil {
		m.inPlay = []*address{}
		for _, a := range m.addresses {
			if a.granted != 0 || a.held || a.removing {
				m.inPlay = append(m.inPlay, a)
			}
		}
	}
	return m.inPlay
}

// settle opens what is promised, and shuts what is not promised or not wanted any more.
func (m *Client) settle(now Instant) []ClientAction {
	var shut, open []ClientAction
	m.removing = false
	until, ends := Instant(0), map[voterSet]Instant{}
	// The fence has one end for all addresses. An address whose promises end earlier must not shut it for the others.
	needed := max(now, min(now.Add(m.timing.Renew/2), m.LeaseExpiry()-1))
	for _, a := range m.addressesInPlay() {
		end, ok := ends[a.granted]
		if !ok {
			end = m.promisedBy(a.granted)
			ends[a.granted] = end
		}
		end = max(end, a.carriedUntil)
		holds := a.want.Rank != None && !a.removing && needed.Before(end)
		switch {
		case a.held && !holds:
			a.held, a.removing, a.carriedUntil = false, true, 0
			delete(m.preemptedAt, a.Address)
			shut = append(shut, Revoke{a.Address})
		case !a.held && holds && a.want.Rank >= 0:
			a.held, a.unused = true, a.granted&^a.vacant == 0
			open = append(open, Acquire{a.Address, a.unused})
			if !a.unused {
				m.use(a)
			}
		}
		if a.held && (until == 0 || end.Before(until)) {
			until = end
		}
		m.removing = m.removing || a.removing
	}
	if until != m.deadline {
		m.deadline = until
		shut = append(shut, SetDeadline{until})
	}
	return append(shut, open...)
}

func (m *Client) ask(now Instant) []ClientAction {
	// A member that no majority answers could keep others from a majority, and never get one itself. So it claims nothing,
	// and gives everything back. It says so even if it hears nobody, because the voters may hear it.
	backed := m.deadline != 0 || now.Before(m.LeaseExpiry())
	if m.hasLease && !backed {
		m.forget()
	}
	changed := backed != m.hasLease
	m.hasLease = backed
	m.chooseIdle(now)
	all := m.renewNow || changed || !now.Before(m.nextRenewal())
	m.renewNow = false
	if all {
		m.roundSentAt, m.round = now, m.lastRequest+1
	}
	idleDue := m.idleDue(now)
	var actions []ClientAction
	for _, voter := range m.voters.Names {
		p := m.peers[voter]
		// An Ask that names no session gives everything back, so it has to wait until all that is on the host is removed.
		due := all
		if p.idle {
			due = idleDue
		}
		if !due && !p.renewNow || m.removing && p.session == 0 {
			continue
		}
		if len(actions) == 0 {
			m.lastRequest++
		}
		p.renewNow, p.sent = false, now
		ask := RenewRequest{
			LeaseID: m.id, Session: p.session, Number: m.lastRequest,
			Lease: m.timing.Lease, Expiry: now.Add(m.timing.Lease), ConfigIndex: m.voters.Index, GrantsAcked: p.grantsAcked, Idle: p.idle,
		}
		if backed && !p.idle {
			ask.Claims = m.claims.after(p.claimsAcked)
			if max(p.claimsAcked, ask.Claims.Upto) == m.claims.last {
				ask.Previous = m.previous // not before, or others would get what this process is going to claim
			}
		}
		actions = append(actions, SendRequest{To: voter, Request: ask})
	}
	return actions
}
