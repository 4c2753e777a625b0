package control

import (
	"context"
	"fmt"
	"time"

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

// retestTimeout is how long a peer may take for one run of a check that does not run there regularly.
const retestTimeout = 3 * time.Second

func (c checkPeers) passesOn(ctx context.Context, node string, failed state.Check) bool {
	ctx, cancel := context.WithTimeout(ctx, retestTimeout)
	defer cancel()
	passes, err := c.Retest(ctx, node, failed)
	return passes && err == nil
}
