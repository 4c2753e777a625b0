package status

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
	"vipd/storage"
)

// conditionsWith returns all conditions, sorted and with their start times. tolerance may be nil.
func (c *cluster) conditionsWith(tolerance *api.FaultTolerance) condition.List {
	list := append(condition.List{}, c.Local.Conditions...)
	if c.Local.Cluster == "" && len(list) == 0 {
		list = append(list, condition.OfNode(condition.NotInCluster, c.Local.Name, ""))
	}
	if c.State != nil {
		list = append(list, c.clusterConditions()...)
		for _, name := range c.nodeNames {
			list = append(list, c.nodeConditions(name)...)
		}
		for _, name := range c.groupNames {
			list = append(list, c.groups[name].conditions...)
			list = append(list, c.staleHosts(name)...)
		}
		list = append(list, c.differingScripts()...)
		list = append(list, c.prefixConditions()...)
	}
	var newest time.Time
	for i := range list {
		list[i].Since = c.startOf(list[i])
		if list[i].Severity != condition.Info && list[i].Since.After(newest) {
			newest = list[i].Since
		}
	}
	if tolerance != nil {
		for _, outage := range tolerance.Outages {
			// Redundancy is lost through other conditions, so it has been missing at least since the newest of them.
			// If there is none, the groups have never had a standby.
			since := newest
			if since.IsZero() {
				since = c.groups[outage.Groups[0]].assignment.Since
			}
			detail := condition.Enumerate(outage.Groups) + " would be down, because " + outage.Reason
			list = append(list, condition.OfNode(condition.SinglePointOfFailure, outage.Node, detail).StartedAt(since))
		}
	}
	list = c.labelDrill(list)
	list.Sort()
	return list
}

// staleHosts returns a condition for each member that would hold a group again if an operator readmitted it.
func (c *cluster) staleHosts(group string) (list []condition.Condition) {
	for _, node := range c.State.Assignments[group].Stale {
		if c.State.Groups[group].Allows(c.State.Nodes[node]) {
			list = append(list, condition.OfGroup(condition.StaleHost, group, node, ""))
		}
	}
	return list
}

// fold moves the conditions that follow from the absence of a node into the entry of that node, and puts that entry first.
// An operator then reads one problem with one remedy, and gets one alert.
func (c *cluster) fold(list condition.List) condition.List {
	i := slices.IndexFunc(list, func(problem condition.Condition) bool {
		return problem.Code == condition.NodeFailed || problem.Code == condition.NodeStopped
	})
	if i < 0 {
		return list
	}
	cause := list[i]
	var others condition.List
	for _, problem := range slices.Delete(list, i, i+1) {
		if c.followsFromAbsence(problem, cause.Node) {
			cause.Consequences = append(cause.Consequences, problem)
		} else {
			others = append(others, problem)
		}
	}
	return append(condition.List{cause}, others...)
}

// followsFromAbsence reports whether a condition is what the absence of a node normally leads to.
func (c *cluster) followsFromAbsence(problem condition.Condition, node string) bool {
	switch problem.Code {
	case condition.SinglePointOfFailure:
		return true
	case condition.NoLeader:
		return c.State.RecordedLeader == node && c.Now.Sub(problem.Since) < electionTime
	case condition.GroupUnverified:
		return strings.HasPrefix(problem.Detail, noProber) && !c.State.Nodes[node].IsWitness()
	default:
		return false
	}
}

// electionTime is how long an election may take before the lack of a leader is a problem of its own.
const electionTime = 12 * time.Second

// startOf returns when a condition began, or when the local node first noticed it.
func (c *cluster) startOf(problem condition.Condition) time.Time {
	since := problem.Since
	if since.IsZero() && c.FirstSeen != nil {
		since = c.FirstSeen(problem)
	}
	if since.IsZero() {
		since = c.Now
	}
	return since.UTC().Truncate(time.Millisecond)
}

