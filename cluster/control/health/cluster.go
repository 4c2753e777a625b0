package health

import (
	"cmp"
	"iter"
	"maps"
	"net"
	"slices"

	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// MaxReportAge is how long a report counts as current. Two reports in a row may be lost.
const MaxReportAge = 3 * loop.Tick

// Cluster is what a node knows about the cluster at one instant: the replicated state and the newest report of every
// node. It is the input of every step of the control tier. A Cluster never changes, so all conclusions of a step agree
// with each other.
type Cluster struct {
	Self  string // the name of the node that knows this
	Now   uptime.Instant
	State *state.State
	// HealthVersion grows whenever a report changes in a way that matters for placement.
	HealthVersion uint64

	reports map[string]received
}

// Report returns the newest report of a node, however old it is. It is zero if the node has never reported.
func (c Cluster) Report(node string) Report {
	if last, known := c.reports[node]; known {
		return *last.Report
	}
	return Report{}
}

// Own returns this node's report.
func (c Cluster) Own() Report { return c.Report(c.Self) }

// Reports iterates over the newest report of every node, however old it is. The caller must not modify them.
func (c Cluster) Reports() iter.Seq2[string, *Report] {
	return func(yield func(string, *Report) bool) {
		for node, last := range c.reports {
			if !yield(node, last.Report) {
				return
			}
		}
	}
}

// ReportedAt returns when the report of a node last arrived, or 0 if the node has never reported.
func (c Cluster) ReportedAt(node string) uptime.Instant { return c.reports[node].at }

// HasReported reports whether a report from a node has ever arrived.
func (c Cluster) HasReported(node string) bool { return c.reports[node].Report != nil }

// IsCurrent reports whether the report of a node is younger than MaxReportAge.
func (c Cluster) IsCurrent(node string) bool {
	return c.HasReported(node) && c.Now.Sub(c.ReportedAt(node)) < MaxReportAge
}

// Current returns the reports that are younger than MaxReportAge, by node.
func (c Cluster) Current() map[string]Report {
	current := map[string]Report{}
	for node, report := range c.Reports() {
		if c.IsCurrent(node) {
			current[node] = *report
		}
	}
	return current
}

// Assuming returns the cluster as it would be with another state, and with change applied to a shallow copy of each
// report. It answers what-if questions. change may be nil, and must not modify maps or slices in place.
func (c Cluster) Assuming(view *state.State, change func(node string, report *Report)) Cluster {
	c.State = view
	if change == nil {
		return c
	}
	c.reports = maps.Clone(c.reports)
	for node, last := range c.reports {
		last.Report = new(*last.Report)
		change(node, last.Report)
		c.reports[node] = last
	}
	return c
}

// Conclusions that several components need.

// Health returns the fitness of all nodes that have reported.
func (c Cluster) Health() placement.Health {
	all := make(placement.Health, len(c.reports))
	for node, report := range c.Reports() {
		all[node] = report.Health(c.State)
		if report.NoLease {
			dampWithoutLease(c.State, node, all[node])
		}
	}
	c.dampLagging(all)
	return all
}

// DoesNotFollowLog is why a node is damped that has lost a group without knowing.
const DoesNotFollowLog = "it does not follow the cluster's log"

// dampLagging makes a node the last choice for a group that it has lost without knowing. Such a node does not follow the log,
// so it would not learn of another assignment either, nor damp itself for flapping.
func (c Cluster) dampLagging(all placement.Health) {
	for group, a := range c.State.Assignments {
		for _, loss := range a.Losses {
			if report := c.reports[loss.Node].Report; report != nil && report.KnownLosses != 0 && loss.Generation >= report.KnownLosses {
				all[loss.Node].Damped[group] = DoesNotFollowLog
			}
		}
	}
}

// OwnHealth returns this node's fitness for each group. Before the first report, it is unknown for all groups.
func (c Cluster) OwnHealth() placement.NodeHealth { return c.Own().Health(c.State) }

// HealthFor returns a node's fitness for some of the groups.
// A node is only as fit for a group as for the rest of its `together` set.
func (c Cluster) HealthFor(node string, groups map[string]*state.Group) placement.NodeHealth {
	h := c.Report(node).HealthFor(c.State, placement.WithSets(c.State, groups))
	h.ShareWithinSets(c.State)
	return h
}

// CheckStates implements [check.Peers.States]. Without a lease, this node cannot know which peers are running.
func (c Cluster) CheckStates(name string) map[string]check.State {
	own := c.Own()
	states := map[string]check.State{}
	for peer, node := range c.State.Nodes {
		report := c.Report(peer)
		status := report.Checks[name]
		isUndecided := status.State == check.Failing && status.Scope == check.Unknown && len(report.Holds) > 0
		// A node that lags behind the log, for example with a full disk, may have missed the peer's return.
		mayHaveReturned := own.NoLease || (c.IsCurrent(peer) && report.Applied > c.State.Index && !report.Stopping)
		switch {
		case peer == c.Self || !c.State.UsedOn(peer, name) || (!node.Live() && !mayHaveReturned):
		case !c.IsCurrent(peer) || slices.Contains(own.UDPUnreachable, peer) || isUndecided:
			states[peer] = ""
		default:
			states[peer] = cmp.Or(status.State, check.Waiting)
		}
	}
	return states
}

// Returned returns the members that report although the log does not have their process as running. After a boot or a
// restart-hold, a node can do no more than that until it reaches a leader.
func (c Cluster) Returned() (members []string) {
	for name, node := range c.State.Nodes {
		report := c.Report(name)
		hasBooted := !node.Live() && report.NoLease
		hasRestarted := node.ExtendedLease != 0 && node.Incarnation != report.Incarnation
		if name != c.Self && (hasBooted || hasRestarted) && !node.Leaving && c.IsCurrent(name) && !report.Stopping {
			members = append(members, name)
		}
	}
	return members
}

// HolderOf returns the node whose current report says that it serves a group, or "". Right after a failover two reports
// may say so. This node's own counts then, or else the one that arrived last.
func (c Cluster) HolderOf(group string) (holder string) {
	if c.Own().Holds[group] != 0 {
		return c.Self
	}
	for node, report := range c.Reports() {
		isNewer := holder == "" || c.ReportedAt(node).After(c.ReportedAt(holder))
		if report.Holds[group] != 0 && c.IsCurrent(node) && isNewer {
			holder = node
		}
	}
	return holder
}

// HolderToTest is HolderOf, except that it returns "" while a check would fail for a reason that says nothing about the service. A
// check that failed meanwhile would count against the holder afterwards.
func (c Cluster) HolderToTest(group string) string {
	holder := c.HolderOf(group)
	g, own, report := c.State.Groups[group], c.Own(), c.Report(holder)
	// A host that has a copy of a virtual IP would connect to itself.
	hasCopy := slices.ContainsFunc(own.Conditions, func(c condition.Condition) bool { return c.Code == condition.ForeignAddress })
	isBadClient := holder != c.Self && g != nil && (own.IsCutOff(g) || hasCopy || report.IsAttaching(group))
	if isBadClient || report.IsChangingUnit(group) {
		return ""
	}
	return holder
}

// ProbeVerdicts applies [ProbeVerdicts] to the current reports.
func (c Cluster) ProbeVerdicts() map[string]*ProbeVerdict { return ProbeVerdicts(c.State, c.Current()) }

// UDPUnreachable returns, for each member, the live peers whose datagrams it does not receive.
func (c Cluster) UDPUnreachable() Connectivity {
	return c.connectivity(func(report *Report) []string { return report.UDPUnreachable })
}

// TCPUnreachable returns, for each member, the live peers that it cannot connect to.
func (c Cluster) TCPUnreachable() Connectivity {
	return c.connectivity(func(report *Report) []string { return report.TCPUnreachable })
}

// connectivity collects a list of peers from each current report. It includes the reports of members that the log
// considers dead, because such a member may be running and merely unable to reach the leader.
func (c Cluster) connectivity(peers func(*Report) []string) Connectivity {
	all := Connectivity{}
	for node, report := range c.Reports() {
		if c.IsCurrent(node) && c.State.Nodes[node] != nil {
			all[node] = peers(report)
		}
	}
	return all.Among(c.State.Running())
}

// AddReturned adds to udp the members that the log does not have as running, but that some voter hears again. Such a member can
// register only with a leader that it reaches.
func (c Cluster) AddReturned(udp Connectivity) {
	var returned []string
	for voter := range udp {
		returned = append(returned, c.Report(voter).Returned...)
	}
	for _, member := range slices.Compact(slices.Sorted(slices.Values(returned))) {
		node := c.State.Nodes[member]
		for voter := range udp {
			if (!node.Live() || node.ExtendedLease != 0) && voter != member && !slices.Contains(c.Report(voter).Returned, member) {
				udp[voter] = append(udp[voter], member)
			}
		}
	}
}

// MACs returns the MAC addresses of all members.
func (c Cluster) MACs() []net.HardwareAddr {
	var macs []net.HardwareAddr
	for node := range c.State.Nodes {
		macs = append(macs, c.Report(node).MACs...)
	}
	return macs
}

// HostOf returns the name of the member that has a MAC address. If no member has it, HostOf returns the address as
// text.
func (c Cluster) HostOf(mac net.HardwareAddr) string {
	for _, node := range slices.Sorted(maps.Keys(c.State.Nodes)) {
		if ContainsMAC(c.Report(node).MACs, mac) {
			return node
		}
	}
	return mac.String()
}

// SharesMAC returns a peer whose interface iface has the same MAC address as this node's, or "" if there is none.
// Routers are set up like that if a provider accepts only one MAC address. Any frame from the standby would then make
// the switch send the holder's traffic to the wrong port.
func (c Cluster) SharesMAC(iface string) string {
	own := c.Own().InterfaceMACs[iface]
	for _, node := range slices.Sorted(maps.Keys(c.State.Nodes)) {
		if node != c.Self && own != "" && c.Report(node).InterfaceMACs[iface] == own {
			return node
		}
	}
	return ""
}
