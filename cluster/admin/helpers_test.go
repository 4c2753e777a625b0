package admin

import (
	"testing"

	"vipd/cluster/health"
	"vipd/cluster/hold"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/leader"
	"vipd/cluster/member"
	"vipd/cluster/state"
)

// exampleMember is a member that knows two healthy nodes, of which c is not one.
func exampleMember(t testing.TB, view *state.State) handler {
	b := parttest.Healthy(t, view)
	keeper := keeperOf(b)
	return handler{Member: &member.Member{Self: state.Identity{Node: "x"}, Raft: clustertest.IdleRaft(t), Reports: b.Reports, Keeper: keeper, Nodes: leader.Nodes{Self: b.Self, Clock: b.Clock, Reports: b.Reports, Lease: keeper}}}
}

// keeperOf returns a keeper that does not run.
func keeperOf(b health.Base) *hold.Keeper {
	return hold.NewKeeper(hold.KeeperOptions{
		Base: b, Ceiling: &parttest.Ceiling{}, Memory: &parttest.Memory{}, Fence: hold.NewFence(b.Clock, hold.NoFence(), b.Log),
	})
}
