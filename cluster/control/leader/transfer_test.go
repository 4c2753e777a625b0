package leader

import (
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/platform"
)

func TestStepDown(t *testing.T) {
	t.Parallel()
	a, b := clustertest.RaftOfTwo(t)
	reports := parttest.Reports(a.View())
	transfer := newTestTransfer(a, reports)
	messages := 0
	clustertest.Check(t, transfer.StepDown(t.Context(), func(string) { messages++ }))
	clustertest.Diff(t, "a leads", false, a.Leads())
	clustertest.Eventually(t, "b leads", b.Leads)
	clustertest.Check(t, transfer.StepDown(t.Context(), func(string) { messages++ }))
	clustertest.Diff(t, "progress messages", 1, messages)
}

// Two stopping nodes would pass leadership back and forth and commit nothing.
func TestNoTransferToStoppingVoter(t *testing.T) {
	t.Parallel()
	a, _ := clustertest.RaftOfTwo(t)
	reports := parttest.Reports(a.View())
	transfer := newTestTransfer(a, reports)
	parttest.Deliver(t, reports, "b", health.Report{Stopping: true})
	clustertest.Diff(t, "another voter is available", false, transfer.TransferToAny(t.Context()))
}

func TestNoSecondTransferToLaggingVoter(t *testing.T) {
	t.Parallel()
	a, _ := clustertest.RaftOfTwo(t)
	reports := parttest.Reports(a.View())
	transfer := newTestTransfer(a, reports)
	now := a.LastPersisted()
	transfer.attempted["b"] = now
	parttest.Deliver(t, reports, "b", health.Report{
		Disk: health.Disk{End: consensus.LogPosition{Term: now.Term, Index: now.Index - 1, CurrentTerm: now.CurrentTerm}},
	})
	clustertest.Diff(t, "transferred while b is behind", false, transfer.transferTo(t.Context(), "b"))
	clustertest.Diff(t, "a leads", true, a.Leads())
	parttest.Deliver(t, reports, "b", health.Report{Disk: health.Disk{End: now}})
	clustertest.Diff(t, "transferred", true, transfer.transferTo(t.Context(), "b"))
}

// newTestTransfer returns the Transfer of node a, which has just received a renewal from every node.
func newTestTransfer(raft *consensus.Node, reports *health.Reports) *Transfer {
	return NewTransfer(TransferOptions{
		Self:             "a",
		Clock:            platform.HostClock(),
		Log:              clustertest.Quiet(),
		Raft:             raft,
		Reports:          reports,
		SinceLastRenewal: func(string) time.Duration { return 0 },
	})
}
