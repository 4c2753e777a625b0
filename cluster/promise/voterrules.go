package promise

import (
	"cmp"
	"net/netip"
	"slices"
)

// begin begins a session in which nothing is promised. The Ask did not name the current session, so the member counts nothing
// that was promised in it: the member has just started or begun anew, or does not know yet that the voter has. Nothing is
// promised before an Ask names the new session. So an Ask that is late, or was recorded, has no effect.
func (v *Voter) begin(now Instant, a RenewRequest) {
	s := v.sessions[a.LeaseID]
	if s != nil && (s.claimsAcked != 0 || s.idle != a.Idle) {
		v.end(s)
		s = nil
	}
	if s == nil {
		v.lastSession++
		s = &session{id: a.LeaseID, number: v.lastSession, idle: a.Idle, claims: map[netip.Addr]Claim{}, challengers: map[netip.Addr]Claim{}}
		s.expiry = now.Add(v.timing.PromiseDuration(v.timing.Lease))
		v.sessions[a.LeaseID] = s
		v.unsaved = true
		if !a.Idle {
			v.endIdle()
		}
	}
	s.lastRequest = a.Number
	v.toAnswer[s] = true
}

// endIdle tells the idle members that somebody claims here now, which means that some voter does not answer. So they should
// claim, too: the first in line would come too late if it noticed that only later.
func (v *Voter) endIdle() {
	for _, s := range v.sessions {
		if s.idle {
			v.endAndTell(s)
		}
	}
}

// tick ends the silence after a start, and the sessions whose promise is over.
func (v *Voter) tick(now Instant) {
	if v.grantAfter != 0 && !now.Before(v.grantAfter) {
		v.grantAfter, v.unsaved = 0, true
		for address := range v.claimants {
			v.settle(address, true)
		}
	}
	for _, s := range v.sessions {
		if !now.Before(s.expiry) {
			v.endAndTell(s) // if the member's virtual machine was paused, the answer is waiting there when it continues
		}
	}
}

func (v *Voter) endAndTell(s *session) {
	v.end(s)
	v.ended = append(v.ended, RenewResponse{Voter: v.name, LeaseID: s.id, Number: s.lastRequest})
}

func (v *Voter) end(s *session) {
	delete(v.sessions, s.id)
	delete(v.toAnswer, s)
	v.unsaved = true
	for address := range s.claims {
		_, unused := v.free(s, address)
		v.record(s, Claim{Address: address, Rank: None})
		v.settle(address, unused)
	}
}

// renew extends the promise for everything that the session has been granted, and takes in what the member says.
func (v *Voter) renew(now Instant, s *session, a RenewRequest) {
	// A lease that is longer than this voter may promise is shortened, until the disk has the longer one.
	lease := min(a.Lease, v.maxLease)
	if s.idle {
		lease = v.timing.idleLease() // it promises nothing, so the disk need not know
	}
	// The promise begins now, when the Ask has arrived. The member counts from when it sent it, which was before.
	if expiry := now.Add(v.timing.PromiseDuration(lease)); expiry.After(s.expiry) {
		s.expiry = expiry
		v.unsaved = v.unsaved || lease > v.timing.Lease
	}
	s.lease, s.lastRequest, s.clientExpiry, s.grantsAcked = a.Lease, a.Number, a.Expiry.Add(lease-a.Lease), a.GrantsAcked
	v.toAnswer[s] = true
	if a.Claims.Upto > s.claimsAcked {
		s.claimsAcked, v.unsaved = a.Claims.Upto, true
	}
	for _, c := range a.Claims.List {
		v.claim(s, c)
	}
	// After the claims, so that the address goes from one process of the host to the next.
	if former := v.sessions[a.Previous]; former != nil {
		v.end(former)
	}
}

// claim replaces a member's claim on an address. A new number says that the member has let go of what was granted for its
// former claim.
func (v *Voter) claim(s *session, c Claim) {
	freed, unused := false, false
	if s.claims[c.Address].Number != c.Number {
		freed, unused = v.free(s, c.Address)
	}
	v.record(s, c)
	v.settle(c.Address, !freed || unused)
}

// record notes a session's claim, or that it has none any more.
func (v *Voter) record(s *session, c Claim) {
	others := slices.DeleteFunc(v.claimants[c.Address], func(other *session) bool { return other == s })
	if s.saved = nil; c.Rank >= 0 {
		s.claims[c.Address], v.claimants[c.Address] = c, append(others, s)
		return
	}
	delete(s.claims, c.Address)
	if v.claimants[c.Address] = others; len(others) == 0 {
		delete(v.claimants, c.Address)
	}
}

// free ends a session's promise of an address. It reports whether there was one, and whether the member never answered for
// the address.
func (v *Voter) free(s *session, address netip.Addr) (freed, unused bool) {
	if v.owners[address] != s {
		return false, false
	}
	unused = s.grants.values[address].value.Vacant && !s.claims[address].Used
	delete(v.owners, address)
	delete(s.grants.values, address)
	delete(s.challengers, address)
	return true, unused
}

// settle grants an address to the first in line if nobody has it. Otherwise it tells the owner who comes first: only the
// owner can end a promise that runs. vacant says that nobody had the address until now.
func (v *Voter) settle(address netip.Addr, vacant bool) {
	first, owner := v.first(address), v.owners[address]
	switch {
	case owner != nil && first != nil && first != owner:
		owner.challengers[address] = first.claims[address]
		v.toAnswer[owner] = true
	case owner != nil:
		delete(owner.challengers, address)
	case first != nil && v.grantAfter == 0:
		v.owners[address], v.unsaved = first, true
		first.grants.set(address, Grant{Address: address, Number: first.claims[address].Number, Vacant: vacant})
		v.toAnswer[first], first.saved = true, nil
	}
}

// first returns the session that is first in line for an address.
func (v *Voter) first(address netip.Addr) *session {
	var first *session
	for _, s := range v.claimants[address] {
		if first == nil || before(s.claims[address], first.claims[address], s.id, first.id) {
			first = s
		}
	}
	return first
}

// answers tells the members what is new for them.
func (v *Voter) answers() []VoterAction {
	actions := v.ended
	v.ended = nil
	for s := range v.toAnswer {
		a := RenewResponse{
			Voter: v.name, LeaseID: s.id, Session: s.number, Number: s.lastRequest, Expiry: s.clientExpiry,
			ClaimsAcked: s.claimsAcked, Grants: s.grants.after(s.grantsAcked),
		}
		for _, rival := range s.challengers {
			a.Challengers = append(a.Challengers, rival)
		}
		if room := PerDatagram - len(a.Grants.List); len(a.Challengers) > room { // all voters name the same rivals first
			slices.SortFunc(a.Challengers, func(a, b Claim) int { return a.Address.Compare(b.Address) })
			a.Challengers = a.Challengers[:room]
		}
		actions = append(actions, a)
	}
	clear(v.toAnswer)
	slices.SortFunc(actions, func(a, b VoterAction) int { return cmp.Compare(a.(RenewResponse).LeaseID, b.(RenewResponse).LeaseID) })
	actions = append(actions, v.outdated...)
	v.outdated = nil
	return actions
}
