package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/status"
)

// awaitPlaced waits until every group of a new specification is on its holder, or is known to get none, and until no
// node has a deleted address. It adds the groups without a holder to result, each with the reason.
func (h handler) awaitPlaced(ctx context.Context, result *api.ApplyResult) error {
	revision := h.Replica.View().SpecIndex
	allHaveActed := func(s *state.State) bool {
		for node := range s.Running() {
			if h.report(node).SpecIndex < revision {
				return false
			}
		}
		return true
	}
	h.awaitMembers(ctx, allHaveActed)
	pace := loop.Pace{Limit: loop.Tick}
	err := h.Waiter.WaitFor(ctx, func(s *state.State) (done bool) {
		began := time.Now()
		if result.Unheld, done = h.unheldGroups(s, s.Catalog().Names); !done {
			pace.Rest(ctx, began, loop.Tick)
		}
		return done
	})
	if err != nil {
		return fmt.Errorf("the specification was applied, but not all groups have been placed yet: %w", err)
	}
	if result.Diff.Changed && !allHaveActed(h.Replica.View()) {
		result.Warnings = append(result.Warnings, "a node has not applied the change yet and may still serve deleted "+
			"addresses; `vipctl status` shows whether its disk is slow or hung")
	}
	return nil
}

// unheldGroups returns those of the named groups that will not get a holder, each as "name: reason". done is false as
// long as any of them may still get one.
func (h handler) unheldGroups(view *state.State, names []string) (unheld []string, done bool) {
	var unassigned []string
	for _, name := range names {
		g := view.Groups[name]
		holder := view.Assignments[name].Holder
		switch {
		case holder == "":
			unassigned = append(unassigned, name)
		case !h.isPlaced(view, g):
			conflict := h.addressConflict(view, g)
			if conflict == "" {
				return nil, false
			}
			unheld = append(unheld, name+": "+conflict)
		}
	}
	if len(unassigned) == 0 {
		return unheld, true
	}
	fitness := h.fitness(view)
	targets := placement.Targets(view, fitness.AtBest(view), unassigned)
	holders := placement.HoldersOf(view)
	for _, name := range unassigned {
		if targets[name] != "" {
			return nil, false
		}
		ranking := placement.Rank(view, fitness, view.Groups[name], holders)
		hasCandidate := slices.ContainsFunc(ranking, func(c placement.Candidate) bool { return c.MayKeep })
		switch {
		case !hasCandidate:
			unheld = append(unheld, name+": "+status.Exclusions(ranking))
		case view.Paused != nil:
			unheld = append(unheld, name+": automatic failover is paused; run `vipctl move` or `vipctl resume`")
		default:
			return nil, false // Another group is about to take the last candidate, which will then explain it.
		}
	}
	slices.Sort(unheld)
	return unheld, true
}

// addressConflict describes the foreign host that keeps a group's assigned holder from serving it, or returns "".
func (h handler) addressConflict(view *state.State, g *state.Group) string {
	report := h.report(view.Assignments[g.Name].Holder)
	return status.AddressInUse(view, g, &report)
}

// isPlaced reports whether the assigned holder of a group has taken it over. That is trivially true of a group that
// is assigned to no node.
func (h handler) isPlaced(view *state.State, g *state.Group) bool {
	a := view.Assignments[g.Name]
	report := h.report(a.Holder)
	holds := report.Holds
	if a.Holder == h.Self.Node {
		holds = h.Local.ActiveGroups() // The node's own report lags by a few milliseconds.
	}
	// A virtual router in the state BACKUP is placed although it has no addresses.
	router, runsRouter := report.Routers[g.Name]
	isBackup := runsRouter && !router.IsMaster()
	isUnheard := slices.Contains(h.report(h.Self.Node).UDPUnreachable, a.Holder)
	return a.Holder == "" || isBackup || holds[g.Name] != 0 || (isUnheard && view.WasServed(a))
}
