package wiring

import (
	"context"

	"vipd/cluster/api"
	"vipd/cluster/control/tickle"
	"vipd/cluster/core/state"
)

// drillHooks returns the hooks that this node has started during the drill with the given index.
func (m *Member) drillHooks(_ context.Context, drill uint64) ([]api.HookRun, error) {
	return m.History.Runs(drill), nil
}

// DrillHooksOn returns the hooks that a node, which may be this one, has started during the drill with the given index.
func (m *Member) DrillHooksOn(ctx context.Context, n *state.Node, drill uint64) (runs []api.HookRun, err error) {
	if n.Name == m.Self.Node {
		return m.drillHooks(ctx, drill)
	}
	err = m.Calls.Call(ctx, n.Address, "drill-hooks", drill, &runs)
	return runs, err
}

// sendConnections gives another host a list of this node's connections. A witness must not learn who the clients are.
func (m *Member) sendConnections(ctx context.Context, to *state.Node, parts []tickle.Part) error {
	return m.HostCalls.Call(ctx, to.Address, "connections", parts, nil)
}

// retestOn has another host run a check. A witness must not see the check's arguments.
func (m *Member) retestOn(ctx context.Context, peer *state.Node, c state.Check) (passes bool, err error) {
	err = m.HostCalls.Call(ctx, peer.Address, "retest", c, &passes)
	return passes, err
}
