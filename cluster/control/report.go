package control

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/core/link"
)

// quorumLossReportedFor is how long a node reports a loss of quorum after it has ended.
const quorumLossReportedFor = 2 * time.Second

// composeReport collects the status of every component into this node's health report. A component whose status has
// changed wakes the reporter, which then calls this function.
func (c *Control) composeReport() health.Report {
	var report health.Report

	// The lease.
	report.NoLease = !c.core.Lease.HasLease()
	report.StartupWait = !c.core.Voter.Status().PastStartupWait
	if loss := c.options.LastLoss(); loss.EndedWithin(c.options.Clock.Now(), quorumLossReportedFor) {
		report.QuorumLostFor = loss.Duration()
	}

	// Virtual routers, addresses and hooks.
	c.reportHolding(&report)

	// Checks and probes.
	report.Checks = c.Checks.Status()
	c.addProbes(&report)

	// The disk.
	disk := c.core.Disk.Status()
	report.Disk.Write = disk.WriteTime
	report.Disk.NearlyFull = disk.NearlyFull
	report.Disk.Hangs = disk.Stuck
	if disk.Err != nil {
		report.Conditions = append(report.Conditions,
			condition.OfNode(condition.DiskFailed, c.core.Self.Node, disk.Err.Error()))
	}

	switch entry := c.core.Self.EntryIn(c.core.Raft.View()); {
	case entry == nil:
	case entry.IsWitness() && !c.options.IsWitness():
		report.Conditions = append(report.Conditions, condition.OfNode(condition.WitnessHasSecret, entry.Name, ""))
	case !entry.IsWitness() && c.options.RunsAsWitness:
		report.Unfit = "it has joined as a host, but runs as a witness; remove `witness: true` from its node file and restart vipd, " +
			"or run `vipctl role " + entry.Name + " witness`"
	}

	if isReplaced := c.options.IsReplaced; isReplaced != nil && isReplaced() {
		report.Conditions = append(report.Conditions, condition.OfNode(condition.RestartPending, c.core.Self.Node, ""))
	}

	c.conditions.Stamp(report.Conditions, time.Now())
	return report
}

func (c *Control) addProbes(report *health.Report) {
	if report.QuorumLostFor != 0 {
		// Connections that failed during this node's own loss of quorum would cause a needless leadership transfer.
		c.tcpProbe.Reset()
	}
	report.TCPUnreachable = c.tcpProbe.Unreachable()
	report.UDPUnreachable = c.udpProbe.Unreachable()
	report.Returned = slices.DeleteFunc(c.returned(), func(member string) bool { return slices.Contains(report.TCPUnreachable, member) })
	report.RoutedThrough = c.paths.ThroughGroups()
	report.FailedProbes = c.vipProbe.Failures()
	links := c.core.Network.Links()
	report.DeadLinks = slices.DeleteFunc(slices.Clone(links), func(l link.Status) bool { return !l.IsDead })
	if len(c.core.Listen) > 1 {
		report.LinkedFrom = slices.DeleteFunc(slices.Clone(c.core.Listen), func(ip netip.Addr) bool {
			return !slices.ContainsFunc(links, func(l link.Status) bool { return l.Local == ip.String() })
		})
	}

	segments := c.segmentProbe.Status()
	report.Frames = segments.Frames
	report.MissingHellos = segments.MissingHellos
	report.LateHellos = segments.LateHellos
	report.LossyHellos = segments.LossyHellos
	report.LosesFrames = segments.LosesFrames
	report.BadCables = segments.BadCables
	report.NeighborTests = segments.NeighborTests
	report.IsolatedOn = map[string]time.Duration{}
	for iface, since := range segments.IsolatedSince {
		report.IsolatedOn[iface] = time.Since(since)
	}
}

// returned returns the members whose datagrams arrive although the log does not have them as running, sorted.
func (c *Control) returned() []string {
	return slices.Compact(slices.Sorted(slices.Values(append(c.udpProbe.Returned(), c.Health.Cluster().Returned()...))))
}
