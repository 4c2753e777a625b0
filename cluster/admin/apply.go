package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/cluster/status"
)

// maxPartialRetries is how often a change of individual groups is retried if the rest of the specification changes
// concurrently.
const maxPartialRetries = 5

// Apply commits a specification. It returns when every group has a holder or is known to get none.
func (h handler) Apply(ctx context.Context, r api.ApplyRequest, progress api.Progress) (api.ApplyResult, error) {
	result, err := h.apply(ctx, r, progress)
	for retries := 0; r.Partial && errors.Is(err, state.ErrSpecChanged) && retries < maxPartialRetries; retries++ {
		result, err = h.apply(ctx, r, progress)
	}
	if err != nil || r.DryRun {
		return result, err
	}
	progress("waiting until the groups are placed")
	err = h.awaitPlaced(ctx, &result)
	return result, err
}

// apply validates the specification, and commits it if it differs from the current one.
func (h handler) apply(ctx context.Context, r api.ApplyRequest, progress api.Progress) (api.ApplyResult, error) {
	if !r.DryRun {
		// A node that was partitioned may not know the current specification.
		if err := h.Proposer.CatchUp(ctx); err != nil {
			return api.ApplyResult{}, err
		}
	}
	view := h.Replica.View()
	next := spec.Spec{Groups: r.Groups, Checks: r.Checks}.Normal()
	if r.Partial {
		next = spec.Of(view).With(next, r.Delete)
		r.Revision = &next.Revision
	}
	if err := h.validate(view, next, r.Force); err != nil {
		return api.ApplyResult{}, err
	}
	if r.ReadOnly {
		// An exact diff would confirm guessed passwords, and the preflight would reveal which files exist on the nodes.
		return api.ApplyResult{
			Diff:     spec.CompareRedacted(spec.Of(view), next),
			DryRun:   true,
			Warnings: []string{"you have read-only access, so passwords were not compared and the nodes were not consulted"},
		}, nil
	}
	result := api.ApplyResult{Diff: spec.Compare(spec.Of(view), next), DryRun: r.DryRun}
	// While this host rejects the specification in the log, the diff is against the one that it has kept.
	if !result.Diff.Changed && view.Rejected == "" {
		return result, nil
	}
	if r.Revision != nil && *r.Revision != view.SpecIndex {
		return result, revisionConflict(*r.Revision, view)
	}
	if !r.Force {
		if err := h.checkVRRPMasters(view, next.Groups); err != nil {
			return result, err
		}
		progress("checking that the nodes can hold the groups")
		warnings, err := h.preflight(ctx, view, next, result.Diff)
		result.Warnings = warnings
		if err != nil {
			return result, err
		}
	}
	result.Warnings = append(result.Warnings, applyWarnings(view, next.Groups, status.Conditions(h.input()))...)
	result.Warnings = append(result.Warnings, status.IneffectiveChecks(changedGroups(next, result.Diff), next.Checks)...)
	if r.DryRun {
		return result, nil
	}
	progress("committing the specification")
	err := h.Signer.SetGroups(ctx, state.SetGroups{Revision: r.Revision, Groups: next.Groups, Checks: next.Checks})
	if errors.Is(err, state.ErrSpecChanged) {
		err = revisionConflict(*r.Revision, h.Replica.View())
	}
	return result, err
}

func revisionConflict(revision uint64, view *state.State) error {
	return fmt.Errorf("%w: it has revision %d, but this change is based on revision %d; `vipctl events` shows who "+
		"changed it; repeat the change on the output of `vipctl get`, or use --force to overwrite it",
		state.ErrSpecChanged, view.SpecIndex, revision)
}

// Spec returns the current specification.
func (h handler) Spec(ctx context.Context, r api.SpecRequest, progress api.Progress) (spec.Spec, error) {
	if r.Consistent {
		progress("confirming with a quorum that this node is up to date")
		if err := h.Proposer.CatchUp(ctx); err != nil {
			return spec.Spec{}, err
		}
	}
	return spec.Of(h.Replica.View()), nil
}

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
	if len(tooSlow) == 0 || fast >= promise.Quorum(len(in.State.Voters.Names)) {
		return nil
	}
	return fmt.Errorf("with a lease of %v, %s would have no quorum, because %s; choose a lease of at least twice that",
		lease, in.Local.Name, condition.Enumerate(tooSlow))
}
