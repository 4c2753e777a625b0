package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"vipd/cluster/api"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
)

// Move pins a group to a node, or unpins it. It returns when the node has the group.
func (h handler) Move(ctx context.Context, r api.MoveRequest, progress api.Progress) (api.GroupStatus, error) {
	if r.Auto {
		return h.unpin(ctx, r.Group)
	}
	progress(fmt.Sprintf("moving %s to %s", r.Group, r.Node))
	move, err := h.commitMove(ctx, r)
	if err != nil {
		return api.GroupStatus{}, err
	}
	err = h.Waiter.WaitFor(ctx, func(s *state.State) bool {
		a := s.Assignments[r.Group]
		if a == nil {
			return true // The group was deleted in the meantime.
		}
		applied := a.Generation > move.Groups[0].Generation || a.Holder == r.Node
		isUnderWay := func(e state.Expected) bool { return h.isUnderWay(s, e.Group) }
		return applied && h.isPlaced(s, s.Groups[r.Group]) && !slices.ContainsFunc(move.Groups, isUnderWay)
	})
	if err != nil {
		return api.GroupStatus{}, err
	}
	var down []string
	view := h.Replica.View()
	if g := view.Groups[r.Group]; g != nil && (g.Attach != nil || len(view.ServiceChecks(g)) > 0) {
		if down, err = h.awaitServed(ctx, []string{r.Group}, progress); err != nil {
			return api.GroupStatus{}, err
		}
	}
	status, err := h.explain(r.Group)
	switch {
	case err != nil:
	case len(down) > 0:
		err = fmt.Errorf("the move to %s has not brought the service up: %s", r.Node, down[0])
	case status.Assigned != r.Node, status.Holder != "" && status.Holder != r.Node: // A successor takes over before the log says so.
		err = fmt.Errorf("%s did not stay on %s; `vipctl why %[1]s` shows the reason", r.Group, r.Node)
	}
	return status, err
}

// isUnderWay reports whether a group has yet to arrive at its assigned holder. One whose address another host uses never will.
func (h handler) isUnderWay(view *state.State, group string) bool {
	g := view.Groups[group]
	return g != nil && !h.isPlaced(view, g) && h.addressConflict(view, g) == ""
}

// commitMove commits the move of a group. The command has no effect if the assignment has changed since the move was
// planned, in which case commitMove plans it again.
func (h handler) commitMove(ctx context.Context, r api.MoveRequest) (state.Move, error) {
	plan := func() (state.Move, error) {
		view := h.Replica.View()
		target := h.report(r.Node)
		return planMove(view, h.fitness(view), r, target.Disk.Hangs)
	}
	for {
		move, err := plan()
		// The refusal may be based on an outdated state. Catching up first would slow down every move.
		if err != nil && h.Lease.HasLease() && h.Proposer.CatchUp(ctx) == nil {
			move, err = plan()
		}
		if err != nil {
			return move, err
		}
		result, err := h.Proposer.Propose(ctx, state.Command{
			At:     time.Now(),
			By:     api.By(ctx, h.Self.Node),
			Assign: &state.Assign{Moves: []state.Move{move}},
		})
		if err := errors.Join(err, result.Err); err != nil {
			return move, err
		}
		if a := h.Replica.View().Assignments[r.Group]; result.Moved > 0 || a == nil || a.Holder == r.Node {
			return move, nil
		}
	}
}

// planMove returns the move that a request asks for, or the reason to refuse it. diskHung says whether the target's
// disk is hung, in which case the target would not learn that it was given the group.
func planMove(view *state.State, fitness placement.Health, r api.MoveRequest, diskHung bool) (state.Move, error) {
	g := view.Groups[r.Group]
	if g == nil {
		return state.Move{}, unknownGroup(r.Group)
	}
	ranking := placement.Rank(view, fitness, g, placement.HoldersOf(view))
	i := slices.IndexFunc(ranking, func(c placement.Candidate) bool { return c.Node == r.Node })
	if i < 0 {
		return state.Move{}, unknownNode(r.Node)
	}
	switch target := ranking[i]; {
	case !target.Eligible:
		return state.Move{}, fmt.Errorf("%s cannot hold %s: %s", r.Node, r.Group, target.Why)
	case diskHung && view.Assignments[r.Group].Holder != r.Node:
		return state.Move{}, fmt.Errorf("%s cannot take over %s: its disk is hung", r.Node, r.Group)
	case target.Refused && !ranking[0].Refused:
		return state.Move{}, fmt.Errorf("%s cannot serve %s properly: %s", r.Node, r.Group, target.Damped)
	}
	return state.Move{
		To:      r.Node,
		Reason:  state.Reason{Cause: state.ByOperator},
		Pin:     true,
		Deficit: ranking[i].Deficit,
		Groups:  placement.ExpectedWith(view, g),
	}, nil
}

