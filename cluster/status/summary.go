package status

import (
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// level returns the overall verdict.
func (c *cluster) level(conditions condition.List) api.Level {
	// A daemon that has just started is unknown at first, but critical if it stays without a quorum.
	isLasting := func(problem condition.Condition) bool { return c.Now.Sub(problem.Since) > electionTime }
	isStarting := c.Local.CatchingUp && !slices.ContainsFunc(conditions.WithCode(condition.NoQuorum), isLasting)
	switch {
	case c.Local.Cluster == "" || isStarting:
		return api.Unknown
	case len(conditions.AtLeast(condition.Critical)) > 0:
		return api.Critical
	case len(c.groupsIn(api.GroupUnknown)) > 0:
		return api.Unknown
	case len(conditions.AtLeast(condition.Warning)) > 0:
		return api.Warning
	}
	return api.OK
}

// summary states the condition of the cluster: first which nodes have failed, then whether clients are served, and then
// whether they would be after a further failure.
func (c *cluster) summary(conditions condition.List, tolerance *api.FaultTolerance) string {
	self := c.Local.Name
	switch {
	case c.Local.Cluster == "":
		return self + " is not a member of a cluster yet."
	case c.State == nil:
		return self + " is not taking part in its cluster, so it serves no virtual IPs."
	case !c.hasQuorum() && len(c.fallbackGroups()) > 0:
		return self + " has no quorum, so it serves only the groups that fall back to VRRP."
	case !c.hasQuorum() && c.State.Nodes[self].IsWitness():
		return "The witness " + self + " has no quorum, so it cannot tell whether any host serves the virtual IPs."
	case !c.hasQuorum():
		return self + " has no quorum, so it serves no virtual IPs and cannot tell whether another node does."
	case c.Local.CatchingUp:
		return self + " has just started and does not have the current state of the cluster yet."
	case len(c.groupNames) == 0:
		return "The cluster is running, but has no groups yet."
	}
	var sentences []string
	if failed := nodesWith(conditions, condition.NodeFailed); len(failed) > 0 {
		sentences = append(sentences, condition.Enumerate(failed)+plural(failed, " has", " have")+" failed.")
	}
	sentences = append(sentences, c.serviceSentences()...)
	if rehearsed := nodesWith(conditions, condition.Drill); len(rehearsed) > 0 {
		sentences = append(sentences, "A drill is rehearsing the failure of "+rehearsed[0]+".")
	} else if c.report(self).Disk.Hangs {
		sentences = append(sentences,
			"The disk of "+self+" does not work, so ask another node whether the cluster would survive a failure.")
	} else if sentence := toleranceSentence(tolerance); sentence != "" {
		sentences = append(sentences, sentence)
	}
	if sentence := c.untestedSentence(); sentence != "" {
		sentences = append(sentences, sentence)
	}
	return strings.Join(sentences, " ")
}

// untestedSentence qualifies the claim that groups are served, if some of them have no service check.
func (c *cluster) untestedSentence() string {
	untested := slices.DeleteFunc(c.groupsIn(api.GroupServing), func(name string) bool {
		return len(c.State.ServiceChecks(c.groups[name].spec)) > 0
	})
	switch {
	case len(untested) == 0:
		return ""
	case len(untested) < len(c.groupNames):
		return "Only the address of " + condition.Enumerate(untested) + " was tested, not the service."
	}
	return plural(untested, "Only the address was tested, not the service.", "Only the addresses were tested, not the services.")
}

// serviceSentences says which groups are not known to be served, the worst first.
func (c *cluster) serviceSentences() (sentences []string) {
	if len(c.groupNames) == 1 {
		return []string{c.groupSummary(c.groups[c.groupNames[0]])}
	}
	for _, row := range []struct {
		state  api.GroupState
		format string
	}{
		{api.GroupDown, "No node is serving %s."},
		{api.GroupUnreachable, "Clients cannot reach %s."},
		{api.GroupDegraded, "A health check is failing on the holder of %s."},
		{api.GroupUnknown, "It is unknown whether any node is serving %s."},
		{api.GroupUnverified, "It is not verified that clients can reach %s."},
		{api.GroupBackup, "A VRRP router outside the cluster is master of %s."},
	} {
		if groups := c.groupsIn(row.state); len(groups) > 0 {
			sentences = append(sentences, fmt.Sprintf(row.format, condition.Enumerate(groups)))
		}
	}
	switch serving := len(c.groupsIn(api.GroupServing)); {
	case serving == len(c.groupNames):
		sentences = append(sentences, fmt.Sprintf("All %d groups are served.", serving))
	case serving == 1:
		sentences = append(sentences, "The other group is served.")
	case serving > 1:
		sentences = append(sentences, fmt.Sprintf("The other %d groups are served.", serving))
	}
	return sentences
}

// groupSummary states the state of one group.
func (c *cluster) groupSummary(g *group) string {
	name := g.spec.Name
	switch g.state {
	case api.GroupServing:
		return fmt.Sprintf("%s is served by %s.", name, g.holder)
	case api.GroupBackup:
		return fmt.Sprintf("%s is the VRRP backup for %s, whose master is a router outside the cluster.", g.holder, name)
	case api.GroupUnverified:
		return fmt.Sprintf("%s is on %s, but it is not verified that clients can reach it.", name, g.holder)
	case api.GroupDegraded:
		return fmt.Sprintf("%s is on %s, but a health check is failing there.", name, g.holder)
	case api.GroupUnreachable:
		return fmt.Sprintf("Clients cannot reach %s on %s.", name, g.holder)
	case api.GroupDown:
		return fmt.Sprintf("No node is serving %s.", name)
	}
	if !c.hasQuorum() && c.State.Nodes[c.Local.Name].IsWitness() {
		return fmt.Sprintf("The witness %s has no quorum, so it cannot tell whether any host serves %s.", c.Local.Name, name)
	}
	if !c.hasQuorum() {
		return fmt.Sprintf("%s has no quorum, so it does not serve %s and cannot tell whether another node does.",
			c.Local.Name, name)
	}
	return fmt.Sprintf("It is unknown whether any node is serving %s.", name)
}

func toleranceSentence(tolerance *api.FaultTolerance) string {
	var critical []string
	for _, outage := range tolerance.Outages {
		critical = append(critical, outage.Node)
	}
	switch critical = slices.Compact(critical); {
	case len(critical) > 0:
		return "A failure of " + condition.Alternatives(critical) + " would cause an outage."
	case tolerance.Nodes == 1:
		return "One node can fail without an outage."
	case tolerance.Nodes > 1:
		return fmt.Sprintf("Any %d nodes can fail without an outage.", tolerance.Nodes)
	}
	return ""
}

func (c *cluster) groupsIn(state api.GroupState) []string {
	return slices.DeleteFunc(slices.Clone(c.groupNames), func(name string) bool { return c.groups[name].state != state })
}

// nodesWith returns the nodes that have a condition, sorted.
func nodesWith(conditions condition.List, code condition.Code) (nodes []string) {
	for _, problem := range conditions {
		if problem.Code == code {
			nodes = append(nodes, problem.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func plural(names []string, one, several string) string {
	if len(names) == 1 {
		return one
	}
	return several
}
