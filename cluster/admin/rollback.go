package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// Revisions lists the specifications to which a rollback can return.
func (h handler) Revisions(ctx context.Context, _ api.RevisionsRequest, _ api.Progress) (api.RevisionList, error) {
	view, err := h.viewForChange(ctx, true)
	if err != nil {
		return api.RevisionList{}, err
	}
	list := api.RevisionList{Current: view.SpecIndex, Revisions: []api.Revision{}}
	for _, r := range signing.Revisions(view) {
		list.Revisions = append(list.Revisions, api.Revision{
			Revision: r.Index, ReplacedAt: r.ReplacedAt, ReplacedBy: displayActor(r.ReplacedBy), Change: r.Change,
		})
	}
	return list, nil
}

// Rollback applies an earlier specification, with the same safety checks as Apply.
func (h handler) Rollback(ctx context.Context, r api.RollbackRequest, progress api.Progress) (api.RollbackResult, error) {
	view, err := h.viewForChange(ctx, r.DryRun)
	if err != nil {
		return api.RollbackResult{}, err
	}
	earlier, err := findRevision(view, r.To)
	if err != nil {
		return api.RollbackResult{}, err
	}
	request := api.ApplyRequest{
		Groups: earlier.Groups, Checks: earlier.Checks, DryRun: r.DryRun, Force: r.Force, Prune: r.Prune,
		Revision: cmp.Or(r.Revision, &view.SpecIndex), // Another change would alter the meaning of "previous".
	}
	result, err := h.applyAndWait(ctx, request, fmt.Sprintf("rollback to revision %d: ", earlier.Revision), progress)
	return api.RollbackResult{ApplyResult: result, To: earlier.Revision}, err
}

// findRevision returns an earlier specification that a host has accepted. A revision of 0 selects the previous one.
func findRevision(view *state.State, revision uint64) (spec.Spec, error) {
	revisions := signing.Revisions(view)
	i := slices.IndexFunc(revisions, func(r state.Revision) bool { return revision == 0 || r.Index == revision })
	switch {
	case i >= 0:
		stored, err := revisions[i].Specification()
		return spec.From(stored), err
	case revision != 0 && revision == view.SpecIndex:
		return spec.Of(view), nil
	case view.Version < state.RevisionsVersion:
		return spec.Spec{}, errors.New("the cluster keeps earlier specifications only once all nodes have been upgraded; " +
			"apply your file again, or restore a backup")
	case revision == 0:
		return spec.Spec{}, errors.New("the cluster has no earlier specification; apply your file again, or restore a backup")
	}
	return spec.Spec{}, fmt.Errorf("the cluster has no revision %d; `vipctl rollback --list` shows those that it keeps", revision)
}

// earlierSpecs returns the earlier specifications that a host has accepted, the newest first.
func earlierSpecs(view *state.State) (specs []spec.Spec, err error) {
	for _, r := range signing.Revisions(view) {
		stored, err := r.Specification()
		if err != nil {
			return nil, err
		}
		specs = append(specs, spec.From(stored))
	}
	return specs, nil
}
