package cluster

import (
	"context"
	"time"

	"vipd/cluster/promise"
)

// A learner of a large cluster hears of other learners only every few seconds. Where that is not enough, it asks the leader for the reports.

// How long a learner waits for them before it goes by its own.
const (
	reportsForCommand = 2 * time.Second
	reportsForLook    = 300 * time.Millisecond
)

// catchUpOnHealth returns when this node knows the newest state, and about as much of the nodes as the leader.
func (m commandTarget) catchUpOnHealth(ctx context.Context) error {
	if err := m.Proposer.CatchUp(ctx); err != nil || m.View().Votes(m.Self.Node) {
		return err
	}
	m.fetchReports(ctx, reportsForCommand)
	return nil
}

// completeReports gets the reports if one is missing here, as after this node's start, or is about another specification. Otherwise it
// would say that the member has not reported.
func (m commandTarget) completeReports(ctx context.Context) {
	view := m.View()
	if view.Votes(m.Self.Node) || !view.IsLarge() || !m.InTouch() || !m.IsCurrent(view) {
		return
	}
	for name, n := range view.Nodes {
		if said, _ := m.Reports.Of(name); n.Live() && (said.Disk.Incarnation != n.Incarnation || said.Applied < view.SpecIndex) {
			m.fetchReports(ctx, reportsForLook)
			return
		}
	}
}

func (m commandTarget) fetchReports(ctx context.Context, limit time.Duration) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var reports []promise.ReportMessage
	_, address := m.Raft.Leader()
	_ = m.Proposer.Calls.Call(limited, address, "reports", struct{}{}, &reports) // a leader of an older version has none to give
	for _, report := range reports {
		if n := m.View().Nodes[report.Node]; n != nil && n.Incarnation == report.Incarnation && n.Name != m.Self.Node {
			m.Reports.Receive(report)
		}
	}
}
