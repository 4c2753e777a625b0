// Package parttest supplies health reports and a proposer to the tests of a node's components.
package parttest

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/progress"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// Store returns the store of node a, before any node has reported.
func Store(view *state.State) *health.Store {
	return health.NewStore("a", platform.HostClock(), func() *state.State { return view })
}

// Deliver stores a report from the process r-NODE of a node.
func Deliver(t testing.TB, store *health.Store, node string, report health.Report) {
	t.Helper()
	report.Incarnation = "r-" + node
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	seq := uint64(time.Now().UnixNano())
	store.Receive(wire.Report{Node: node, Incarnation: report.Incarnation, Seq: seq, Body: body})
}

// ProposerOf returns a proposer that accepts every command, and has received no progress.
func ProposerOf(node string, raft *consensus.Node) *proposer.Proposer {
	return &proposer.Proposer{
		Node:     node,
		Raft:     raft,
		Progress: progress.NewTracker(progress.Options{Clock: platform.HostClock()}),
		By:       func(_ context.Context, node string) string { return node },
		Check:    func(state.Command) error { return nil },
	}
}
