package wiring

import (
	"context"

	"vipd/cluster/api"
	"vipd/cluster/control/tickle"
	"vipd/cluster/control/vrrprouter"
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

// routers tells a process that has just started which virtual routers were running.
func (m *Member) routers(_ context.Context, asker state.Process) (map[string]vrrprouter.ReportedRouters, error) {
	return m.Control.Predecessors.Reported(asker), nil
}

// routersOn calls routers on another member.
func (m *Member) routersOn(
	ctx context.Context, peer *state.Node, asker state.Process,
) (routers map[string]vrrprouter.ReportedRouters, err error) {
	err = m.Calls.Call(ctx, peer.Address, "routers", asker, &routers)
	return routers, err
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
