package promise

import (
	"net/netip"
	"time"
)

// MemberEvent is an input of Member.Step, such as the Answer of a voter.
type MemberEvent interface{ memberEvent() }

// Want says what place this member has in the line for an address. None: it does not want the address any more, or could
// not have it.
type Want struct {
	Address netip.Addr
	Line    uint64
	Rank    int
}

// Removed says that the host does not answer any more for an address that a Shut was for.
type Removed struct{ Address netip.Addr }

// Used says that the host answers for addresses that nobody had before: no host outside the cluster has them.
type Used struct{ Addresses []netip.Addr }

// Awake says that the process is awake anyway, as for the Ask of another member. If an Ask is due within half an interval,
// it is sent now. So members that ask together wake each other once per interval, and not once for each member.
type Awake struct{}

// Beat is one of the instants, one interval apart, at which the other members ask. This one does so, too, which is earlier than it has to.
// So a voter wakes once for all of them.
type Beat Instant

func (Tick) memberEvent()            {}
func (Batch[E]) memberEvent()        {}
func (Suspended) memberEvent()       {}
func (TimingChanged) memberEvent()   {}
func (VotersCommitted) memberEvent() {}
func (Want) memberEvent()            {}
func (Removed) memberEvent()         {}
func (Used) memberEvent()            {}
func (Awake) memberEvent()           {}
func (Beat) memberEvent()            {}
func (Answer) memberEvent()          {}

// MemberAction is what the caller of Member.Step has to do.
type MemberAction interface{ memberAction() }

// SendAsk sends an Ask to a voter, which may be on the same host.
type SendAsk struct {
	To  string
	Ask Ask
}

// Shut has the fence drop what is for an address. Answer with Removed. Without a fence, that comes when the address is off
// the host.
type Shut struct{ Address netip.Addr }

// Until says when the fence has to shut for all addresses. That may be earlier than before. 0: now.
type Until struct{ End Instant }

// Open permits the host to answer for an address. Vacant: no member had it before, so a host outside the cluster may have it.
type Open struct {
	Address netip.Addr
	Vacant  bool
}

func (SendAsk) memberAction() {}
func (Shut) memberAction()    {}
func (Until) memberAction()   {}
func (Open) memberAction()    {}

// Member knows which addresses this host may answer for, and until when.
type Member struct {
	run, former Run
	timing      Timing
	voters      VotersCommitted
	promises    map[string]*promised // by voter
	addresses   map[netip.Addr]*address
	inPlay      []*address // see addressesInPlay; nil: they have to be found anew
	claims      journal[Claim]
	outrun      map[netip.Addr]voterSet // by open address: the voters that know a member that was chosen for it since

	until    Instant // when the fence shuts; 0: nothing is open
	removing bool    // the host is removing an address
	backed   bool    // a majority of the voters answers, so it claims what it wants
	asks     uint64  // number of the newest Ask
	round    uint64  // number of the newest Ask that went to all voters
	sent     Instant // when that Ask was sent
	news     bool    // all voters should be asked now
	beat     Instant // see Beat; 0: not known

	spare     Spare
	calmAt    Instant // when sessions may become idle
	disturbed bool    // something has happened that may need all voters
}

// promised is what a member knows of a voter.
type promised struct {
	voter   voterSet // its bit
	session uint64
	left    uint64  // the session before, which has ended
	number  uint64  // of the newest Ask that it answered
	end     Instant // what it has granted is promised until then
	heard   uint64  // its grants are known up to this change
	applied uint64  // it knows the claims up to this change
	news    bool    // it should be asked now

	idle  bool          // the member claims nothing there
	sent  Instant       // when it was asked last
	takes time.Duration // how long the voter takes to answer, on average; 0: not known
}

// voterSet has a bit for each voter. A thousand addresses are mostly promised by the same voters, so what they have in
// common is computed once.
type voterSet uint64

// address is one that the member claims, or has claimed.
type address struct {
	Claim             // as the voters are told
	want     Want     // the newest
	granted  voterSet // the voters that promise it. Grants for earlier claims do not count: see letGo
	vacant   voterSet // the voters among them that knew no owner before
	open     bool     // the host may answer for it
	unused   bool     // it is open, and nobody had it before; see Used
	removing bool     // the host is removing it. It remains claimed until it is gone, so that nobody else gets it
	kept     Instant  // until then, voters of an earlier configuration have promised it
}

