package leader

import (
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/e2e/poll"
)

func TestStepDown(t *testing.T) {
	t.Parallel()
	a, b := clustertest.RaftOfTwo(t)
	reports := parttest.Store(a.View())
	transfer := newTestTransfer(a, reports)
	messages := 0
	clustertest.Check(t, transfer.StepDown(t.Context(), func(string) { messages++ }))
	clustertest.Diff(t, "a leads", false, a.Leads())
	poll.Until(t, "b leads", b.Leads)
	clustertest.Check(t, transfer.StepDown(t.Context(), func(string) { messages++ }))
	clustertest.Diff(t, "progress messages", 1, messages)
}

// Two stopping nodes would pass leadership back and forth and commit nothing.
func TestNoTransferToStoppingVoter(t *testing.T) {
	t.Parallel()
	a, _ := clustertest.RaftOfTwo(t)
	reports := parttest.Store(a.View())
	transfer := newTestTransfer(a, reports)
	parttest.Deliver(t, reports, "b", health.Report{Stopping: true})
	clustertest.Diff(t, "another voter is available", false, transfer.TransferToAny(t.Context()))
}

// A node that cannot reach a peer by TCP counts as blocked only while the state has not registered its process.
func TestHasBlockedRegistration(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	store := parttest.Store(view)
	parttest.Deliver(t, store, "c", health.Report{TCPUnreachable: []string{"b"}})
	clustertest.Diff(t, "while it is registered", false, hasBlockedRegistration(store.Cluster()))
	view = clustertest.Grow(t, view, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("c")}}})
	clustertest.Diff(t, "while it is not", true, hasBlockedRegistration(store.Cluster().Assuming(view, nil)))
}

// newTestTransfer returns the Transfer of node a, which has just received a renewal from every node.
func newTestTransfer(raft *consensus.Node, reports *health.Store) *Transfer {
	return NewTransfer(TransferOptions{
		Log:              clustertest.Quiet(),
		Raft:             raft,
		Health:           reports,
		SinceLastRenewal: func(string) time.Duration { return 0 },
	})
}
