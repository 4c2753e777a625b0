package wiring

import (
	"context"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// drillHooks returns the hooks that this node has started during the drill with the given index.
func (m *Member) drillHooks(_ context.Context, drill uint64) ([]api.HookRun, error) {
	return m.scripts.Runs(drill), nil
}

// DrillHooksOn returns the hooks that a node, which may be this one, has started during the drill with the given index.
func (m *Member) DrillHooksOn(ctx context.Context, n *state.Node, drill uint64) (runs []api.HookRun, err error) {
	if n.Name == m.Self.Node {
		return m.drillHooks(ctx, drill)
	}
	err = m.Calls.Call(ctx, n.Address, "drill-hooks", drill, &runs)
	return runs, err
}
