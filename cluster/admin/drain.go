package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status"
)

// Drain drains or undrains a node. A drain returns when the node has released all its groups, and other nodes serve them.
func (h handler) Drain(ctx context.Context, r api.DrainRequest, progress api.Progress) (api.None, error) {
	command := state.Command{Drain: &state.Drain{Node: r.Node, On: r.On}}
	if r.DryRun {
		return api.None{}, h.checkStop(r.Node)
	}
	if !r.On {
		return api.None{}, h.Proposer.Commit(ctx, command)
	}
	if err := h.Proposer.CatchUp(ctx); err != nil {
		return api.None{}, err
	}
	if !r.Force {
		if err := h.refuseOutage(r.Node, status.Drain); err != nil {
			return api.None{}, err
		}
	}
	before := h.Replica.View()
	groups := append(before.AssignedTo(r.Node), orphansOf(before, r.Node)...)
	if err := h.Proposer.Commit(ctx, command); err != nil {
		return api.None{}, err
	}
	if err := h.awaitReleased(ctx, r.Node, len(groups) > 0, progress); err != nil {
		return api.None{}, fmt.Errorf("%s is drained, but has not released all its groups yet: %w", r.Node, err)
	}
	down, err := h.awaitServed(ctx, groups, progress)
	switch {
	case err != nil:
		return api.None{}, fmt.Errorf("%s is drained, but not all its groups are served again yet: %w", r.Node, err)
	case len(down) > 0 && !r.Force:
		return api.None{}, fmt.Errorf("%s is drained, but its groups are down (%s); `vipctl undrain %[1]s` lets it hold them again",
			r.Node, strings.Join(down, "; "))
	case len(down) > 0:
		progress(fmt.Sprintf("warning: the groups of %s are down (%s)", r.Node, strings.Join(down, "; ")))
	}
	return api.None{}, nil
}

// checkStop returns an error unless all groups would be served while a node is stopped.
func (h handler) checkStop(node string) error {
	if err := h.refuseOutage(node, status.Drain); err != nil {
		return err
	}
	in := h.input()
	services := status.ServicesOf(in)
	for _, name := range orphansOf(in.State, node) {
		if services.Of(name).State == api.GroupDown {
			return fmt.Errorf("%s has been down since %s lost it; `vipctl why %[1]s` shows the reason", name, node)
		}
	}
	return nil
}

// orphansOf returns the groups that have had no holder since a node lost them, sorted.
func orphansOf(view *state.State, node string) []string {
	return slices.DeleteFunc(view.AssignedTo(""), func(name string) bool { return view.Assignments[name].Last != node })
}

// awaitReleased waits until a drained node has no groups, and their scripts have ended.
func (h handler) awaitReleased(ctx context.Context, node string, hadGroups bool, progress api.Progress) error {
	if hadGroups {
		// A report from before the drain may lack a group that the node has just acquired.
		drainIndex := h.Replica.View().Index
		h.awaitMembers(ctx, func(s *state.State) bool { return !s.Nodes[node].Live() || h.report(node).Applied >= drainIndex })
	}
	return h.Waiter.WaitFor(ctx, func(s *state.State) bool {
		if left := len(s.AssignedTo(node)); left > 0 {
			progress(fmt.Sprintf("moving groups off %s (%d left)", node, left))
			return false
		}
		report := h.report(node)
		if s.Nodes[node].Live() && len(report.Scripts) > 0 {
			progress("waiting for the scripts on " + node)
			return false
		}
		return !s.Nodes[node].Live() || len(report.Holds) == 0
	})
}

// awaitServed waits until each of some groups is served, or known to stay down. It returns the latter, each as "name: reason".
func (h handler) awaitServed(ctx context.Context, groups []string, progress api.Progress) (down []string, err error) {
	err = h.Waiter.WaitFor(ctx, func(*state.State) (done bool) {
		in := h.input()
		names := slices.DeleteFunc(slices.Clone(groups), func(name string) bool { return in.State.Groups[name] == nil })
		if down, done = h.unheldGroups(in.State, names); !done {
			return false
		}
		services := status.ServicesOf(in)
		for _, name := range names {
			switch service := services.Of(name); {
			case service.IsAttaching:
				progress(fmt.Sprintf("%s %s to %s", api.WaitingForNetwork, name, service.Holder))
				return false
			case service.IsStarting:
				progress(fmt.Sprintf("waiting for the service of %s on %s", name, service.Holder))
				return false
			case service.Problem != "":
				down = append(down, fmt.Sprintf("%s: %s on %s", name, service.Problem, service.Holder))
			}
		}
		return true
	})
	return down, err
}
