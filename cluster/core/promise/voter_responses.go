package promise

import (
	"cmp"
	"maps"
	"slices"
)

// responses returns the messages that this step has produced. Their order does not depend on that of a map.
func (v *Voter) responses() (actions []VoterAction) {
	responses := v.ended
	for s := range v.toAnswer {
		next := s.grants.after(s.grantsAcked)
		responses = append(responses, v.responseTo(s, next))
		for _, grants := range s.grants.ahead(next, &s.grantsSent) {
			responses = append(responses, v.responseTo(s, grants))
		}
	}
	slices.SortStableFunc(responses, func(a, b RenewResponse) int { return cmp.Compare(a.LeaseID, b.LeaseID) })
	for _, response := range responses {
		actions = append(actions, response)
	}
	for _, referral := range v.outdated {
		actions = append(actions, referral)
	}
	v.ended = nil
	v.outdated = nil
	clear(v.toAnswer)
	return actions
}

// responseTo returns a response with some grants of a session, and the challengers for which the datagram has room.
func (v *Voter) responseTo(s *session, grants Changes[Grant]) RenewResponse {
	// If there are too many challengers, all voters must report the same ones, so that a quorum agrees on them.
	byAddress := func(a, b Claim) int { return a.Address.Compare(b.Address) }
	return RenewResponse{
		Voter:       v.name,
		LeaseID:     s.id,
		Session:     s.number,
		Number:      s.lastRequest,
		Expiry:      s.clientExpiry,
		ClaimsAcked: s.claimsAcked,
		Grants:      grants,
		Challengers: smallest(PerDatagram-len(grants.List), maps.Values(s.challengers), byAddress),
	}
}
