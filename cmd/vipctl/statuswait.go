package main

import (
	"context"
	"errors"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
)

// waitInterval is the time between two looks of `vipctl status --wait`.
const waitInterval = 250 * time.Millisecond

// status asks for the status: once, or until all nodes are alive and all groups are held.
func (c *ctl) status(ctx context.Context, wait bool) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	for missing := ""; ; {
		status, err := ask(ctx, c, api.StatusRequest{})
		switch {
		case wait && ctx.Err() != nil && missing != "":
			return status, c.unfinished(ctx, missing)
		case !wait || err != nil && !errors.Is(err, api.ErrUnreachable):
			return status, err
		case err != nil:
			missing = "vipd did not answer"
		default:
			if missing = missingIn(status); missing == "" {
				return status, nil
			}
		}
		loop.Sleep(ctx, waitInterval)
	}
}

// missingIn says what a cluster lacks until all nodes are alive and all groups are held; "" if nothing.
func missingIn(s api.Status) string {
	switch {
	case len(s.Waiting) > 0:
		return s.Node + " waited for " + s.Waiting[0].For
	case s.Cluster == "":
		return s.Node + " was in no cluster"
	case !s.Quorum:
		return s.Node + " had no lease"
	case s.CatchingUp:
		return s.Node + " was catching up"
	}
	for _, n := range s.Nodes {
		if n.State != api.Alive {
			return "the state of " + n.Name + " was: " + string(n.State)
		}
	}
	for _, g := range s.Groups {
		if g.Holder == "" || g.Waiting != "" {
			return "nobody held " + g.Name
		}
		if !g.IsReached() {
			return "clients did not reach " + g.Name
		}
	}
	return ""
}
