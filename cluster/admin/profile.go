package admin

import (
	"context"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/status"
)

// Profile returns the timing of the lease, after changing it if the request says so.
func (h handler) Profile(ctx context.Context, r api.ProfileRequest, _ api.Progress) (state.Profile, error) {
	if r.Set == nil {
		return h.Replica.View().Profile, nil
	}
	if err := r.Set.Validate(); err != nil {
		return state.Profile{}, err
	}
	if err := checkLeaseIsFeasible(h.input(), r.Set.Lease); err != nil {
		return state.Profile{}, err
	}
	if err := h.Proposer.Commit(ctx, state.Command{SetProfile: r.Set}); err != nil {
		return state.Profile{}, err
	}
	return h.Replica.View().Profile, nil
}

// checkLeaseIsFeasible returns an error if a shorter lease would cost the local node its quorum, because it needs a voter whose
// responses would come too late.
func checkLeaseIsFeasible(in status.Input, lease time.Duration) error {
	if lease >= in.State.Profile.Lease {
		return nil
	}
	liveness := status.Liveness(in)
	fast := 0
	var tooSlow []string
	for _, voter := range in.State.Voters.Names {
		switch roundTrip := in.Peers[voter].RoundTrip; {
		case liveness[voter] != api.Alive:
		case roundTrip > status.MaxRoundTrip(lease):
			tooSlow = append(tooSlow, fmt.Sprintf("the round trip to %s takes %v", voter, roundTrip.Round(time.Millisecond)))
		default:
			fast++
		}
	}
	if len(tooSlow) == 0 || fast >= in.State.Voters.Quorum() {
		return nil
	}
	return fmt.Errorf("with a lease of %v, %s would have no quorum, because %s; choose a lease of at least twice that",
		lease, in.Local.Name, condition.Enumerate(tooSlow))
}
