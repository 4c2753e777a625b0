package admin

import (
	"net/netip"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// checkRemovals refuses a change that removes served addresses, except those of the groups that it deletes by name. In a dry
// run it adds a warning to result instead.
func checkRemovals(view *state.State, next spec.Spec, deleted []string, result *api.ApplyResult) error {
	isKnown := map[netip.Addr]bool{} // kept, or listed as removed already
	for _, g := range next.Groups {
		for _, a := range g.Addresses {
			isKnown[a.Unique()] = true
		}
	}
	var removed []state.Address
	for _, g := range servedGroups(view) {
		for _, a := range g.Addresses {
			if !isKnown[a.Unique()] && !slices.Contains(deleted, g.Name) {
				isKnown[a.Unique()] = true
				removed = append(removed, a)
			}
		}
	}
	switch {
	case len(removed) == 0:
	case result.DryRun:
		result.Warnings = append(result.Warnings,
			"the cluster would stop serving "+spec.ListAddresses(removed)+", which needs a confirmation or --prune")
	default:
		return &api.RemovalError{Addresses: removed, Diff: result.Diff, Revision: view.SpecIndex}
	}
	return nil
}

// servedGroups returns the groups on which clients may depend. That includes one that is down at the moment, but not one that
// has never had a holder. Other hosts may serve the groups of a specification that this one has rejected.
func servedGroups(view *state.State) []state.Group {
	groups := slices.DeleteFunc(spec.Of(view).Groups, func(g state.Group) bool { return view.Assignments[g.Name].IsNew() })
	if view.Rejected != nil {
		groups = append(groups, spec.From(view.Rejected.Specification).Groups...)
	}
	return groups
}
