package main

import (
	"context"
	"slices"

	"vipd/cluster/api"
	"vipd/e2e/harness"
)

// awaitEligible waits until the leader considers a node eligible for the group.
func (d *demo) awaitEligible(ctx context.Context, to *harness.Node) error {
	return d.cluster.AwaitGroup(ctx, "web", "can be held by "+to.Name, func(g api.GroupStatus) bool {
		return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return c.Node == to.Name && c.Eligible })
	})
}

// moveTo moves the group to a node without printing anything.
func (d *demo) moveTo(ctx context.Context, to *harness.Node) error {
	if err := d.awaitEligible(ctx, to); err != nil {
		return err
	}
	if _, err := api.Call(ctx, to.Client, api.MoveRequest{Group: "web", Node: to.Name}); err != nil {
		return err
	}
	return d.awaitReplies(ctx, to.Host.Name)
}
