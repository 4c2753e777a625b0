package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// waitInterval is how often `vipctl status --wait` polls the daemon.
const waitInterval = 250 * time.Millisecond

// status requests the status. If wait is set, it polls until all nodes are alive and all groups are up.
func (c *ctl) status(ctx context.Context, wait bool) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	waitingFor := ""
	for {
		status, err := call(ctx, c, api.StatusRequest{})
		switch {
		case !wait:
			return status, err
		case ctx.Err() != nil && waitingFor != "":
			return status, c.unfinished(ctx, "waiting for "+waitingFor)
		case errors.Is(err, api.ErrUnreachable):
			waitingFor = "vipd to respond"
		case err != nil:
			return status, err
		default:
			waitingFor = firstUnready(status)
			if waitingFor == "" {
				waitingFor, err = c.pendingPromotion(ctx, status)
			}
			if err != nil {
				return status, err
			}
			if waitingFor == "" {
				return status, nil
			}
		}
		loop.Sleep(ctx, waitInterval)
	}
}

// pendingPromotion describes the wait for a learner that is about to become a voter. It returns "" if there is none.
func (c *ctl) pendingPromotion(ctx context.Context, s api.Status) (string, error) {
	if !slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return n.Role == string(state.Learner) }) {
		return "", nil
	}
	voting, err := call(ctx, c, api.VotersRequest{})
	if err != nil || len(voting.Voters) >= voting.Wanted {
		return "", err
	}
	return fmt.Sprintf("a learner to vote, because there are %d voters instead of %d", len(voting.Voters), voting.Wanted), nil
}

// firstUnready names something that `status --wait` still has to wait for. It returns "" if there is nothing.
func firstUnready(s api.Status) string {
	if s.FaultTolerance == nil { // The node cannot judge the cluster, and the summary says why.
		return fmt.Sprintf("%s (%s)", s.Node, s.Summary)
	}
	if blocked := s.Conditions.WithCode(condition.StartupBlocked); len(blocked) > 0 {
		return fmt.Sprintf("%s (%s)", s.Node, blocked[0].Detail)
	}
	for _, n := range s.Nodes {
		if n.State != api.Alive {
			return fmt.Sprintf("node %s, whose state is %s", n.Name, n.State)
		}
		if n.Stopping {
			return fmt.Sprintf("node %s, which is shutting down", n.Name)
		}
	}
	for _, g := range s.Groups {
		if !g.State.Up() {
			return fmt.Sprintf("group %s, whose state is %s", g.Name, g.State)
		}
		if !g.Settled() {
			return fmt.Sprintf("group %s, which is moving", g.Name)
		}
	}
	return ""
}