// affectsAllGroups reports whether a condition belongs in the explanation of every group.
func affectsAllGroups(code condition.Code) bool {
	return slices.Contains([]condition.Code{
		condition.NoQuorum, condition.VRRPFallback, condition.CatchingUp, condition.NodeRemoved,
		condition.DuplicateNode, condition.Paused, condition.NodeRestarting, condition.SinglePointOfFailure,
		condition.Drill, condition.NoLeader,
	}, code)
}

func (c *cluster) clusterConditions() (list []condition.Condition) {
	self := c.Local.Name
	switch {
	case !c.hasQuorum():
		list = append(list, condition.OfNode(condition.NoQuorum, self, c.Local.NoQuorumReason).StartedAt(c.Local.QuorumLostAt))
	case c.Local.CatchingUp:
		list = append(list, condition.OfNode(condition.CatchingUp, self, ""))
	case len(c.groupNames) == 0:
		list = append(list, condition.OfCluster(condition.NoGroups, ""))
	}
	if c.canJudge() && c.Local.Leader == "" {
		list = append(list, condition.OfCluster(condition.NoLeader, ""))
	}
	if groups := c.fallbackGroups(); len(groups) > 0 {
		list = append(list, condition.OfNode(condition.VRRPFallback, self, "it runs VRRP for "+condition.Enumerate(groups)))
	}
	if pause := c.State.Paused; pause != nil {
		detail := strings.TrimSpace(pause.Reason)
		if !pause.Until.IsZero() {
			detail = strings.TrimSpace(detail + " until " + pause.Until.Format(time.RFC3339))
		}
		list = append(list, condition.OfCluster(condition.Paused, detail).StartedAt(pause.Since))
	}
	switch voters := c.State.Voters.Names; {
	case c.isCabledPair():
		list = append(list, condition.OfCluster(condition.NoWitness, ""))
	case len(voters) == 2:
		list = append(list, condition.OfCluster(condition.TwoVoters, condition.Enumerate(voters)))
	}
	if commands := c.Local.Commands; commands != nil && len(commands.Behind) > 0 {
		list = append(list, condition.OfCluster(condition.UpgradePending, strings.Join(commands.Behind, ", ")))
	}
	if secret := c.Local.Secret; secret != nil {
		if secret.Outdated {
			list = append(list, condition.OfNode(condition.SecretOutdated, self, ""))
		}
		for _, node := range secret.OutdatedNodes {
			list = append(list, condition.OfNode(condition.SecretOutdated, node, ""))
		}
	}
	return list
}

// fallbackGroups returns the groups for which the local node runs VRRP without a lease.
func (c *cluster) fallbackGroups() (groups []string) {
	for name, router := range c.report(c.Local.Name).Routers {
		if router.WithoutLease {
			groups = append(groups, name)
		}
	}
	slices.Sort(groups)
	return groups
}

// conditionFor maps the state of another node to the condition that it implies.
var conditionFor = map[api.NodeState]condition.Code{
	api.NoLease:     condition.NodeWithoutLease,
	api.Restarting:  condition.NodeRestarting,
	api.Stopped:     condition.NodeStopped,
	api.Failed:      condition.NodeFailed,
	api.Unreachable: condition.NodeUnreachable,
}

