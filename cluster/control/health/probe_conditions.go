package health

import (
	"maps"
	"net/netip"

	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// retestTime is how long a prober takes to repeat all the probes on which a failure rests, and to report the result. It probes
// a failing address on every tick, unless it has a backlog of hundreds.
const retestTime = (ProbeFailureThreshold + 1) * loop.Tick

// VerdictTime is the longest time from the return of a prober until a holder acts on its failed probes. Besides the retest, the
// holder may take a tick to notice the return, the prober another to report, and the holder a third to read that report.
const VerdictTime = retestTime + 3*loop.Tick

// probeConditions records for how long this node has been serving each group, and has been connected to each prober.
//
// Probes also fail while this node is not serving, and while the prober is cut off, and the prober may report such a failure
// later. A verdict keeps a group from this node for good, so it must not rest on such a report.
type probeConditions struct {
	updatedAt      uptime.Instant
	servedSince    map[string]uptime.Instant // by group
	connectedSince map[string]uptime.Instant // by node that has a lease and exchanges reports with this one
}

// update records this node's new report, the groups that this node is serving, and the current reports of all nodes.
func (c *probeConditions) update(cluster Cluster, own Report, served []string, reports map[string]Report) {
	now := cluster.Now
	before := *c
	wasStalled := now.Sub(c.updatedAt) > MaxReportAge
	wasFenced := own.NoLease || own.QuorumLostFor != 0 // the groups may be back before any report has missed them
	if wasStalled || wasFenced {
		before = probeConditions{}
	}
	since := func(known map[string]uptime.Instant, name string) uptime.Instant {
		if at, found := known[name]; found {
			return at
		}
		return now
	}

	*c = probeConditions{updatedAt: now, servedSince: map[string]uptime.Instant{}, connectedSince: map[string]uptime.Instant{}}
	for _, group := range served {
		c.servedSince[group] = since(before.servedSince, group)
	}
	for node, report := range reports {
		isConnected := !report.NoLease && canExchangeReports(node, report, cluster.Self, cluster.Own())
		if isConnected && cluster.State.Nodes[node].Live() {
			c.connectedSince[node] = since(before.connectedSince, node)
		}
	}
}

// withoutStaleFailures returns the reports without the failed probes that the prober has not repeated under good conditions.
func (c *probeConditions) withoutStaleFailures(cluster Cluster, reports map[string]Report) map[string]Report {
	filtered := map[string]Report{}
	for prober, report := range reports {
		report.FailedProbes = maps.Clone(report.FailedProbes)
		maps.DeleteFunc(report.FailedProbes, func(ip netip.Addr, _ ProbeFailure) bool {
			group := cluster.State.GroupOf(ip)
			return group == nil || !c.wasRetested(group.Name, prober, cluster.ReportedAt(prober))
		})
		filtered[prober] = report
	}
	return filtered
}

// wasRetested reports whether a prober had enough time to probe a group under good conditions when its report arrived.
func (c *probeConditions) wasRetested(group, prober string, reportedAt uptime.Instant) bool {
	servedSince, isServed := c.servedSince[group]
	connectedSince, isConnected := c.connectedSince[prober]
	return isServed && isConnected && reportedAt.Sub(max(servedSince, connectedSince)) >= retestTime
}
