package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/voters"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
	"vipd/cluster/status"
)

// Remove removes another member. It returns when that node is neither a member nor a voter.
func (h handler) Remove(ctx context.Context, r api.RemoveRequest, progress api.Progress) (api.MemberResult, error) {
	if err := h.Proposer.CatchUp(ctx); err != nil {
		return api.MemberResult{}, err
	}
	view := h.Replica.View()
	target := view.Nodes[r.Node]
	if target == nil {
		return api.MemberResult{Node: r.Node, Already: true, Voters: view.Voters.Names}, nil
	}
	if err := h.checkRemove(target, r.Force); err != nil {
		return api.MemberResult{}, err
	}
	progress("removing " + r.Node + " from the cluster")
	if err := h.Proposer.Commit(ctx, state.Command{Leave: &state.Leave{Node: r.Node}}); err != nil {
		return api.MemberResult{}, err
	}
	h.Waiter.ReportRestartHolds(r.Node, progress)
	err := h.Waiter.WaitFor(ctx, func(s *state.State) bool {
		return s.Nodes[r.Node] == nil && !slices.Contains(s.Voters.Names, r.Node)
	})
	if err != nil {
		return api.MemberResult{}, fmt.Errorf("the removal of %s has started, but is not complete yet: %w", r.Node, err)
	}
	return api.MemberResult{Node: r.Node, Role: string(view.RoleOf(r.Node)), Voters: h.Replica.View().Voters.Names}, nil
}

func (h handler) checkRemove(target *state.Node, force bool) error {
	name := target.Name
	if name == h.Self.Node {
		return fmt.Errorf("%s is this node: remove it with `vipctl leave`", name)
	}
	running := target.Live() || status.Liveness(h.input())[name] == api.NoLease
	if running && !force {
		return fmt.Errorf("%s is alive: run `vipctl leave` there, or use --force to remove it from here", name)
	}
	if err := membership.CheckRemovable(h.Replica.View(), name); err != nil || force {
		return err
	}
	return h.refuseOutage(name, status.Removal)
}

// CheckLeave returns an error if the departure of the local node from its cluster would cause an outage.
func (s *Server) CheckLeave() error {
	running, err := s.options.Daemon.Member()
	if err != nil {
		return err
	}
	return s.handlerFor(running).refuseOutage(running.Self.Node, status.Removal)
}

// refuseOutage returns an error if a group that has a holder now would not be served after the loss of a node.
func (h handler) refuseOutage(node string, loss status.Loss) error {
	in := h.rankedInput()
	if in.State.Nodes[node] == nil {
		return unknownNode(node)
	}
	outages := status.OutagesWithout(in, node, loss)
	if len(outages) == 0 {
		return nil
	}
	remedy := "use --force to proceed anyway"
	costsQuorum := func(o api.Outage) bool { return strings.HasSuffix(o.Reason, status.NoQuorum) }
	switch {
	case !slices.ContainsFunc(outages, costsQuorum):
	case len(in.State.Voters.Names) < 3:
		remedy = "add a witness, set `on_quorum_loss: vrrp`, or " + remedy
	default:
		remedy = "first bring back the missing voters, which `vipctl status` names, or " + remedy
	}
	return fmt.Errorf("without %s, %s; %s", node, describeOutages(outages), remedy)
}

// describeOutages returns "" if there are no outages.
func describeOutages(outages []api.Outage) string {
	var reasons []string
	for _, outage := range outages {
		reasons = append(reasons, condition.Enumerate(outage.Groups)+" would be down, because "+outage.Reason)
	}
	return strings.Join(reasons, "; ")
}

// waitingForVoters is the progress of a change of the voters. vipctl repeats it after a timeout, so it names the usual obstacle.
const waitingForVoters = "waiting for the voters to change (a majority of the new voters must be alive)"

