package admin

import (
	"context"
	"fmt"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/status"
)

// awaitPlaced waits until every group of a new specification is on its holder, or is known to get none, and until no
// node has a deleted address. It adds the groups without a holder to result, each with the reason.
func (h handler) awaitPlaced(ctx context.Context, result *api.ApplyResult) error {
	revision := h.Replica.View().SpecIndex
	h.Proposer.AwaitMembers(ctx, func(s *state.State) bool {
		own, _ := h.Reports.Of(h.Self.Node)
		return own.Guarded >= revision && h.Reports.GuardedByAll(s, revision)
	})
	err := h.Waiter.WaitFor(ctx, func(s *state.State) (done bool) {
		result.Unheld, done = h.unheldGroups(s)
		return done
	})
	if err != nil {
		return fmt.Errorf("the specification was applied, but not all groups have been placed yet: %w", err)
	}
	if result.Diff.Changed && !h.Reports.GuardedByAll(h.Replica.View(), revision) {
		result.Warnings = append(result.Warnings, "a node has not applied the change yet and may still serve deleted "+
			"addresses; `vipctl status` shows whether its disk is slow or hung")
	}
	return nil
}

// unheldGroups returns the groups that will not get a holder, each as "name: reason". done is false as long as any
// group may still get one.
func (h handler) unheldGroups(view *state.State) (unheld []string, done bool) {
	var unassigned []*state.Group
	for _, name := range view.Catalog().Names {
		g := view.Groups[name]
		holder := view.Assignments[name].Holder
		switch {
		case holder == "":
			unassigned = append(unassigned, g)
		case !h.isPlaced(view, g):
			report, _ := h.Reports.Of(holder)
			conflict := status.AddressInUse(view, g, &report)
			if conflict == "" {
				return nil, false
			}
			unheld = append(unheld, name+": "+conflict)
		}
	}
	if len(unassigned) == 0 {
		return unheld, true
	}
	fitness := h.Nodes.Health(view)
	holders := placement.HoldersOf(view)
	for _, g := range unassigned {
		ranking := placement.Rank(view, fitness, g, holders)
		switch {
		case view.Paused != nil && waitsForResume(view, g, ranking):
			unheld = append(unheld, g.Name+": automatic failover is paused; run `vipctl move` or `vipctl resume`")
		case slices.ContainsFunc(ranking, func(c placement.Candidate) bool { return c.MayKeep }):
			return nil, false // That node is eligible, or may turn out to be.
		default:
			unheld = append(unheld, g.Name+": "+status.Exclusions(ranking))
		}
	}
	slices.Sort(unheld)
	return unheld, true
}

// isPlaced reports whether the assigned holder of a group has taken it over. That is trivially true of a group that
// is assigned to no node.
func (h handler) isPlaced(view *state.State, g *state.Group) bool {
	a := view.Assignments[g.Name]
	report, _ := h.Reports.Of(a.Holder)
	holds := report.Holds
	if a.Holder == h.Self.Node {
		holds = h.Local.ActiveGroups() // The node's own report lags by a few milliseconds.
	}
	// A virtual router in the state BACKUP is placed although it has no addresses.
	router, runsRouter := report.Routers[g.Name]
	isBackup := runsRouter && !router.IsMaster()
	return a.Holder == "" || isBackup || holds[g.Name] != 0
}

// waitsForResume reports whether a group stays without a holder until a pause ends. A new group is placed even during
// a pause, but a member of a `together` set can only go to the node that holds the rest of the set.
func waitsForResume(view *state.State, g *state.Group, ranking []placement.Candidate) bool {
	allNew := true
	holders := map[string]bool{}
	for _, name := range placement.MovesWith(view, g) {
		allNew = allNew && view.Assignments[name].IsNew()
		holders[view.Assignments[name].Holder] = true
	}
	canJoinSet := slices.ContainsFunc(ranking, func(c placement.Candidate) bool { return c.MayKeep && holders[c.Node] })
	return !allNew && !canJoinSet
}
