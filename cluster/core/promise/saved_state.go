package promise

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

// VoterState is what a voter's next process needs in order to honor its grants. It is valid only within one boot.
type VoterState struct {
	Timing      Timing
	GrantAfter  uptime.Instant // the end of the startup wait, or 0
	LastSession uint64
	LogConfig   uint64
	Voters      VotersCommitted
	MaxLease    time.Duration
	Sessions    []SessionState
}

// SessionState is the saved form of a voter's session.
type SessionState struct {
	LeaseID                                      LeaseID
	Number, LastRequest, ClaimsAcked, LastChange uint64
	// Expiry is the session's expiry at the time of saving. Renewals may have extended it since.
	Expiry uptime.Instant
	// Lease is the longest lease that those renewals may have granted.
	Lease  time.Duration
	Claims []Claim
	Grants []GrantState
}

// GrantState is a grant with its change number.
type GrantState struct {
	Change uint64
	Grant  Grant
}

// State returns what the action [Save] has to store. The caller must not modify the result.
func (v *Voter) State() VoterState {
	state := VoterState{
		Timing:      v.timing,
		GrantAfter:  v.grantAfter,
		LastSession: v.lastSession,
		LogConfig:   v.logConfig,
		Voters:      v.voters,
		MaxLease:    v.maxLease,
	}
	for _, s := range v.sessions {
		saved := s.state()
		saved.Lease = v.ordinaryLease(s.lease)
		state.Sessions = append(state.Sessions, saved)
	}
	return state
}

func (s *session) state() SessionState {
	if s.saved == nil {
		s.saved = &SessionState{LeaseID: s.id, Number: s.number, LastChange: s.grants.last}
		s.saved.Claims = slices.Collect(maps.Values(s.claims))
		for _, grant := range s.grants.values {
			s.saved.Grants = append(s.saved.Grants, GrantState{Change: grant.number, Grant: grant.value})
		}
	}
	state := *s.saved
	state.LastRequest = s.lastRequest
	state.ClaimsAcked = s.claimsAcked
	state.Expiry = s.expiry
	return state
}

// ResumeVoter returns a voter that honors the grants of a dead process from the same boot. Ordinary renewals are not
// saved, so it assumes that every session was renewed just now.
func ResumeVoter(name string, now uptime.Instant, state VoterState) *Voter {
	v := NewVoter(name, now, state.LastSession, state.Timing, state.MaxLease)
	v.grantAfter = state.GrantAfter
	v.logConfig = state.LogConfig
	v.voters = state.Voters
	for _, saved := range state.Sessions {
		renewed := now.Add(state.Timing.PromiseDuration(saved.Lease))
		s := &session{
			id:          saved.LeaseID,
			number:      saved.Number,
			expiry:      max(saved.Expiry, renewed),
			lease:       saved.Lease,
			lastRequest: saved.LastRequest,
			claimsAcked: saved.ClaimsAcked,
			claims:      map[netip.Addr]Claim{},
			grants:      journal[Grant]{last: saved.LastChange, values: map[netip.Addr]numbered[Grant]{}},
			challengers: map[netip.Addr]Claim{},
		}
		for _, claim := range saved.Claims {
			v.recordClaim(s, claim)
		}
		for _, g := range saved.Grants {
			s.grants.values[g.Grant.Address] = numbered[Grant]{g.Change, g.Grant}
			v.owners[g.Grant.Address] = s
		}
		v.sessions[s.id] = s
	}
	for address := range v.claimants {
		v.assign(address, false) // recomputes the challengers
	}
	return v
}

// ClientState is what the next process needs in order to continue a client's lease under a restart-hold. It is valid
// only within one boot.
type ClientState struct {
	LeaseID     LeaseID
	Voters      VotersCommitted
	LastRequest uint64
	LastChange  uint64               // of the claims
	Peers       map[string]PeerState // by voter name
	Addresses   []AddressState
}

// PeerState is the saved form of a client's session with one voter.
type PeerState struct {
	Bit, Session, Number     uint64
	Expiry                   uptime.Instant
	GrantsAcked, ClaimsAcked uint64
}

// AddressState is the saved form of a claimed address.
type AddressState struct {
	Claim   Claim
	Change  uint64
	Granted uint64 // the bits of the voters that grant it; 0 unless it is held
	Waiting bool   // it is neither held nor being removed
}

// State returns the argument for [ResumeClient].
func (c *Client) State() ClientState {
	state := ClientState{
		LeaseID:     c.id,
		Voters:      c.voters,
		LastRequest: c.lastRequest + 1,
		LastChange:  c.claims.last,
		Peers:       map[string]PeerState{},
	}
	for name, p := range c.peers {
		state.Peers[name] = PeerState{
			Bit:         uint64(p.bit),
			Session:     p.session,
			Number:      p.number,
			Expiry:      p.expiry,
			GrantsAcked: p.grantsAcked,
			ClaimsAcked: p.claimsAcked,
		}
	}
	numbers, claims := c.claims.oldest(len(c.claims.values), 0)
	for i, claim := range claims {
		a := c.addresses[claim.Address]
		saved := AddressState{Claim: a.Claim, Change: numbers[i], Waiting: !a.held && !a.removing}
		if a.held {
			saved.Granted = uint64(a.granted)
		}
		state.Addresses = append(state.Addresses, saved)
	}
	return state
}

// ResumeClient returns a client that continues the lease of a dead process. It withdraws the claims on which that
// process was still waiting. A voter could otherwise grant an address that the new process does not know it claimed,
// and nobody would serve it.
func ResumeClient(timing Timing, state ClientState) *Client {
	c := NewClient(state.LeaseID, 0, timing)
	c.voters = state.Voters
	c.lastRequest = state.LastRequest
	c.claims = journal[Claim]{last: state.LastChange, values: map[netip.Addr]numbered[Claim]{}}
	c.hasLease = true
	c.renewNow = true
	for name, p := range state.Peers {
		c.peers[name] = &peer{
			bit:         voterSet(p.Bit),
			session:     p.Session,
			number:      p.Number,
			expiry:      p.Expiry,
			grantsAcked: p.GrantsAcked,
			claimsAcked: p.ClaimsAcked,
		}
	}
	for _, saved := range state.Addresses {
		a := &address{
			Claim:   saved.Claim,
			want:    Want{Address: saved.Claim.Address, Generation: saved.Claim.Generation, Rank: Leave},
			granted: voterSet(saved.Granted),
			held:    true,
		}
		c.addresses[a.Address] = a
		c.claims.values[a.Address] = numbered[Claim]{saved.Change, saved.Claim}
		if saved.Waiting {
			c.withdraw(a)
		}
	}
	return c
}

// Keep releases each resumed address for which isServed returns false.
func (c *Client) Keep(isServed func(netip.Addr) bool) {
	for ip, a := range c.addresses {
		if a.held && !isServed(ip) {
			c.withdraw(a)
		}
	}
}

// withdraw releases an address that the host does not serve, and leaves the line for it.
func (c *Client) withdraw(a *address) {
	a.held = false
	a.want.Rank = None
	c.release(a)
}
