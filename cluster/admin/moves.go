package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/leader"
	"vipd/cluster/placement"
	"vipd/cluster/snapshot"
	"vipd/cluster/state"
)

// Move returns when the node holds the group and all others have released it.
func (m handler) Move(ctx context.Context, r api.MoveRequest, progress api.Progress) (api.GroupStatus, error) {
	if r.Auto {
		return m.unpin(ctx, r.Group)
	}
	progress(fmt.Sprintf("moving %s to %s", r.Group, r.Node))
	move, err := m.move(ctx, r)
	if err != nil {
		return api.GroupStatus{}, err
	}
	err = m.WaitFor(ctx, func(s *state.State) bool {
		a, g := s.Assignments[r.Group], s.Groups[r.Group]
		return a == nil || (a.Generation > move.Groups[0].Generation || a.Holder == r.Node) && m.isPlaced(s, g)
	})
	if err != nil {
		return api.GroupStatus{}, err
	}
	g, err := m.explain(r.Group)
	if err == nil && g.Assigned != r.Node {
		err = fmt.Errorf("%s did not stay on %s; `vipctl status` says why", r.Group, r.Node)
	}
	return g, err
}

// move commits the move of a group. If the group's assignment has changed since the decision, the command changes nothing,
// and move decides again.
func (m handler) move(ctx context.Context, r api.MoveRequest) (state.Move, error) {
	for {
		move, err := m.planMove(m.View(), r)
		if err != nil && m.HasLease() && m.Proposer.CatchUp(ctx) == nil { // the reason may be over. Asking first would slow each move down
			move, err = m.planMove(m.View(), r)
		}
		if err != nil {
			return move, err
		}
		cmd := state.Command{At: time.Now(), By: leader.CommandBy(ctx, m.Self.Node), Assign: &state.Assign{Moves: []state.Move{move}}}
		result, err := m.Proposer.Propose(ctx, cmd)
		if err = errors.Join(err, result.Err); err != nil || result.Moved > 0 || m.holds(r.Node, r.Group) {
			return move, err
		}
	}
}

// unpin lets a group that an operator has moved move by itself again.
func (m handler) unpin(ctx context.Context, group string) (api.GroupStatus, error) {
	if err := m.Proposer.CatchUp(ctx); err != nil {
		return api.GroupStatus{}, err
	}
	for {
		view := m.View()
		g := view.Groups[group]
		if g == nil || !view.Assignments[group].Pinned {
			return m.explain(group)
		}
		free := state.Move{To: view.Assignments[group].Holder, Groups: expected(view, g)}
		if err := m.Proposer.Commit(ctx, state.Command{Assign: &state.Assign{Moves: []state.Move{free}}}); err != nil {
			return api.GroupStatus{}, err
		}
	}
}

// expected returns the groups that move with g, with their present serials.
func expected(view *state.State, g *state.Group) (groups []state.Expected) {
	for _, name := range placement.MovesWith(view, g) {
		groups = append(groups, state.Expected{Group: name, Generation: view.Assignments[name].Generation})
	}
	return groups
}

// holds reports whether the newest state has a node as a group's holder.
func (m handler) holds(node, group string) bool {
	a := m.View().Assignments[group]
	return a == nil || a.Holder == node
}

func (m handler) planMove(view *state.State, r api.MoveRequest) (state.Move, error) {
	g := view.Groups[r.Group]
	if g == nil {
		return state.Move{}, fmt.Errorf("%s: %w; `vipctl status` lists them", r.Group, errNoGroup)
	}
	ranking := placement.Rank(view, m.Nodes.Health(view), g, placement.HoldersOf(view))
	i := slices.IndexFunc(ranking, func(c placement.Candidate) bool { return c.Node == r.Node })
	if i < 0 {
		return state.Move{}, fmt.Errorf("%s: %w; `vipctl status` lists them", r.Node, state.ErrUnknownNode)
	}
	if !ranking[i].Eligible {
		return state.Move{}, fmt.Errorf("%s cannot hold %s: %s", r.Node, r.Group, ranking[i].Why)
	}
	if m.diskHangs(r.Node) && view.Assignments[r.Group].Holder != r.Node {
		return state.Move{}, fmt.Errorf("%s cannot take %s: its disk hangs", r.Node, r.Group)
	}
	if ranking[i].Refused && !ranking[0].Refused {
		return state.Move{}, fmt.Errorf("%s cannot hold all of %s: %s", r.Node, r.Group, ranking[i].Damped)
	}
	return state.Move{To: r.Node, Reason: state.Reason{Cause: state.ByOperator}, Pin: true, Deficit: ranking[i].Deficit, Groups: expected(view, g)}, nil
}

// Drain returns when the node holds nothing, or may hold groups again.
func (m handler) Drain(ctx context.Context, r api.DrainRequest, progress api.Progress) (api.None, error) {
	if r.On {
		if err := m.Proposer.CatchUp(ctx); err != nil {
			return api.None{}, err
		}
	}
	if r.On && !r.Force {
		if err := m.refuseOutage(r.Node, snapshot.Drain); err != nil {
			return api.None{}, err
		}
	}
	if err := m.Proposer.Commit(ctx, state.Command{Drain: &state.Drain{Node: r.Node, On: r.On}}); err != nil {
		return api.None{}, err
	}
	if !r.On {
		return api.None{}, nil
	}
	err := m.WaitFor(ctx, func(s *state.State) bool {
		if left := len(s.AssignedTo(r.Node)); left > 0 {
			progress(fmt.Sprintf("groups that %s still holds: %d", r.Node, left))
			return false
		}
		report, _ := m.Reports.Of(r.Node)
		return !s.Nodes[r.Node].Live() || len(report.Holds) == 0
	})
	if err != nil {
		return api.None{}, fmt.Errorf("%s is drained, but has not released everything yet: %w", r.Node, err)
	}
	return api.None{}, nil
}

// diskHangs reports whether a node would not learn that it was given a group.
func (m handler) diskHangs(node string) bool {
	report, _ := m.Reports.Of(node)
	return report.Disk.Hangs
}

func (m handler) Pause(ctx context.Context, r api.PauseRequest, _ api.Progress) (api.PauseResult, error) {
	if r.For < 0 || !r.On && (r.For != 0 || r.Reason != "") {
		return api.PauseResult{}, fmt.Errorf("a pause of %v makes no sense", r.For)
	}
	if err := m.Proposer.Commit(ctx, state.Command{SetPause: &state.SetPause{On: r.On, Reason: r.Reason, For: r.For}}); err != nil {
		return api.PauseResult{}, err
	}
	return api.PauseResult{Paused: m.View().Paused}, nil
}
