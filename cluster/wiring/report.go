package wiring

import (
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
)

// quorumLossReportedFor is how long a node reports a loss of quorum after it has ended.
const quorumLossReportedFor = 2 * time.Second

// composeReport collects the status of every component into this node's health report. A component whose status has
// changed wakes the reporter, which then calls this function.
func (m *Member) composeReport() health.Report {
	var report health.Report

	// The lease.
	report.NoLease = !m.HasLease()
	if loss := m.Lease.Status().LastLoss; loss.EndedWithin(m.Clock.Now(), quorumLossReportedFor) {
		report.QuorumLostFor = loss.Duration()
	}

	// Virtual routers, addresses and hooks.
	m.reportHolding(&report)

	// Checks and probes.
	report.Checks = m.Monitor.Status()
	m.addProbes(&report)
	report.Outages = m.outages.Outages()

	// The disk.
	disk := m.disk.Status()
	report.Disk.Write = disk.writeTime
	report.Disk.NearlyFull = disk.nearlyFull
	report.Disk.Hangs = disk.stuck
	if disk.err != nil {
		report.Conditions = append(report.Conditions,
			condition.OfNode(condition.DiskFailed, m.Self.Node, disk.err.Error()))
	}

	// Secret rotation.
	report.Secret = m.Rotator.Status()

	m.conditions.Stamp(report.Conditions, time.Now())
	return report
}

func (m *Member) addProbes(report *health.Report) {
	if report.QuorumLostFor != 0 {
		// Connections that failed during this node's own loss of quorum would cause a needless leadership transfer.
		m.tcpProbe.Reset()
	}
	report.TCPUnreachable = m.tcpProbe.Unreachable()
	report.UDPUnreachable = m.udpProbe.Unreachable()
	report.FailedProbes = m.vipProbe.Failures()

	segments := m.segmentProbe.Status()
	report.MissingHellos = segments.MissingHellos
	report.NeighborTests = segments.NeighborTests
	report.IsolatedOn = map[string]time.Duration{}
	for iface, since := range segments.IsolatedSince {
		report.IsolatedOn[iface] = time.Since(since)
	}
}
