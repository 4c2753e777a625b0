package promise

import (
	"net/netip"
	"time"
)

// MemberEvent is an input of Member.Step, such as the Answer of a voter.
type ClientEvent interface{ memberEvent() }

// Want says what place this member has in the line for an address. None: it does not want the address any more, or could
// not have it.
type Want struct {
	Address    netip.Addr
	Generation uint64
	Rank       int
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
func (RenewResponse) memberEvent()   {}

// MemberAction is what the caller of Member.Step has to do.
type ClientAction interface{ memberAction() }

// SendAsk sends an Ask to a voter, which may be on the same host.
type SendRequest struct {
	To      string
	Request RenewRequest
}

// Shut has the fence drop what is for an address. Answer with Removed. Without a fence, that comes when the address is off
// the host.
type Revoke struct{ Address netip.Addr }

// Until says when the fence has to shut for all addresses. That may be earlier than before. 0: now.
type SetDeadline struct{ At Instant }

// Open permits the host to answer for an address. Vacant: no member had it before, so a host outside the cluster may have it.
type Acquire struct {
	Address netip.Addr
	Vacant  bool
}

func (SendRequest) memberAction() {}
func (Revoke) memberAction()      {}
func (SetDeadline) memberAction() {}
func (Acquire) memberAction()     {}

// Member knows which addresses this host may answer for, and until when.
type Client struct {
	id, previous LeaseID
	timing       Timing
	voters       VotersCommitted
	peers        map[string]*peer // by voter
	addresses    map[netip.Addr]*address
	inPlay       []*address // see addressesInPlay; nil: they have to be found anew
	claims       journal[Claim]
	preemptedAt  map[netip.Addr]voterSet // by open address: the voters that know a member that was chosen for it since

	deadline    Instant // when the fence shuts; 0: nothing is open
	removing    bool    // the host is removing an address
	hasLease    bool    // a majority of the voters answers, so it claims what it wants
	lastRequest uint64  // number of the newest Ask
	round       uint64  // number of the newest Ask that went to all voters
	roundSentAt Instant // when that Ask was sent
	renewNow    bool    // all voters should be asked now
	beat        Instant // see Beat; 0: not known

	spare     Spare
	calmAt    Instant // when sessions may become idle
	disturbed bool    // something has happened that may need all voters
}

// promised is what a member knows of a voter.
type peer struct {
	bit             voterSet // its bit
	session         uint64
	previousSession uint64  // the session before, which has ended
	number          uint64  // of the newest Ask that it answered
	expiry          Instant // what it has granted is promised until then
	grantsAcked     uint64  // its grants are known up to this change
	claimsAcked     uint64  // it knows the claims up to this change
	renewNow        bool    // it should be asked now

	idle      bool          // the member claims nothing there
	sent      Instant       // when it was asked last
	roundTrip time.Duration // how long the voter takes to answer, on average; 0: not known
}

// voterSet has a bit for each voter. A thousand addresses are mostly promised by the same voters, so what they have in
// common is computed once.
type voterSet uint64

// address is one that the member claims, or has claimed.
type address struct {
	Claim                 // as the voters are told
	want         Want     // the newest
	granted      voterSet // the voters that promise it. Grants for earlier claims do not count: see letGo
	vacant       voterSet // the voters among them that knew no owner before
	held         bool     // the host may answer for it
	unused       bool     // it is open, and nobody had it before; see Used
	removing     bool     // the host is removing it. It remains claimed until it is gone, so that nobody else gets it
	carriedUntil Instant  // until then, voters of an earlier configuration have promised it
}

// NewMember returns a member for a new process. former is the one before on this host, if it is certain that it is dead,
// that the fence is shut, and that its addresses are gone; otherwise 0.
func NewClient(run, former LeaseID, t Timing) *Client {
	return &Client{
		id: run, previous: former, timing: t,
		peers: map[string]*peer{}, addresses: map[netip.Addr]*address{}, preemptedAt: map[netip.Addr]voterSet{},
	}
}

// Deadline returns when a Tick is due next.
func (m *Client) Deadline() Instant {
	at := m.nextRenewal()
	if m.deadline != 0 {
		at = min(at, m.deadline)
	}
	for _, p := range m.peers {
		if p.idle {
			at = min(at, p.sent.Add(m.timing.Idle), m.lateAt())
		}
	}
	return at
}

// BackedUntil returns until when a majority of the voters keeps this member's sessions. Past instants: it does not.
func (m *Client) LeaseExpiry() Instant { return m.promisedBy(m.reliedOn()) }

// CountsBy returns the log index of the voters whose promises this member counts.
func (m *Client) ConfigIndex() uint64 { return m.voters.Index }

// LastEnd returns until when any voter keeps a promise to this member.
func (m *Client) LatestExpiry() (last Instant) {
	for _, p := range m.peers {
		if !p.idle {
			last = max(last, p.expiry)
		}
	}
	return last
}

// AnswersWithin returns how long a voter takes to answer, on average; 0: it has not answered.
func (m *Client) RoundTrip(voter string) time.Duration {
	if p := m.peers[voter]; p != nil {
		return p.roundTrip
	}
	return 0
}

// GrantedUntil returns until when a quorum of the voters grants an address to this client. It returns 0 if none does.
func (m *Client) GrantedUntil(ip netip.Addr) Instant {
	if a := m.addresses[ip]; a != nil {
		return m.promisedBy(a.granted)
	}
	return 0
}

// Settled reports whether a majority of the voters knows all that this member claims and gave back.
func (m *Client) Settled() bool {
	return m.count(func(p *peer) bool { return p.session != 0 && p.claimsAcked >= m.claims.last }) >= quorum(len(m.voters.Names))
}

// Answered reports whether a majority of the voters has answered the newest Ask that went to all.
func (m *Client) acknowledged() bool {
	return m.count(func(p *peer) bool { return p.number >= m.round }) >= quorum(len(m.voters.Names))
}

// Due returns when to ask all voters again: after an interval, or half of one if no majority has answered yet. So a lost
// datagram costs little.
func (m *Client) nextRenewal() Instant {
	if m.count(func(p *peer) bool { return !p.idle }) == 0 {
		return never
	}
	wait := m.timing.Renew
	if m.beat != 0 {
		if toBeat := (m.beat.Sub(m.roundSentAt)%wait + wait) % wait; toBeat > wait/8 {
			wait = toBeat
		}
	}
	if !m.acknowledged() {
		wait = min(wait, m.timing.Renew/2)
	}
	// A lease that the voters have shortened has to be renewed sooner. And a member that nobody answers asks more and more
	// often while its lease runs out, but at most once per millisecond.
	if left := m.LeaseExpiry().Sub(m.roundSentAt); left > 0 {
		wait = min(wait, max(left*2/5, time.Millisecond))
	}
	return m.roundSentAt.Add(wait)
}

func (m *Client) count(matches func(*peer) bool) int {
	n := 0
	for _, p := range m.peers {
		if matches(p) {
			n++
		}
	}
	return n
}

// Step handles an event at now, which must never go back. It returns what to do, in order.
func (m *Client) Step(now Instant, ev ClientEvent) []ClientAction {
	m.handle(now, ev)
	return append(m.settle(now), m.ask(now)...)
}

func (m *Client) handle(now Instant, ev ClientEvent) {
	switch ev := ev.(type) {
	case Tick:
	case Batch[ClientEvent]:
		for _, e := range ev {
			m.handle(now, e)
		}
	case Awake:
		m.renewNow = m.renewNow || !now.Before(m.roundSentAt.Add(m.timing.Renew/2))
	case Beat:
		m.beat = Instant(ev)
	case Suspended:
		m.forget()
	case Spare:
		m.spare = ev
	case TimingChanged:
		if ev.Timing != m.timing {
			m.timing, m.renewNow, m.disturbed = ev.Timing, true, true
		}
	case VotersCommitted:
		m.setVoters(ev)
	case Want:
		m.want(ev)
	case Removed:
		if a := m.addresses[ev.Address]; a != nil && a.removing && !a.held {
			a.removing = false
			m.letGo(a)
		}
	case Used:
		for _, ip := range ev.Addresses {
			if a := m.addresses[ip]; a != nil && a.held {
				m.use(a)
			}
		}
	case RenewResponse:
		m.answer(now, ev)
	}
}