// unpin returns a pinned group to automatic placement.
func (h handler) unpin(ctx context.Context, group string) (api.GroupStatus, error) {
	if err := h.Proposer.CatchUp(ctx); err != nil {
		return api.GroupStatus{}, err
	}
	for {
		view := h.Replica.View()
		g := view.Groups[group]
		if g == nil || !view.Assignments[group].Pinned {
			return h.explain(group)
		}
		// A move to the current holder without Pin removes the pin.
		move := state.Move{To: view.Assignments[group].Holder, Groups: placement.ExpectedWith(view, g)}
		if err := h.Proposer.Commit(ctx, state.Command{Assign: &state.Assign{Moves: []state.Move{move}}}); err != nil {
			return api.GroupStatus{}, err
		}
	}
}

// Readmit lets a stale node hold a group again.
func (h handler) Readmit(ctx context.Context, r api.ReadmitRequest, _ api.Progress) (api.GroupStatus, error) {
	if err := h.Proposer.CatchUp(ctx); err != nil {
		return api.GroupStatus{}, err
	}
	switch view := h.Replica.View(); {
	case view.Groups[r.Group] == nil:
		return api.GroupStatus{}, unknownGroup(r.Group)
	case view.Assignments[r.Group].IsStale(r.Node):
		if err := h.Proposer.Commit(ctx, state.Command{Readmit: &state.Readmit{Group: r.Group, Node: r.Node}}); err != nil {
			return api.GroupStatus{}, err
		}
	case view.Nodes[r.Node] == nil:
		return api.GroupStatus{}, unknownNode(r.Node)
	case !view.Groups[r.Group].Allows(view.Nodes[r.Node]):
		return api.GroupStatus{}, fmt.Errorf("%s is not stale, but is not one of the hosts of %s", r.Node, r.Group)
	}
	return h.explain(r.Group)
}

// HandOver releases all groups of this node, whose host is about to stop its services.
func (h handler) HandOver(ctx context.Context, _ api.HandOverRequest, progress api.Progress) (api.None, error) {
	return api.None{}, h.Local.ReleaseGroups(ctx, progress)
}

// Pause pauses or resumes automatic moves.
func (h handler) Pause(ctx context.Context, r api.PauseRequest, _ api.Progress) (api.PauseResult, error) {
	const maxReason = 200 // Every status repeats it.
	if length := utf8.RuneCountInString(r.Reason); length > maxReason {
		return api.PauseResult{}, fmt.Errorf("the reason has %d characters; use at most %d", length, maxReason)
	}
	// The reason is shown in other users' terminals, where escape sequences would take effect.
	if strings.ContainsFunc(r.Reason, unicode.IsControl) {
		return api.PauseResult{}, fmt.Errorf("the reason %q must be one line without control characters", r.Reason)
	}
	switch {
	case r.For < 0:
		return api.PauseResult{}, fmt.Errorf("the duration of a pause must be positive, not %v", r.For)
	case !r.On && (r.For != 0 || r.Reason != ""):
		return api.PauseResult{}, errors.New("resume takes neither a duration nor a reason")
	}
	pause := &state.SetPause{On: r.On, Reason: r.Reason, For: r.For}
	if err := h.Proposer.Commit(ctx, state.Command{SetPause: pause}); err != nil {
		return api.PauseResult{}, err
	}
	h.awaitMembers(ctx, h.agreeOnPause) // A member that has not seen the pause would still take over.
	return api.PauseResult{Paused: h.Replica.View().Paused}, nil
}

// agreeOnPause reports whether all live members agree with view on whether moves are paused.
func (h handler) agreeOnPause(view *state.State) bool {
	for name := range view.Running() {
		if h.report(name).Paused != (view.Paused != nil) {
			return false
		}
	}
	return true
}
