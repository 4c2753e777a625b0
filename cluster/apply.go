package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/placement"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// Apply returns when each group has a holder, or is known to have none.
func (m commandTarget) Apply(ctx context.Context, r api.ApplyRequest, progress api.Progress) (api.ApplyResult, error) {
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
func (m commandTarget) apply(ctx context.Context, r api.ApplyRequest, progress api.Progress) (api.ApplyResult, error) {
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
		if result.Warnings, err = m.refuseUnholdable(ctx, view, next, result.Diff, !r.ReadOnly); err != nil {
			return result, err
		}
	}
	result.Warnings = append(result.Warnings, m.applyWarnings(view, next.Groups)...)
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

// quickLooks is for how many groups without a holder awaitPlaced asks whether one is coming, before it ranks the nodes for all of them.
const quickLooks = 10

// awaitPlaced waits until each group's holder is the only one with its addresses, and nobody has those that were deleted. It adds to
// a result the groups that no node can hold, with the reasons.
func (m commandTarget) awaitPlaced(ctx context.Context, result *api.ApplyResult) error {
	revision := m.View().SpecIndex
	m.Proposer.AwaitMembers(ctx, func(s *state.State) bool {
		own, _ := m.Reports.Of(m.Self.Node)
		return own.Guarded >= revision && m.Reports.GuardedByAll(s, revision)
	})
	var unheld []string
	err := m.WaitFor(ctx, func(s *state.State) bool {
		unheld = nil
		var open []string
		for name, g := range s.Groups { // a quick look first: to rank the nodes for all groups takes a while
			waits := m.waitingFor(s, g, s.Assignments[name]) != ""
			if waits && m.inUse(s, name) == "" || len(open) < quickLooks && m.isFree(s, g) {
				return false
			}
			if waits || s.Assignments[name].Holder == "" {
				open = append(open, name)
			}
		}
		slices.Sort(open)
		for _, g := range m.groupStatus(s, len(s.Nodes), open...) {
			switch {
			case g.Waiting != "" && m.inUse(s, g.Name) != "":
				unheld = append(unheld, g.Name+": "+m.inUse(s, g.Name))
			case g.Waiting != "":
				return false
			case g.Holder == "" && s.Paused != nil && waitsForResume(s, g):
				unheld = append(unheld, g.Name+": moves are paused; `vipctl move` or `vipctl resume` gives it to somebody")
			case g.Holder == "" && pending(g):
				return false
			case g.Holder == "":
				unheld = append(unheld, g.Name+": "+whyNot(g.Nodes))
			}
		}
		return true
	})
	if result.Unheld = unheld; err != nil {
		return fmt.Errorf("the specification is in force, but not all groups are placed yet: %w", err)
	}
	if result.Diff.Changed && !m.Reports.GuardedByAll(m.View(), revision) {
		result.Warnings = append(result.Warnings, "a node has not heard of this yet, and may still answer for deleted addresses; "+
			"`vipctl status` says if a disk is slow or hangs")
	}
	return nil
}

// waitsForResume reports whether a group has no holder until a pause ends. New groups get one, but in a set only the node that has the
// others.
func waitsForResume(view *state.State, g api.GroupStatus) bool {
	set := placement.MovesWith(view, view.Groups[g.Name])
	return slices.ContainsFunc(set, func(name string) bool { return !view.Assignments[name].IsNew() }) &&
		!slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool {
			return c.MayKeep && slices.ContainsFunc(set, func(name string) bool { return view.Assignments[name].Holder == c.Node })
		})
}

// isFree reports whether a group has no holder although a node could hold it, whatever becomes of the other groups. If in
// doubt, it says no.
func (m commandTarget) isFree(view *state.State, g *state.Group) bool {
	if view.Assignments[g.Name].Holder != "" || view.Paused != nil || g.Together != "" || g.Apart.Set != "" {
		return false
	}
	alone := *view
	alone.Groups = map[string]*state.Group{g.Name: g}
	ranking := placement.Rank(&alone, m.Nodes.Health(&alone), g, placement.HoldersOf(&alone))
	return len(ranking) > 0 && ranking[0].Eligible
}

// pending reports whether a node may still turn out to be eligible for a group.
func pending(g api.GroupStatus) bool {
	return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return c.Eligible || c.Priority > 0 })
}

// whyNot says why nodes are not eligible, each reason once.
func whyNot(ranking []placement.Candidate) string {
	nodes := map[string][]string{}
	for _, c := range ranking {
		if !c.Eligible {
			nodes[c.Why] = append(nodes[c.Why], c.Node)
		}
	}
	var reasons []string
	for _, why := range slices.Sorted(maps.Keys(nodes)) {
		reasons = append(reasons, strings.Join(nodes[why], ", ")+": "+why)
	}
	return strings.Join(reasons, "; ")
}

func (m commandTarget) Spec(ctx context.Context, r api.SpecRequest, progress api.Progress) (spec.Spec, error) {
	if r.Consistent {
		progress("asking a majority whether this node's state is current")
		if err := m.Proposer.CatchUp(ctx); err != nil {
			return spec.Spec{}, err
		}
	}
	return spec.Of(m.View()), nil
}

func (m commandTarget) Profile(ctx context.Context, r api.ProfileRequest, _ api.Progress) (state.Profile, error) {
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
