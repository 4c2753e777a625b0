package promise

import (
	"math/bits"
	"slices"
)

// forget ends all promises to this member, also those in answers that are on their way.
func (m *Member) forget() {
	m.asks++
	for _, p := range m.promises {
		m.reset(p, 0, m.asks)
		p.left = 0 // the voter may go on with a session that has nothing, and the number excludes late answers
	}
	m.forgetKept()
	m.news, m.disturbed = true, true
}

// reset begins a session with a voter. Nothing that it granted before counts.
func (m *Member) reset(p *promised, session, number uint64) {
	left := p.left
	if p.session != 0 {
		left = p.session
	}
	*p = promised{
		voter: p.voter, session: session, left: left, number: number, news: true,
		idle: p.idle, sent: p.sent, takes: p.takes,
	}
	m.dropGrants(p.voter)
}

func (m *Member) forgetKept() {
	for _, a := range m.addresses {
		a.kept = 0
	}
}

func (m *Member) dropGrants(voters voterSet) {
	for ip := range m.outrun {
		m.outrun[ip] &^= voters
	}
	for _, a := range m.addresses {
		a.granted &^= voters
	}
}

// setVoters changes the voters that promises are counted by. What voters of the former configuration have promised remains
// promised: before the next change, the leader waits until such promises have ended.
func (m *Member) setVoters(v VotersCommitted) {
	if v.Index <= m.voters.Index {
		return
	}
	for _, a := range m.addresses {
		if a.open {
			a.kept = max(a.kept, m.promisedBy(a.granted))
		}
	}
	known, remain := m.promises, voterSet(0)
	m.voters, m.promises, m.news, m.disturbed = v, map[string]*promised{}, true, true
	for _, name := range v.Names {
		if p := known[name]; p != nil {
			m.promises[name] = p
			remain |= p.voter
		}
	}
	m.dropGrants(^remain)
	for _, name := range v.Names {
		if m.promises[name] == nil {
			free := ^remain & (remain + 1) // the lowest bit that is not set
			m.promises[name] = &promised{voter: free}
			remain |= free
		}
	}
}

// want notes the member's place in the line for an address. A holder goes on with the claim by which it took the address,
// unless it is chosen anew. So the members of a newer line come first, whether or not the holder knows that line already.
func (m *Member) want(w Want) {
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
	switch held := a.open || a.removing; {
	case !held && w.Rank < 0 && a.Rank == None: // as the voters were told
	case !held && (w.Rank < 0 || a.Number == 0):
		m.letGo(a)
	case !held || w.Rank == Chosen:
		a.Line, a.Rank = w.Line, w.Rank
		m.tell(a)
	}
}

// letGo gives back an address that the host does not answer for. If the member still wants it, it gets in line again. The
// claim gets a new number, because an answer that grants the former one may be on its way.
func (m *Member) letGo(a *address) {
	a.granted, m.inPlay = 0, nil
	a.Claim = Claim{Address: a.Address, Number: m.claims.last + 1, Line: a.want.Line, Rank: max(a.want.Rank, None)}
	m.tell(a)
}

// use tells the voters that somebody has answered for the address. Otherwise a voter that has started since, and knows no
// owner, would call the address vacant.
func (m *Member) use(a *address) {
	if a.unused = false; !a.Used {
		a.Used = true
		m.claims.set(a.Address, a.Claim) // the next Ask is soon enough
	}
}

func (m *Member) tell(a *address) {
	m.claims.set(a.Address, a.Claim)
	m.news = true
}

