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
		responses = append(responses, v.responseTo(s))
	}
	slices.SortFunc(responses, func(a, b RenewResponse) int { return cmp.Compare(a.LeaseID, b.LeaseID) })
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

// responseTo returns what the client of a session has not acknowledged yet, as far as one datagram has room for it.
func (v *Voter) responseTo(s *session) RenewResponse {
	grants := s.grants.after(s.grantsAcked)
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
