package leader

import (
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
)

// Nodes judges the nodes by their health reports and by the lease renewals that this voter receives.
type Nodes struct {
	Self    state.Identity
	Clock   platform.Clock
	Reports *health.Reports
	Lease   *lease.Manager
}

// Failed returns the running processes whose renewals no longer reach a quorum.
//
// After a loss of quorum, the other voters' reports count only once this node has had its lease for a full lease
// duration. After an outage of the whole network, their first reports still say that no peer is reachable.
//
// The reports do count before this process has had any lease. When all hosts have new addresses, no node can acquire
// one until the processes at the old addresses have been declared failed.
func (n Nodes) Failed(view *state.State) []state.Process {
	var udp health.Connectivity
	status := n.Lease.Status()
	neverHadLease := status.Expiry == 0
	if neverHadLease || n.Clock.Now().Sub(status.AcquiredAt) > view.Profile.Lease {
		udp = n.Reports.UDPUnreachable(view)
	}
	self := state.Process{Node: n.Self.Node, Incarnation: n.Self.Incarnation}
	return failedProcesses(view, self, n.Lease.SinceLastRenewal, udp)
}

// Health returns the health of all nodes.
func (n Nodes) Health(view *state.State) placement.Health {
	return n.HealthIf(view, func(string, *health.Report) {})
}

// HealthIf returns the health that the nodes would have if change were applied to each report.
func (n Nodes) HealthIf(view *state.State, change func(node string, report *health.Report)) placement.Health {
	overdue := 2 * view.Profile.Renew // a single lost renewal is retried sooner
	listening := n.Lease.VoterLongerThan(overdue)
	suspect := func(node string) string {
		if listening && n.Lease.SinceLastRenewal(node) > overdue {
			return "it has missed lease renewals"
		}
		return ""
	}
	return n.Reports.HealthWith(view, suspect, change)
}
