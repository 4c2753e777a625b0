package leader

import (
	"testing"

	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
)

func TestPassesTheLeadershipOn(t *testing.T) {
	t.Parallel()
	a, b := clustertest.RaftOfTwo(t)
	b0 := parttest.Base(a.View())
	h := NewTransfer(b0, a, nil, keeperOf(b0))
	said := 0
	clustertest.Check(t, h.StepDown(t.Context(), func(string) { said++ }))
	clustertest.Diff(t, "a leads", false, a.Leads())
	clustertest.Eventually(t, "b leads", b.Leads)
	clustertest.Check(t, h.StepDown(t.Context(), func(string) { said++ }))
	clustertest.Diff(t, "times that it was said", 1, said)
}

// Two nodes that stop would pass the leadership to and fro, and commit nothing of what they hand over.
func TestLeadershipIsNotPassedToWhoStops(t *testing.T) {
	t.Parallel()
	a, _ := clustertest.RaftOfTwo(t)
	b := parttest.Base(a.View())
	h := NewTransfer(b, a, nil, keeperOf(b))
	parttest.Hear(t, b, "b", health.Report{Stopping: true})
	clustertest.Diff(t, "somebody else could lead", false, h.TransferToAny(t.Context()))
}

// A voter that does not answer is asked once.
func TestAsksAgainOnlyWhoHasCaughtUp(t *testing.T) {
	t.Parallel()
	a, _ := clustertest.RaftOfTwo(t)
	b := parttest.Base(a.View())
	h := NewTransfer(b, a, nil, keeperOf(b))
	now := a.LastPersisted()
	h.asked["b"] = now
	parttest.Hear(t, b, "b", health.Report{Disk: health.Disk{End: consensus.LogPosition{Term: now.Term, Index: now.Index - 1, CurrentTerm: now.CurrentTerm}}})
	clustertest.Diff(t, "passed on while b is behind", false, h.to(t.Context(), "b"))
	clustertest.Diff(t, "a leads", true, a.Leads())
	parttest.Hear(t, b, "b", health.Report{Disk: health.Disk{End: now}})
	clustertest.Diff(t, "passed on", true, h.to(t.Context(), "b"))
}
