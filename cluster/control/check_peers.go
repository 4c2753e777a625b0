package control

import (
	"context"
	"fmt"

	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
)

// checkPeers implements [check.Peers].
type checkPeers struct{ *Control }

func (c checkPeers) States(name string) map[string]check.State {
	return c.Health.Cluster().CheckStates(name)
}

func (c checkPeers) Retest(ctx context.Context, node string, failed state.Check) (passes bool, err error) {
	peer := c.core.Raft.View().Nodes[node]
	if peer == nil {
		return false, fmt.Errorf("retest on %s: %w", node, state.ErrUnknownNode)
	}
	return c.options.RetestOn(ctx, peer, failed)
}
