package admin

import (
	"context"
	"errors"
	"fmt"

	"vipd/cluster/api"
	"vipd/cluster/snapshot"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// Apply returns when each group has a holder, or is known to have none.
func (m handler) Apply(ctx context.Context, r api.ApplyRequest, progress api.Progress) (api.ApplyResult, error) {
	result, err := m.apply(ctx, r, progress)
	for again := 0; r.Partial && errors.Is(err, state.ErrSpecChanged) && again < applyAgain; again++ {
		result, err = m.apply(ctx, r, progress)
	}
	if err != nil || r.DryRun {
		return result, err
	}
	progress("waiting until the groups are placed")
	err = m.awaitPlaced(ctx, &result)
	return result, err
}

// applyAgain is how often a change of some groups is tried again if the rest of the specification changed meanwhile.
const applyAgain = 5

// apply commits the specification, unless that changes nothing.
func (m handler) apply(ctx context.Context, r api.ApplyRequest, progress api.Progress) (api.ApplyResult, error) {
	if !r.DryRun {
		// A node that was partitioned may not know the current specification.
		if err := m.Proposer.CatchUp(ctx); err != nil {
			return api.ApplyResult{}, err
		}
	}
	view := m.View()
	next := spec.Spec{Groups: r.Groups, Checks: r.Checks}.Normal()
	if r.Partial {
		next = spec.Of(view).With(next, r.Delete)
		r.Revision = &next.Revision
	}
	if err := m.validate(view, next); err != nil {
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
	if !result.Diff.Changed {
		return result, nil
	}
	if r.Revision != nil && *r.Revision != view.SpecIndex {
		return result, changedSince(*r.Revision, view)
	}
	if !r.Force {
		if err := m.refuseEndOfVRRP(view, next.Groups); err != nil {
			return result, err
		}
		progress("asking the nodes whether they can hold the groups")
		var err error
		if result.Warnings, err = m.refuseUnholdable(ctx, view, next, result.Diff); err != nil {
			return result, err
		}
	}
	result.Warnings = append(result.Warnings, applyWarnings(view, next.Groups, snapshot.Conditions(m.input()))...)
	if r.DryRun {
		return result, nil
	}
	progress("committing the specification")
	err := m.Proposer.Commit(ctx, state.Command{SetGroups: &state.SetGroups{Revision: r.Revision, Groups: next.Groups, Checks: next.Checks}})
	if errors.Is(err, state.ErrSpecChanged) {
		err = changedSince(*r.Revision, m.View())
	}
	return result, err
}

func changedSince(revision uint64, view *state.State) error {
	return fmt.Errorf("%w: it has revision %d, and this change is based on revision %d; `vipctl events` says who changed it; get it again with `vipctl get` and repeat the change, "+
		"or use --force to overwrite it", state.ErrSpecChanged, view.SpecIndex, revision)
}

func (m handler) Spec(ctx context.Context, r api.SpecRequest, progress api.Progress) (spec.Spec, error) {
	if r.Consistent {
		progress("asking a majority whether this node's state is current")
		if err := m.Proposer.CatchUp(ctx); err != nil {
			return spec.Spec{}, err
		}
	}
	return spec.Of(m.View()), nil
}

func (m handler) Profile(ctx context.Context, r api.ProfileRequest, _ api.Progress) (state.Profile, error) {
	if r.Set == nil {
		return m.View().Profile, nil
	}
	if err := r.Set.Validate(); err != nil {
		return state.Profile{}, err
	}
	if err := m.Proposer.Commit(ctx, state.Command{SetProfile: r.Set}); err != nil {
		return state.Profile{}, err
	}
	return m.View().Profile, nil
}