func (c *cluster) nodeConditions(name string) (list []condition.Condition) {
	add := func(code condition.Code, detail string) {
		list = append(list, condition.OfNode(code, name, detail))
	}
	node := c.State.Nodes[name]
	if code, implied := conditionFor[c.nodes[name]]; implied && name != c.Local.Name {
		add(code, c.livenessDetail(name))
		if code == condition.NodeFailed && !node.Live() {
			list[0].Since = c.State.LostAt(name)
		}
	}
	if node.Drained {
		add(condition.NodeDrained, "")
	}
	if node.ExtendedLease != 0 && c.nodes[name] != api.Restarting {
		add(condition.RestartHold, fmt.Sprintf("for up to %v", node.ExtendedLease))
	}
	if c.report(name).Disk.NearlyFull { // This may be why the node has stopped, so an old report counts as well.
		add(condition.DiskNearlyFull, fmt.Sprintf("less than %d MiB are free", storage.MinFreeSpace>>20))
	}
	if !c.isReporting(name) {
		return list
	}
	if roundTrip := c.Peers[name].RoundTrip; node.IsWitness() && roundTrip > MaxRoundTrip(c.State.Profile.Lease) {
		add(condition.WitnessSlow, fmt.Sprintf("the round trip takes %v, and the lease is %v",
			roundTrip.Round(time.Millisecond), c.State.Profile.Lease))
	}
	for _, reported := range c.report(name).Conditions {
		if _, affectsState := stateFor[reported.Code]; !affectsState { // judgeHolder handles the others.
			list = append(list, reported)
		}
	}
	list = append(list, c.linkConditions(name)...)
	list = append(list, c.hostConditions(node)...)
	return append(list, c.groupConditionsOn(name)...)
}

// MaxRoundTrip returns the longest round-trip time to a voter with which a lease can be renewed reliably.
func MaxRoundTrip(lease time.Duration) time.Duration { return lease / 2 }

// livenessDetail names the likely cause if a node asks for a lease and gets none.
func (c *cluster) livenessDetail(name string) string {
	if c.nodes[name] != api.NoLease || !c.hasQuorum() || !c.hears(name) || !c.Local.ReceivesRenewals {
		return ""
	}
	return "its renewals reach " + c.Local.Name + ", so check whether a firewall drops UDP packets on the way to it"
}

// hostConditions returns the problems of a node's host, from its report.
func (c *cluster) hostConditions(node *state.Node) (list []condition.Condition) {
	add := func(code condition.Code, detail string) {
		list = append(list, condition.OfNode(code, node.Name, detail))
	}
	report := c.report(node.Name)
	if report.Disk.Hangs {
		if !condition.List(report.Conditions).Has(condition.DiskFailed, node.Name) {
			add(condition.DiskHung, "")
		}
	} else if report.Disk.Write >= storage.SlowWrite {
		add(condition.DiskSlow, fmt.Sprintf("a write takes %v", report.Disk.Write.Round(10*time.Millisecond)))
	}
	if node.IsWitness() {
		return list // A witness holds nothing, so its interfaces do not matter.
	}
	if report.Unfit != "" && !report.Stopping {
		add(condition.NodeUnfit, report.Unfit)
		return list // The rest of the report would only show the consequences.
	}
	if report.OtherVRRP {
		add(condition.ForeignVRRP, "")
	}
	for _, iface := range slices.Sorted(maps.Keys(report.Interfaces)) {
		switch problem := report.Interfaces[iface]; {
		case problem != "" && c.State.NeedsInterface(node.Name, iface):
			add(condition.InterfaceDown, problem)
		case report.NoUplink[iface] != "":
			add(condition.SegmentIsolated, "on "+iface+", because "+report.NoUplink[iface])
		case report.IsolatedOn[iface] > 0:
			add(condition.SegmentIsolated, "on "+iface)
		case slices.Contains(report.BadCables, iface):
			add(condition.FramesLost, "on "+iface+", although the other hosts exchange theirs")
		case report.Degraded[iface].Missing > 0:
			add(condition.BondDegraded, report.Degraded[iface].Why)
		case slices.Contains(report.LosesFrames, iface) && !c.hasBadCableOn(iface):
			add(condition.FramesLost, "on "+iface+", where the fault may also be that of another host or of the switch")
		}
	}
	for _, checkName := range slices.Sorted(maps.Keys(report.Checks)) {
		if result := report.Checks[checkName]; result.State == check.Failing && c.isExpectedToPass(checkName, result) {
			problem := condition.OfNode(condition.CheckFailing, node.Name, describeCheck(checkName, report))
			list = append(list, problem.StartedAt(result.Since))
		}
		if report.Checks[checkName].IsBroken {
			add(condition.CheckBroken, describeCheck(checkName, report))
		}
	}
	return list
}

