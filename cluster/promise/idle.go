package promise

import (
	"math"
	"slices"
	"time"
)

// A member needs the promises of a majority only. A voter that it can spare, such as a witness behind a line that is paid by
// volume, it asks rarely, and claims nothing there: the session is idle. As soon as another voter is late, the member claims
// there, too. That takes two questions, while the promises of the late voter still run.

// never is later than all that happens.
const never = Instant(math.MaxInt64)

// IdleRenew is the interval of the Asks in idle sessions: see Timing.
const IdleRenew = 5 * time.Second

// Spare names the voters that the member can spare while the others answer. A member that never claims anything can spare all.
type Spare struct {
	Voters []string
	All    bool
}

func (Spare) memberEvent() {}

// patience returns how long voters may take to answer before the member claims at those that it spared.
func (t Timing) patience() time.Duration { return t.Renew / 4 }

// idleLease returns for how long a voter keeps an idle session: two Asks in a row may get lost.
func (t Timing) idleLease() time.Duration { return 3 * t.Idle }

// chooseIdle begins and ends idle sessions.
func (m *Client) chooseIdle(now Instant) {
	if m.disturbed || !now.Before(m.lateAt()) {
		m.disturbed, m.calmAt = false, now.Add(m.timing.Idle)
	}
	for _, name := range m.voters.Names {
		p := m.peers[name]
		soon := !now.Before(m.calmAt) && p.roundTrip != 0 && p.roundTrip <= m.timing.patience() // it promises soon enough when it is needed again
		idle := m.hasLease && m.spares(name) && (m.spare.All || soon) && (p.idle || m.canDoWithout(now, p))
		if idle != p.idle {
			m.setIdle(p, idle)
		}
	}
}

// setIdle begins another session with a voter, in which the member claims nothing, or claims again. Answers from before do not
// count: they may have the end of a session that was idle.
func (m *Client) setIdle(p *peer, idle bool) {
	m.lastRequest++
	m.reset(p, 0, m.lastRequest)
	p.idle, p.previousSession = idle, 0 // as in forget
}

// idleDue reports whether to ask in the idle sessions. It is done in all at once, so that the voters notice together when the member dies.
func (m *Client) idleDue(now Instant) bool {
	return m.count(func(p *peer) bool { return p.idle && !now.Before(p.sent.Add(m.timing.Idle)) }) > 0
}

func (m *Client) spares(voter string) bool {
	return m.spare.All || slices.Contains(m.spare.Voters, voter)
}

// lateAt returns when the first voter is late that the member cannot spare, unless it answers before.
func (m *Client) lateAt() Instant {
	for name, p := range m.peers {
		if p.number < m.round && !m.spares(name) {
			return m.roundSentAt.Add(m.timing.patience())
		}
	}
	return never
}

// canDoWithout reports whether the member loses nothing if it claims nothing of a voter.
func (m *Client) canDoWithout(now Instant, p *peer) bool {
	if m.removing || !now.Before(m.promisedBy(m.reliedOn()&^p.bit)) {
		return false
	}
	for _, a := range m.addressesInPlay() {
		if a.held && m.promisedBy(a.granted&^p.bit).Before(max(m.deadline, a.carriedUntil)) {
			return false // the fence would shut too late
		}
	}
	return true
}

// reliedOn returns the voters that the member needs now.
func (m *Client) reliedOn() (voters voterSet) {
	for _, p := range m.peers {
		if !p.idle || m.spare.All {
			voters |= p.bit
		}
	}
	return voters
}

// measure notes how long an answer took. Its question was sent one lease before the end that the answer contains. A voter that
// has become slower is known as such at once.
func (m *Client) measure(now Instant, p *peer, a RenewResponse) {
	lease := m.timing.Lease
	if p.idle {
		lease = m.timing.idleLease()
	}
	took := now.Sub(a.Expiry) + lease
	if a.Number >= m.round && !p.idle {
		took = min(took, now.Sub(m.roundSentAt)) // the voter may have shortened the lease
	}
	switch {
	case a.Expiry == 0 || a.Number <= p.number || took <= 0: // only news, or the lease has changed since
	case took > p.roundTrip:
		p.roundTrip = took
	default:
		p.roundTrip += (took - p.roundTrip) / 8
	}
}
