package admin

import (
	"context"
	"errors"
	"fmt"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/cluster/status"
)

// Apply commits a specification. It returns when every group has a holder or is known to get none.
func (h handler) Apply(ctx context.Context, r api.ApplyRequest, progress api.Progress) (api.ApplyResult, error) {
	return h.applyAndWait(ctx, r, "", progress)
}

// applyAndWait is Apply with a prefix for the description of the change in the history.
func (h handler) applyAndWait(
	ctx context.Context, r api.ApplyRequest, prefix string, progress api.Progress,
) (api.ApplyResult, error) {
	result, err := h.apply(ctx, r, prefix, progress)
	// The safety checks hold only for the specification that they have seen, so they are repeated if another change came first.
	for r.Revision == nil && errors.Is(err, state.ErrSpecChanged) {
		result, err = h.apply(ctx, r, prefix, progress)
	}
	if err != nil || r.DryRun {
		return result, err
	}
	progress("waiting until the groups are placed")
	err = h.awaitPlaced(ctx, &result)
	return result, err
}

// apply validates the specification, and commits it if it differs from the current one.
func (h handler) apply(ctx context.Context, r api.ApplyRequest, prefix string, progress api.Progress) (api.ApplyResult, error) {
	view, err := h.viewForChange(ctx, r.DryRun)
	if err != nil {
		return api.ApplyResult{}, err
	}
	current := spec.Of(view)
	next := spec.Spec{Groups: r.Groups, Checks: r.Checks}.Normal()
	if r.Partial {
		if _, err := h.Local.Specification(); err != nil {
			return api.ApplyResult{}, err // The change would delete the groups that this host does not know.
		}
		next = current.With(next, r.Delete)
	}
	if err := h.validate(view, next, r.Force); err != nil {
		return api.ApplyResult{}, err
	}
	next, postponed := forOldestMember(h.input(), next)
	if r.ReadOnly {
		// An exact diff would confirm guessed passwords, and the preflight would reveal which files exist on the nodes.
		return api.ApplyResult{
			Diff:     spec.CompareRedacted(current, next),
			DryRun:   true,
			Warnings: []string{"you have read-only access, so passwords were not compared and the nodes were not consulted"},
		}, nil
	}
	result := api.ApplyResult{Diff: spec.Compare(current, next), DryRun: r.DryRun}
	if !result.Diff.Changed {
		if view.Rejected == nil {
			return result, nil
		}
		// Nothing changes on this host, which has kept this specification, but the one in the log is replaced.
		result.Diff = spec.Compare(spec.From(view.Rejected.Specification), next)
	}
	if err := checkRevision(view, r.Revision); err != nil {
		return result, err
	}
	if !r.Force {
		if err := h.checkVRRPMasters(view, next.Groups); err != nil {
			return result, err
		}
		progress("checking that the nodes can hold the groups")
		if result.Warnings, err = h.preflight(ctx, view, next, result.Diff); err != nil {
			return result, err
		}
	}
	if !r.Force && !r.Prune {
		if err := checkRemovals(view, next, r.Delete, &result); err != nil {
			return result, err
		}
	}
	result.Warnings = append(result.Warnings, postponed...)
	result.Warnings = append(result.Warnings, applyWarnings(view, next.Groups, status.Conditions(h.input()))...)
	result.Warnings = append(result.Warnings, status.IneffectiveChecks(changedGroups(next, result.Diff), next.Checks)...)
	result.Warnings = append(result.Warnings, status.MisorderedAdverts(changedGroups(next, result.Diff))...)
	if r.DryRun {
		return result, nil
	}
	progress("committing the specification")
	set := state.SetGroups{Revision: r.Revision, Groups: next.Groups, Checks: next.Checks, Summary: prefix + result.Diff.Summary()}
	if r.Partial || view.SpecIndex != 0 { // A revision of 0 would lower the serial number; see signing.Signer.SetGroups.
		set.Revision = &view.SpecIndex
	}
	err = h.Signer.SetGroups(ctx, set)
	if errors.Is(err, state.ErrSpecChanged) {
		err = revisionConflict(view.SpecIndex, h.Replica.View())
	}
	return result, err
}

// viewForChange returns the state on which a change of the specification is based.
func (h handler) viewForChange(ctx context.Context, dryRun bool) (*state.State, error) {
	if !dryRun {
		// A node that was partitioned may not know the current specification.
		if err := h.Proposer.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	view := h.Replica.View()
	if view.Cluster == "" {
		return nil, fmt.Errorf("%s has not caught up with the cluster since its start; try again when `vipctl status` shows "+
			"a quorum", h.Self.Node)
	}
	return view, nil
}

// checkRevision returns an error if a change is based on another revision than that of view. revision may be nil.
func checkRevision(view *state.State, revision *uint64) error {
	if revision != nil && *revision != view.SpecIndex {
		return revisionConflict(*revision, view)
	}
	return nil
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
	if r.Rejected {
		return h.rejectedSpec()
	}
	stored, err := h.Local.Specification()
	return spec.From(stored), err
}

// rejectedSpec returns the specification in the log, without its revision so that it can be applied on this host.
func (h handler) rejectedSpec() (spec.Spec, error) {
	rejected := h.Replica.View().Rejected
	if rejected == nil {
		return spec.Spec{}, fmt.Errorf("%s has not rejected the cluster's specification; omit --rejected", h.Self.Node)
	}
	s := spec.From(rejected.Specification)
	s.Revision = 0
	return s, nil
}
