package status

import (
	"fmt"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
)

// Loss is a way in which the cluster can lose a node.
type Loss int

const (
	// Crash means that the node stops without warning. It still counts as a voter.
	Crash Loss = iota
	// Drill is like Crash, but the services on the node keep running, so no other node takes over their roles.
	Drill
	// Drain means that the node hands over its groups and keeps voting.
	Drain
	// Removal means that the node hands over its groups and is no longer a voter.
	Removal
)

// OutagesWithout predicts which groups that have a holder now would not be served after the loss of a node. It
// returns one Outage for each distinct reason.
func OutagesWithout(in Input, node string, loss Loss) []api.Outage {
	c := newCluster(in)
	c.rank(c.groupNames, listedNodes)
	return c.outagesWithout(c.groupNames, node, loss)
}

// faultTolerance evaluates the crash of each node. The groups must have been ranked.
func (c *cluster) faultTolerance(groups []string) *api.FaultTolerance {
	if !c.canJudge() {
		return nil
	}
	voters := c.State.Voters.Names
	tolerance := &api.FaultTolerance{SpareVoters: -(len(voters)/2 + 1)}
	for _, voter := range voters {
		if c.nodes[voter] == api.Alive {
			tolerance.SpareVoters++
		}
	}
	for _, node := range c.nodeNames {
		if c.nodes[node] != api.Failed && c.nodes[node] != api.Stopped {
			tolerance.Outages = append(tolerance.Outages, c.outagesWithout(groups, node, Crash)...)
		}
	}
	mayBeDown := func(name string) bool { return !c.groups[name].state.Up() || c.Probes[name].AllFailed() }
	if slices.ContainsFunc(groups, mayBeDown) || len(tolerance.Outages) > 0 {
		return tolerance
	}
	// No single crash causes an outage. Counting further is only valid if any majority of the nodes is connected.
	tolerance.Nodes = max(tolerance.SpareVoters, 0)
	for _, name := range groups {
		tolerance.Nodes = min(tolerance.Nodes, c.standbys(c.groups[name]))
	}
	if !c.fullyConnected() {
		tolerance.Nodes = min(tolerance.Nodes, 1)
	}
	return tolerance
}

// fullyConnected reports whether every live node can renew its lease with every live voter.
func (c *cluster) fullyConnected() bool {
	for _, node := range c.nodeNames {
		for _, voter := range c.State.Voters.Names {
			if c.nodes[node] == api.Alive && c.nodes[voter] == api.Alive && !c.connected(node, voter) {
				return false
			}
		}
	}
	return true
}

// scenario is the cluster after the loss of one node.
type scenario struct {
	*cluster
	lost   string
	loss   Loss
	voters []string
}

func (c *cluster) outagesWithout(groups []string, node string, loss Loss) []api.Outage {
	s := scenario{cluster: c, lost: node, loss: loss, voters: c.State.Voters.Names}
	if loss == Removal {
		s.voters = slices.DeleteFunc(slices.Clone(s.voters), func(voter string) bool { return voter == node })
	}
	votes := slices.Contains(c.State.Voters.Names, node)
	var orphans []string
	for _, name := range groups {
		holder := c.groups[name].holder
		if holder == node || (holder != "" && votes && !s.keepsServing(holder)) {
			orphans = append(orphans, name)
		}
	}
	if len(orphans) == 0 {
		return nil
	}
	successors := s.successors(orphans)
	var outages []api.Outage
	for _, name := range orphans {
		reason := s.outageReason(c.groups[name], successors[name])
		if reason == "" {
			continue
		}
		i := slices.IndexFunc(outages, func(o api.Outage) bool { return o.Reason == reason })
		if i < 0 {
			i = len(outages)
			outages = append(outages, api.Outage{Node: node, Reason: reason})
		}
		outages[i].Groups = append(outages[i].Groups, name)
	}
	return outages
}

// hasLease reports whether a node would still have a lease.
func (s scenario) hasLease(node string) bool {
	if s.loss == Drain {
		return s.nodes[node] == api.Alive
	}
	reached := 0
	for _, voter := range s.voters {
		if voter != s.lost && s.nodes[voter] == api.Alive && s.connected(node, voter) {
			reached++
		}
	}
	return s.nodes[node] == api.Alive && reached > len(s.voters)/2
}

// isRunning reports whether a node's daemon is known to be running.
func (c *cluster) isRunning(node string) bool {
	return c.nodes[node] == api.Alive || c.nodes[node] == api.NoLease
}

// keepsServing reports whether a node would keep its groups.
func (s scenario) keepsServing(node string) bool {
	return node != s.lost && (s.hasLease(node) || s.nodes[node] == api.Restarting)
}

