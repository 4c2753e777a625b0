package promise

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// VoterMemory is what the next process of a voter has to know to keep the promises of this one. It is of use only in the
// same boot of the machine.
type VoterState struct {
	Timing      Timing
	GrantAfter  Instant // the next process continues the silence
	LastSession uint64
	LogConfig   uint64
	Voters      VotersCommitted
	MaxLease    time.Duration
	Sessions    []SessionState
}

// SessionMemory is what a voter knows of a session.
type SessionState struct {
	LeaseID                                      LeaseID
	Number, LastRequest, ClaimsAcked, LastChange uint64
	Expiry                                       Instant
	Claims                                       []Claim
	Grants                                       []GrantState
}

// GrantMemory is a grant with the number of its change.
type GrantState struct {
	Change uint64
	Grant  Grant
}

// Memory returns what the action Save has written. It does not say when the promises end, so a renewal needs no Save:
// ResumeVoter assumes that each lasts as long as it can. The result must not be changed.
func (v *Voter) State() VoterState {
	m := VoterState{
		Timing: v.timing, GrantAfter: v.grantAfter, LastSession: v.lastSession, LogConfig: v.logConfig, Voters: v.voters, MaxLease: v.maxLease,
	}
	for _, s := range v.sessions {
		if s.saved == nil {
			s.saved = s.remember()
		}
		r := *s.saved
		r.LastRequest, r.ClaimsAcked = s.lastRequest, s.claimsAcked
		r.Expiry = s.expiry
		m.Sessions = append(m.Sessions, r)
	}
	return m
}

func (s *session) remember() *SessionState {
	r := &SessionState{LeaseID: s.id, Number: s.number, LastChange: s.grants.last}
	r.Claims = slices.AppendSeq(slices.Grow(r.Claims, len(s.claims)), maps.Values(s.claims))
	r.Grants = slices.Grow(r.Grants, len(s.grants.values))
	for _, g := range s.grants.values {
		r.Grants = append(r.Grants, GrantState{g.number, g.value})
	}
	return r
}

// ResumeVoter returns a voter that keeps the promises of the process before it, which is dead. now is in the same boot.
func ResumeVoter(name string, now Instant, m VoterState) *Voter {
	v := NewVoter(name, now, m.LastSession, m.Timing, m.MaxLease)
	v.grantAfter, v.logConfig, v.voters = m.GrantAfter, m.LogConfig, m.Voters
	for _, r := range m.Sessions {
		s := &session{
			id: r.LeaseID, number: r.Number, lastRequest: r.LastRequest, claimsAcked: r.ClaimsAcked, expiry: max(r.Expiry, now.Add(m.Timing.PromiseDuration(m.Timing.Lease))),
			claims: map[netip.Addr]Claim{}, challengers: map[netip.Addr]Claim{},
		}
		for _, c := range r.Claims {
			v.record(s, c)
		}
		s.grants = journal[Grant]{last: r.LastChange, values: map[netip.Addr]numbered[Grant]{}}
		for _, g := range r.Grants {
			s.grants.values[g.Grant.Address] = numbered[Grant]{g.Change, g.Grant}
			v.owners[g.Grant.Address] = s
		}
		v.sessions[s.id] = s
	}
	for address := range v.claimants {
		v.settle(address, false) // tells the owners again who waits
	}
	return v
}

// MemberMemory is what the next process of a member has to know to go on with its promises, under the same run. The process
// before it must be dead. It is of use only in the same boot of the machine.
type ClientState struct {
	LeaseID     LeaseID
	Voters      VotersCommitted
	LastRequest uint64
	LastChange  uint64 // the newest claim's
	Peers       map[string]PeerState
	Addresses   []AddressState
}

// PromiseMemory is what a member knows of a voter.
type PeerState struct {
	Bit, Session, Number     uint64
	Expiry                   Instant
	GrantsAcked, ClaimsAcked uint64
}

// AddressMemory is what a member knows of an address that it has claimed.
type AddressState struct {
	Claim   Claim
	Change  uint64
	Granted uint64 // the voters that promise it, if the host may answer for it
	Waiting bool   // the host does not answer for it
}

// Memory returns what ResumeMember needs.
func (m *Client) State() ClientState {
	r := ClientState{LeaseID: m.id, Voters: m.voters, LastRequest: m.lastRequest + 1, LastChange: m.claims.last, Peers: map[string]PeerState{}}
	for name, p := range m.peers {
		r.Peers[name] = PeerState{uint64(p.bit), p.session, p.number, p.expiry, p.grantsAcked, p.claimsAcked}
		if p.idle { // the next process begins anew there, and late answers do not count
			r.Peers[name] = PeerState{Bit: uint64(p.bit), Number: r.LastRequest}
		}
	}
	for _, c := range m.claims.since(0) {
		a := m.addresses[c.value.Address]
		x := AddressState{Claim: a.Claim, Change: c.number, Waiting: !a.held && !a.removing}
		if a.held {
			x.Granted = uint64(a.granted)
		}
		r.Addresses = append(r.Addresses, x)
	}
	return r
}

// ResumeMember returns a member that goes on with the run of the process before it. It gives back the addresses that the
// former process claimed and did not have: otherwise a voter could promise one to this process, which knows nothing of it,
// and nobody would have the address.
func ResumeClient(t Timing, r ClientState) *Client {
	m := NewClient(r.LeaseID, 0, t)
	m.voters, m.lastRequest, m.claims.last, m.hasLease, m.renewNow = r.Voters, r.LastRequest, r.LastChange, true, true
	m.claims.values = map[netip.Addr]numbered[Claim]{}
	for name, p := range r.Peers {
		m.peers[name] = &peer{bit: voterSet(p.Bit), session: p.Session, number: p.Number, expiry: p.Expiry, grantsAcked: p.GrantsAcked, claimsAcked: p.ClaimsAcked}
	}
	for _, r := range r.Addresses {
		a := &address{Claim: r.Claim, want: Want{r.Claim.Address, r.Claim.Generation, Leave}, granted: voterSet(r.Granted), held: true}
		m.addresses[a.Address], m.claims.values[a.Address] = a, numbered[Claim]{r.Change, r.Claim}
		if r.Waiting {
			m.abandon(a)
		}
	}
	return m
}

// Keep says which of the resumed addresses the host still answers for. The others are given back.
func (m *Client) Keep(has func(netip.Addr) bool) {
	for ip, a := range m.addresses {
		if a.held && !has(ip) {
			m.abandon(a)
		}
	}
}

// abandon gives back an address that the host does not answer for, and does not want it any more.
func (m *Client) abandon(a *address) {
	a.held, a.want.Rank = false, None
	m.letGo(a)
}