// NewMember returns a member for a new process. former is the one before on this host, if it is certain that it is dead,
// that the fence is shut, and that its addresses are gone; otherwise 0.
func NewMember(run, former Run, t Timing) *Member {
	return &Member{
		run: run, former: former, timing: t,
		promises: map[string]*promised{}, addresses: map[netip.Addr]*address{}, outrun: map[netip.Addr]voterSet{},
	}
}

// Deadline returns when a Tick is due next.
func (m *Member) Deadline() Instant {
	at := m.Due()
	if m.until != 0 {
		at = min(at, m.until)
	}
	for _, p := range m.promises {
		if p.idle {
			at = min(at, p.sent.Add(m.timing.Idle), m.lateAt())
		}
	}
	return at
}

// BackedUntil returns until when a majority of the voters keeps this member's sessions. Past instants: it does not.
func (m *Member) BackedUntil() Instant { return m.promisedBy(m.reliedOn()) }

// CountsBy returns the log index of the voters whose promises this member counts.
func (m *Member) CountsBy() uint64 { return m.voters.Index }

// LastEnd returns until when any voter keeps a promise to this member.
func (m *Member) LastEnd() (last Instant) {
	for _, p := range m.promises {
		if !p.idle {
			last = max(last, p.end)
		}
	}
	return last
}

// AnswersWithin returns how long a voter takes to answer, on average; 0: it has not answered.
func (m *Member) AnswersWithin(voter string) time.Duration {
	if p := m.promises[voter]; p != nil {
		return p.takes
	}
	return 0
}

// Settled reports whether a majority of the voters knows all that this member claims and gave back.
func (m *Member) Settled() bool {
	return m.count(func(p *promised) bool { return p.session != 0 && p.applied >= m.claims.last }) >= majority(len(m.voters.Names))
}

// Answered reports whether a majority of the voters has answered the newest Ask that went to all.
func (m *Member) Answered() bool {
	return m.count(func(p *promised) bool { return p.number >= m.round }) >= majority(len(m.voters.Names))
}

// Due returns when to ask all voters again: after an interval, or half of one if no majority has answered yet. So a lost
// datagram costs little.
func (m *Member) Due() Instant {
	if m.count(func(p *promised) bool { return !p.idle }) == 0 {
		return never
	}
	wait := m.timing.Renew
	if m.beat != 0 {
		if toBeat := (m.beat.Sub(m.sent)%wait + wait) % wait; toBeat > wait/8 {
			wait = toBeat
		}
	}
	if !m.Answered() {
		wait = min(wait, m.timing.Renew/2)
	}
	// A lease that the voters have shortened has to be renewed sooner. And a member that nobody answers asks more and more
	// often while its lease runs out, but at most once per millisecond.
	if left := m.BackedUntil().Sub(m.sent); left > 0 {
		wait = min(wait, max(left*2/5, time.Millisecond))
	}
	return m.sent.Add(wait)
}

func (m *Member) count(matches func(*promised) bool) int {
	n := 0
	for _, p := range m.promises {
		if matches(p) {
			n++
		}
	}
	return n
}

// Step handles an event at now, which must never go back. It returns what to do, in order.
func (m *Member) Step(now Instant, ev MemberEvent) []MemberAction {
	m.handle(now, ev)
	return append(m.settle(now), m.ask(now)...)
}

func (m *Member) handle(now Instant, ev MemberEvent) {
	switch ev := ev.(type) {
	case Tick:
	case Batch[MemberEvent]:
		for _, e := range ev {
			m.handle(now, e)
		}
	case Awake:
		m.news = m.news || !now.Before(m.sent.Add(m.timing.Renew/2))
	case Beat:
		m.beat = Instant(ev)
	case Suspended:
		m.forget()
	case Spare:
		m.spare = ev
	case TimingChanged:
		if ev.Timing != m.timing {
			m.timing, m.news, m.disturbed = ev.Timing, true, true
		}
	case VotersCommitted:
		m.setVoters(ev)
	case Want:
		m.want(ev)
	case Removed:
		if a := m.addresses[ev.Address]; a != nil && a.removing && !a.open {
			a.removing = false
			m.letGo(a)
		}
	case Used:
		for _, ip := range ev.Addresses {
			if a := m.addresses[ip]; a != nil && a.open {
				m.use(a)
			}
		}
	case Answer:
		m.answer(now, ev)
	}
}
