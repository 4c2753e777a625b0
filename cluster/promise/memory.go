package promise

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// VoterMemory is what the next process of a voter has to know to keep the promises of this one. It is of use only in the
// same boot of the machine.
type VoterMemory struct {
	Timing      Timing
	SilentUntil Instant // the next process continues the silence
	Opened      uint64
	Configured  uint64
	Voters      VotersCommitted
	Longest     time.Duration
	Sessions    []SessionMemory
}

// SessionMemory is what a voter knows of a session.
type SessionMemory struct {
	Run                            Run
	Number, Asked, Applied, Change uint64
	Claims                         []Claim
	Grants                         []GrantMemory
}

// GrantMemory is a grant with the number of its change.
type GrantMemory struct {
	Change uint64
	Grant  Grant
}

// Memory returns what the action Save has written. It does not say when the promises end, so a renewal needs no Save:
// ResumeVoter assumes that each lasts as long as it can. The result must not be changed.
func (v *Voter) Memory() VoterMemory {
	m := VoterMemory{
		Timing: v.timing, SilentUntil: v.silentUntil, Opened: v.opened, Configured: v.configured, Voters: v.voters, Longest: v.longest,
	}
	for _, s := range v.sessions {
		if s.memory == nil {
			s.memory = s.remember()
		}
		r := *s.memory
		r.Asked, r.Applied = s.asked, s.applied
		m.Sessions = append(m.Sessions, r)
	}
	return m
}

func (s *session) remember() *SessionMemory {
	r := &SessionMemory{Run: s.run, Number: s.number, Change: s.grants.last}
	r.Claims = slices.AppendSeq(slices.Grow(r.Claims, len(s.claims)), maps.Values(s.claims))
	r.Grants = slices.Grow(r.Grants, len(s.grants.values))
	for _, g := range s.grants.values {
		r.Grants = append(r.Grants, GrantMemory{g.number, g.value})
	}
	return r
}

// ResumeVoter returns a voter that keeps the promises of the process before it, which is dead. now is in the same boot.
func ResumeVoter(name string, now Instant, m VoterMemory) *Voter {
	v := NewVoter(name, now, m.Opened, m.Timing, m.Longest)
	v.silentUntil, v.configured, v.voters = m.SilentUntil, m.Configured, m.Voters
	for _, r := range m.Sessions {
		s := &session{
			run: r.Run, number: r.Number, asked: r.Asked, applied: r.Applied, promised: now.Add(m.Timing.Promise(m.Longest)),
			claims: map[netip.Addr]Claim{}, rivals: map[netip.Addr]Claim{},
		}
		for _, c := range r.Claims {
			v.record(s, c)
		}
		s.grants = journal[Grant]{last: r.Change, values: map[netip.Addr]numbered[Grant]{}}
		for _, g := range r.Grants {
			s.grants.values[g.Grant.Address] = numbered[Grant]{g.Change, g.Grant}
			v.owners[g.Grant.Address] = s
		}
		v.sessions[s.run] = s
	}
	for address := range v.claimants {
		v.settle(address, false) // tells the owners again who waits
	}
	return v
}

// MemberMemory is what the next process of a member has to know to go on with its promises, under the same run. The process
// before it must be dead. It is of use only in the same boot of the machine.
type MemberMemory struct {
	Run       Run
	Voters    VotersCommitted
	Asks      uint64
	Changes   uint64 // the newest claim's
	Promises  map[string]PromiseMemory
	Addresses []AddressMemory
}

// PromiseMemory is what a member knows of a voter.
type PromiseMemory struct {
	Bit, Session, Number uint64
	End                  Instant
	Heard, Applied       uint64
}

// AddressMemory is what a member knows of an address that it has claimed.
type AddressMemory struct {
	Claim   Claim
	Change  uint64
	Granted uint64 // the voters that promise it, if the host may answer for it
	Waiting bool   // the host does not answer for it
}

// Memory returns what ResumeMember needs.
func (m *Member) Memory() MemberMemory {
	r := MemberMemory{Run: m.run, Voters: m.voters, Asks: m.asks + 1, Changes: m.claims.last, Promises: map[string]PromiseMemory{}}
	for name, p := range m.promises {
		r.Promises[name] = PromiseMemory{uint64(p.voter), p.session, p.number, p.end, p.heard, p.applied}
		if p.idle { // the next process begins anew there, and late answers do not count
			r.Promises[name] = PromiseMemory{Bit: uint64(p.voter), Number: r.Asks}
		}
	}
	for _, c := range m.claims.since(0) {
		a := m.addresses[c.value.Address]
		x := AddressMemory{Claim: a.Claim, Change: c.number, Waiting: !a.open && !a.removing}
		if a.open {
			x.Granted = uint64(a.granted)
		}
		r.Addresses = append(r.Addresses, x)
	}
	return r
}

// ResumeMember returns a member that goes on with the run of the process before it. It gives back the addresses that the
// former process claimed and did not have: otherwise a voter could promise one to this process, which knows nothing of it,
// and nobody would have the address.
func ResumeMember(t Timing, r MemberMemory) *Member {
	m := NewMember(r.Run, 0, t)
	m.voters, m.asks, m.claims.last, m.backed, m.news = r.Voters, r.Asks, r.Changes, true, true
	m.claims.values = map[netip.Addr]numbered[Claim]{}
	for name, p := range r.Promises {
		m.promises[name] = &promised{voter: voterSet(p.Bit), session: p.Session, number: p.Number, end: p.End, heard: p.Heard, applied: p.Applied}
	}
	for _, r := range r.Addresses {
		a := &address{Claim: r.Claim, want: Want{r.Claim.Address, r.Claim.Line, Leave}, granted: voterSet(r.Granted), open: true}
		m.addresses[a.Address], m.claims.values[a.Address] = a, numbered[Claim]{r.Change, r.Claim}
		if r.Waiting {
			m.abandon(a)
		}
	}
	return m
}

// Keep says which of the resumed addresses the host still answers for. The others are given back.
func (m *Member) Keep(has func(netip.Addr) bool) {
	for ip, a := range m.addresses {
		if a.open && !has(ip) {
			m.abandon(a)
		}
	}
}

// abandon gives back an address that the host does not answer for, and does not want it any more.
func (m *Member) abandon(a *address) {
	a.open, a.want.Rank = false, None
	m.letGo(a)
}
