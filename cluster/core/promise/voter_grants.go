package promise

import (
	"net/netip"
	"slices"
)

// applyClaim replaces a client's claim on an address. A new claim number means that the client has released the
// address.
func (v *Voter) applyClaim(s *session, claim Claim) {
	var freed, unused bool
	if s.claims[claim.Address].Number != claim.Number {
		freed, unused = v.free(s, claim.Address)
	}
	v.recordClaim(s, claim)
	v.assign(claim.Address, !freed || unused)
}

// recordClaim stores a session's claim, or deletes it if its rank is negative.
func (v *Voter) recordClaim(s *session, claim Claim) {
	s.saved = nil
	claimants := slices.DeleteFunc(v.claimants[claim.Address], func(other *session) bool { return other == s })
	if claim.Rank >= 0 {
		s.claims[claim.Address] = claim
		claimants = append(claimants, s)
	} else {
		delete(s.claims, claim.Address)
	}
	if len(claimants) == 0 {
		delete(v.claimants, claim.Address)
	} else {
		v.claimants[claim.Address] = claimants
	}
}

// free ends a session's grant of an address. It reports whether there was one, and whether the address is still unused.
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

// assign grants a free address to the first claimant in line. If the address has an owner, it only tells that owner
// about a challenger: a voter never takes back a grant. vacant is as in [Grant].
func (v *Voter) assign(address netip.Addr, vacant bool) {
	first := v.firstInLine(address)
	owner := v.owners[address]
	switch {
	case owner != nil && first != nil && first != owner:
		owner.challengers[address] = first.claims[address]
		v.toAnswer[owner] = true
	case owner != nil:
		delete(owner.challengers, address)
	case first != nil && !v.InStartupWait():
		v.owners[address] = first
		first.grants.set(address, Grant{Address: address, Number: first.claims[address].Number, Vacant: vacant})
		first.saved = nil
		v.toAnswer[first] = true
		v.unsaved = true
	}
}

func (v *Voter) firstInLine(address netip.Addr) *session {
	var first *session
	for _, s := range v.claimants[address] {
		if first == nil || precedes(s.claims[address], first.claims[address], s.id, first.id) {
			first = s
		}
	}
	return first
}

// Owner returns the client to which this voter grants an address, or 0.
func (v *Voter) Owner(address netip.Addr) LeaseID {
	if s := v.owners[address]; s != nil {
		return s.id
	}
	return 0
}