// isExpectedToPass reports whether a check would pass on a healthy standby. A service check concerns its group instead.
func (c *cluster) isExpectedToPass(name string, result check.Status) bool {
	if result.LacksRole(c.State.Checks[name]) || c.State.TestsService(name) {
		return false
	}
	return slices.ContainsFunc(c.State.Catalog().ByCheck[name], func(g *state.Group) bool {
		return slices.ContainsFunc(g.Checks, func(use state.CheckUse) bool { return use.Name == name && !use.Reverse })
	})
}

// groupConditionsOn returns the problems that a node reports for particular groups.
func (c *cluster) groupConditionsOn(node string) (list []condition.Condition) {
	report := c.report(node)
	for name, detail := range report.GroupProblems {
		list = append(list, condition.OfGroup(condition.CannotHold, name, node, detail))
	}
	for name, detail := range report.Refused {
		if detail != report.ServiceFailures[name].Why {
			list = append(list, condition.OfGroup(condition.CannotHold, name, node, detail))
		}
	}
	for name, failure := range report.ServiceFailures {
		if g := c.groups[name]; g != nil && g.holder != node {
			list = append(list, condition.OfGroup(condition.ServiceFailed, name, node, failure.Why))
		}
	}
	for name, blackhole := range report.Blackholed {
		if g := c.groups[name]; g != nil && g.holder != node && !blackhole.Everywhere {
			list = append(list, condition.OfGroup(condition.Blackholed, name, node, blackhole.Why))
		}
	}
	return list
}

// prefixConditions finds groups with an address whose prefix is shorter than that of the hosts' subnet. The holder of
// such an address treats neighbouring subnets as on-link.
func (c *cluster) prefixConditions() (list []condition.Condition) {
	// Most nodes are in the same subnets, so only one node of each kind is examined.
	var distinct []string
	for _, node := range c.nodeNames {
		sameSubnets := func(other string) bool {
			return maps.EqualFunc(c.report(node).Networks, c.report(other).Networks, slices.Equal)
		}
		if !slices.ContainsFunc(distinct, sameSubnets) {
			distinct = append(distinct, node)
		}
	}
	for _, name := range c.groupNames {
		if detail := c.tooWidePrefix(c.State.Groups[name], distinct); detail != "" {
			list = append(list, condition.OfGroup(condition.PrefixTooWide, name, "", detail))
		}
	}
	return list
}

func (c *cluster) tooWidePrefix(g *state.Group, nodes []string) string {
	for _, node := range nodes {
		for _, address := range g.Addresses {
			if subnet, found := NarrowerSubnet(address.Prefix, c.report(node).Networks[address.Interface]); found {
				return fmt.Sprintf("%s should be %s, because %s of %s is in %s", address.Prefix,
					netip.PrefixFrom(address.Prefix.Addr(), subnet.Bits()), address.Interface, node, subnet)
			}
		}
	}
	return ""
}

// NarrowerSubnet returns the widest of a host's subnets that contains an address, if the address's own prefix is
// wider still.
func NarrowerSubnet(address netip.Prefix, subnets []netip.Prefix) (netip.Prefix, bool) {
	var widest netip.Prefix
	for _, subnet := range subnets {
		if subnet.Contains(address.Addr()) && (!widest.IsValid() || subnet.Bits() < widest.Bits()) {
			widest = subnet
		}
	}
	return widest, widest.IsValid() && widest.Bits() > address.Bits()
}

// hasBadCableOn reports whether some node knows that it alone loses frames on an interface, which explains the others' losses.
func (c *cluster) hasBadCableOn(iface string) bool {
	return slices.ContainsFunc(c.nodeNames, func(node string) bool { return slices.Contains(c.report(node).BadCables, iface) })
}