func (m *Member) answer(now Instant, a Answer) {
	p := m.promises[a.Voter]
	if p == nil || a.Run != m.run || a.Number < p.number {
		return
	}
	m.measure(now, p, a)
	switch {
	case a.Session == p.session:
	case a.Session != 0 && a.Session == p.left:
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
	p.number, p.end = a.Number, max(p.end, a.End)
	p.news = p.applied < a.Applied && a.Applied < m.claims.last
	p.applied = max(p.applied, a.Applied)
	p.news = p.news || p.heard < a.Grants.Upto && len(a.Grants.List) == PerDatagram
	p.heard = max(p.heard, a.Grants.Upto)
	for _, g := range a.Grants.List {
		if x := m.addresses[g.Address]; x != nil && x.Number == g.Number {
			x.granted, m.inPlay = x.granted|p.voter, nil
			x.vacant &^= p.voter
			if g.Vacant {
				x.vacant |= p.voter
			}
		}
	}
	for ip := range m.outrun {
		m.outrun[ip] &^= p.voter
	}
	for _, rival := range a.Rivals {
		m.makeWay(p, rival)
	}
}

// makeWay gives an address back if a voter that promises it knows a rival: a member that comes first. A holder makes way only
// for a rival that was chosen since, and only when a majority of the voters knows that rival: otherwise the next in line
// would get the address, or nobody. While nobody has used the address, a holder also makes way for the chosen member of its
// own line.
func (m *Member) makeWay(p *promised, rival Claim) {
	a := m.addresses[rival.Address]
	switch {
	case a == nil || a.removing || a.granted&p.voter == 0:
	case !a.open:
		m.letGo(a)
	case rival.Rank == Chosen && (rival.Line > a.Line || a.unused && rival.Line == a.Line):
		m.outrun[a.Address] |= p.voter
		if bits.OnesCount64(uint64(m.outrun[a.Address])) >= majority(len(m.voters.Names)) {
			a.removing = true
		}
	}
}

// promisedBy returns until when a majority of the voters keeps its promises, if only those in this set count; 0 if they are
// no majority.
func (m *Member) promisedBy(voters voterSet) Instant {
	ends := make([]Instant, 0, 8)
	for _, p := range m.promises {
		if voters&p.voter != 0 {
			ends = append(ends, p.end)
		}
	}
	k := majority(len(m.voters.Names))
	if len(ends) < k {
		return 0
	}
	slices.Sort(ends)
	return ends[len(ends)-k]
}

// addressesInPlay returns at least those that a voter promises or the host has. Each step looks at them. The member is in line for several
// times as many, and may have been for all of the cluster's.
func (m *Member) addressesInPlay() []*address {
	if m.inPlay == nil {
		m.inPlay = []*address{}
		for _, a := range m.addresses {
			if a.granted != 0 || a.open || a.removing {
				m.inPlay = append(m.inPlay, a)
			}
		}
	}
	return m.inPlay
}

// settle opens what is promised, and shuts what is not promised or not wanted any more.
func (m *Member) settle(now Instant) []MemberAction {
	var shut, open []MemberAction
	m.removing = false
	until, ends := Instant(0), map[voterSet]Instant{}
	// The fence has one end for all addresses. An address whose promises end earlier must not shut it for the others.
	needed := max(now, min(now.Add(m.timing.Renew/2), m.BackedUntil()-1))
	for _, a := range m.addressesInPlay() {
		end, ok := ends[a.granted]
		if !ok {
			end = m.promisedBy(a.granted)
			ends[a.granted] = end
		}
		end = max(end, a.kept)
		holds := a.want.Rank != None && !a.removing && needed.Before(end)
		switch {
		case a.open && !holds:
			a.open, a.removing, a.kept = false, true, 0
			delete(m.outrun, a.Address)
			shut = append(shut, Shut{a.Address})
		case !a.open && holds && a.want.Rank >= 0:
			a.open, a.unused = true, a.granted&^a.vacant == 0
			open = append(open, Open{a.Address, a.unused})
			if !a.unused {
				m.use(a)
			}
		}
		if a.open && (until == 0 || end.Before(until)) {
			until = end
		}
		m.removing = m.removing || a.removing
	}
	if until != m.until {
		m.until = until
		shut = append(shut, Until{until})
	}
	return append(shut, open...)
}

func (m *Member) ask(now Instant) []MemberAction {
	// A member that no majority answers could keep others from a majority, and never get one itself. So it claims nothing,
	// and gives everything back. It says so even if it hears nobody, because the voters may hear it.
	backed := m.until != 0 || now.Before(m.BackedUntil())
	if m.backed && !backed {
		m.forget()
	}
	changed := backed != m.backed
	m.backed = backed
	m.chooseIdle(now)
	all := m.news || changed || !now.Before(m.Due())
	m.news = false
	if all {
		m.sent, m.round = now, m.asks+1
	}
	idleDue := m.idleDue(now)
	var actions []MemberAction
	for _, voter := range m.voters.Names {
		p := m.promises[voter]
		// An Ask that names no session gives everything back, so it has to wait until all that is on the host is removed.
		due := all
		if p.idle {
			due = idleDue
		}
		if !due && !p.news || m.removing && p.session == 0 {
			continue
		}
		if len(actions) == 0 {
			m.asks++
		}
		p.news, p.sent = false, now
		ask := Ask{
			Run: m.run, Session: p.session, Number: m.asks,
			Lease: m.timing.Lease, End: now.Add(m.timing.Lease), Voters: m.voters.Index, Heard: p.heard, Idle: p.idle,
		}
		if backed && !p.idle {
			ask.Claims = m.claims.after(p.applied)
			if max(p.applied, ask.Claims.Upto) == m.claims.last {
				ask.Former = m.former // not before, or others would get what this process is going to claim
			}
		}
		actions = append(actions, SendAsk{To: voter, Ask: ask})
	}
	return actions
}
