package member

import (
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/health"
)

// quorumLossReportedFor is how long a node reports a loss of quorum after it has ended.
const quorumLossReportedFor = 2 * time.Second

// composeReport collects the status of every component into this node's health report. A component whose status has
// changed wakes the reporter, which then calls this function.
func (m *Member) composeReport() health.Report {
	var report health.Report

	// The lease.
	if loss := m.Keeper.Status().LastLoss; loss.EndedWithin(m.Clock.Now(), quorumLossReportedFor) {
		report.QuorumLostFor = loss.Duration()
	}

	// Virtual routers.
	m.Routers.AddTo(&report)

	// Addresses.
	m.addresses.AddTo(&report)
	m.conflicts.AddTo(&report)

	// Routes and hooks.
	m.routes.AddTo(&report)
	m.Notify.Runner.AddTo(&report)
	m.attacher.AddTo(&report)

	// Checks and probes.
	report.Checks = m.Monitor.Status()
	m.messages.AddTo(&report)
	m.connections.AddTo(&report)
	m.networks.AddTo(&report)
	m.answers.AddTo(&report)

	// The disk.
	disk := m.disk.Status()
	report.Disk.Write = disk.writeTime
	report.Disk.NearlyFull = disk.nearlyFull
	report.Disk.Hangs = disk.stuck
	if disk.err != nil {
		report.Conditions = append(report.Conditions, condition.OfNode(condition.DiskFailed, m.Self.Node, disk.err.Error()))
	}

	// Secret rotation.
	m.Rotator.AddTo(&report)

	m.conditions.Stamp(report.Conditions, time.Now())
	return report
}
