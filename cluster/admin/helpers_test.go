package admin

import (
	"testing"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/leader"
	"vipd/cluster/lease"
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
func keeperOf(b health.Base) *lease.Manager {
	return lease.NewManager(lease.Options{
		Self: b.Self, Clock: b.Clock, Log: b.Log, Replica: b.Raft, Peers: b.Peers, Disk: &parttest.Ceiling{},
		RuntimeStore: &parttest.Memory{}, Gate: lease.NewGate(b.Clock, lease.NoFence(), b.Log),
	})
}