// successors asks placement which node would get each of the groups that lose their holder.
func (s scenario) successors(orphans []string) map[string]string {
	var failed []string
	for _, node := range s.nodeNames {
		if node == s.lost || !s.hasLease(node) {
			failed = append(failed, node)
		}
	}
	after := *placement.IfFailed(s.State, failed...)
	after.Paused = nil // outageReason deals with a pause.
	successors := placement.Targets(&after, s.Fitness, orphans)
	isUnplaced := func(group string) bool { return successors[group] == "" }
	if !slices.ContainsFunc(orphans, isUnplaced) {
		return successors
	}

	// A node whose health is not known yet may still turn out to be eligible, and a crash passes on the node's roles.
	eventually := s.Fitness.AtBest(s.State)
	if s.loss == Crash {
		eventually = eventually.WithAllRoles()
	}
	for group, node := range placement.Targets(&after, eventually, orphans) {
		if isUnplaced(group) {
			successors[group] = node
		}
	}
	return successors
}

// outageReason says why a group that loses its holder would not be served. successor is the node that would take over,
// whether or not it can serve clients. outageReason returns "" if the group would be served.
func (s scenario) outageReason(g *group, successor string) string {
	if !slices.ContainsFunc(s.nodeNames, func(node string) bool { return node != s.lost && s.hasLease(node) }) {
		return "the remaining nodes would have no quorum"
	}
	unplanned := s.loss == Crash || s.loss == Drill
	switch {
	case unplanned && s.State.Paused != nil:
		return "automatic failover is paused"
	case unplanned && s.State.Nodes[g.holder].ExtendedLease != 0:
		return "failover would wait for the end of the restart-hold"
	}
	if successor != "" {
		return s.obstacle(g, g.candidate(successor))
	}
	others := slices.DeleteFunc(slices.Clone(g.ranking), func(candidate placement.Candidate) bool {
		return candidate.Node == s.lost || candidate.Node == g.holder || candidate.Cause == state.NodeExcluded
	})
	for _, candidate := range others {
		if isStandby(candidate) && !s.hasLease(candidate.Node) {
			return candidate.Node + " would have no quorum"
		}
	}
	if exclusions := Exclusions(others); exclusions != "" {
		return "no other node can take over (" + exclusions + ")"
	}
	return "no other node can take over"
}

// obstacle says why clients would not be served if a candidate took over a group. It returns "" if they would be.
func (c *cluster) obstacle(g *group, candidate placement.Candidate) string {
	node := candidate.Node
	report := c.report(node)
	if check := c.failingCheck(g.spec, node); check != "" {
		return fmt.Sprintf("check %s is failing on %s", check, node)
	}
	if _, blackholed := report.Blackholed[g.spec.Name]; blackholed {
		return "the group was unreachable when " + node + " last held it"
	}
	if reason := report.Avoided[g.spec.Name]; reason != "" {
		return node + " could not take it over last time (" + reason + ")"
	}
	for _, address := range g.spec.Addresses {
		if report.IsolatedOn[address.Interface] > 0 {
			return node + " is cut off from the network on " + address.Interface
		}
	}
	verdict := c.Probes[g.spec.Name]
	if verdict != nil && slices.Contains(verdict.FailedProbers, node) {
		// If the node cannot reach what others reach, or not even the holder itself, its own link may be at fault.
		if verdict.Result == health.HolderUnreachable || len(verdict.SuccessfulProbers) > 0 {
			return node + " may be cut off from the network on " + verdict.Address.Interface
		}
	}
	switch {
	case candidate.Refused:
		return node + " cannot serve it properly (" + candidate.Damped + ")"
	case candidate.Pending || report.Incarnation != c.State.Nodes[node].Incarnation:
		return "the health of " + node + " is not known yet"
	case report.Disk.Hangs:
		return "the disk of " + node + " is not responding"
	}
	return ""
}

// afterCrashOf returns the cluster after the crash of a node.
func (c *cluster) afterCrashOf(node string) scenario {
	return scenario{cluster: c, lost: node, loss: Crash, voters: c.State.Voters.Names}
}

// standbys counts the nodes that could take over a group and serve its clients if its holder crashed.
func (c *cluster) standbys(g *group) int {
	afterCrash := c.afterCrashOf(g.holder)
	count := g.otherNodes
	for _, candidate := range g.ranking {
		canTakeOver := isStandby(candidate) && candidate.Node != g.holder && afterCrash.hasLease(candidate.Node)
		if canTakeOver && c.obstacle(g, candidate) == "" {
			count++
		}
	}
	return count
}

// isStandby reports whether a node could hold a group, if need be after it has been given the holder's role.
func isStandby(candidate placement.Candidate) bool {
	return candidate.MayKeep || candidate.Cause == state.LacksRole
}