// SetRole sets the role of a member. It returns when the voters have changed accordingly.
func (h handler) SetRole(ctx context.Context, r api.RoleRequest, progress api.Progress) (api.MemberResult, error) {
	role, err := state.ParseRole(r.Role)
	if err != nil {
		return api.MemberResult{}, err
	}
	if err := h.Proposer.CatchUp(ctx); err != nil {
		return api.MemberResult{}, err
	}
	target := h.Replica.View().Nodes[r.Node]
	if target == nil {
		return api.MemberResult{}, unknownNode(r.Node)
	}
	if role == state.Learner {
		if err := membership.CheckRemovable(h.Replica.View(), r.Node); err != nil {
			return api.MemberResult{}, err
		}
		if slices.Equal(h.Replica.View().Voters.Names, []string{r.Node}) {
			return api.MemberResult{}, fmt.Errorf("%s is the only voter: promote another node first", r.Node)
		}
		if isLastPossibleLeader(h.Replica.View(), r.Node) {
			return api.MemberResult{}, fmt.Errorf("%s is the only host that may vote, and a witness cannot lead: "+
				"give another host the role auto or voter first", r.Node)
		}
	}
	if role == state.Witness {
		if outages := status.OutagesWithout(h.rankedInput(), r.Node, status.Exclusion); len(outages) > 0 {
			return api.MemberResult{}, fmt.Errorf("with %s as a witness, %s; to proceed anyway, "+
				"first run `vipctl drain --force %[1]s`", r.Node, describeOutages(outages))
		}
	}
	if target.Wanted != role {
		if err := h.Proposer.Commit(ctx, state.Command{SetRole: &state.SetRole{Node: r.Node, Role: role}}); err != nil {
			return api.MemberResult{}, err
		}
	}
	progress(waitingForVoters)
	if role == state.Learner {
		h.Waiter.ReportRestartHolds(r.Node, progress)
	}
	err = h.Waiter.WaitFor(ctx, func(s *state.State) bool {
		votes := slices.Contains(s.Voters.Names, r.Node)
		return role == state.Auto || votes == (role != state.Learner)
	})
	if err != nil {
		return api.MemberResult{}, fmt.Errorf("the role was saved, but %s does not have it yet; "+
			"a node is promoted once it has a lease, has caught up, and its startup wait is over; "+
			"a voter is demoted once the others have a quorum without it: %w", r.Node, err)
	}
	view := h.Replica.View()
	return api.MemberResult{Node: r.Node, Role: string(view.RoleOf(r.Node)), Voters: view.Voters.Names}, nil
}

// isLastPossibleLeader reports whether no member other than node may lead.
func isLastPossibleLeader(view *state.State, node string) bool {
	return !slices.ContainsFunc(voters.MembersOf(view), func(m voters.Member) bool { return m.Name != node && m.MayLead() })
}

// Voters returns the voters, after changing their target number if the request says so.
func (h handler) Voters(ctx context.Context, r api.VotersRequest, progress api.Progress) (api.VotersResult, error) {
	if r.Limit != nil || r.ReplaceAfter != nil {
		if err := h.setVoting(ctx, r, progress); err != nil {
			return api.VotersResult{}, err
		}
	}
	view := h.Replica.View()
	return api.VotersResult{
		Limit:        view.Voting.Limit,
		ReplaceAfter: view.Voting.ReplaceDelay(),
		Voters:       view.Voters.Names,
		Wanted:       voters.WantedIn(view),
	}, nil
}

// setVoting changes the target number of voters, and returns when the voters match it.
func (h handler) setVoting(ctx context.Context, r api.VotersRequest, progress api.Progress) error {
	if err := h.Proposer.CatchUp(ctx); err != nil {
		return err
	}
	next := h.Replica.View().Voting
	if r.Limit != nil {
		next.Limit = *r.Limit
	}
	if r.ReplaceAfter != nil {
		next.ReplaceAfter = *r.ReplaceAfter
	}
	if next != h.Replica.View().Voting {
		if err := h.Proposer.Commit(ctx, state.Command{SetVoting: &next}); err != nil {
			return err
		}
	}
	progress(waitingForVoters)
	if err := h.Waiter.WaitFor(ctx, votersSettled); err != nil {
		return fmt.Errorf("the number was saved, but the voters do not match it yet: %w", err)
	}
	return nil
}

// votersSettled reports whether the voters need no further change, assuming that every live member has caught up.
func votersSettled(view *state.State) bool {
	members := voters.MembersOf(view)
	for i := range members {
		members[i].Ready = members[i].Live
	}
	return voters.NextChange(members, view.Voting.Limit) == voters.Change{}
}
