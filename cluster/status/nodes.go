package status

import (
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// Liveness returns the state of each member, by name.
func Liveness(in Input) map[string]api.NodeState { return newCluster(in).nodes }

// liveness decides the state of a node. The Raft log alone is not enough: it changes only while there is a leader.
func (c *cluster) liveness(name string) api.NodeState {
	node := c.State.Nodes[name]
	heard := c.hears(name)
	switch {
	case node.Leaving:
		return api.Leaving
	case name == c.Local.Name && c.hasQuorum():
		return api.Alive
	case name == c.Local.Name:
		return api.NoLease
	case node.Live() && node.ExtendedLease != 0 && !heard:
		return api.Restarting
	case c.report(name).Stopping && (!heard || !node.Live()):
		return api.Stopped
	case heard && node.Live() && c.reachesQuorum(name) && !c.report(name).NoLease:
		return api.Alive
	case heard:
		return api.NoLease
	case !c.hasQuorum():
		return api.Unreachable
	case node.Live() && c.reachesQuorum(name) && c.isHeardByAnotherVoter(name):
		return api.Alive // Only its link to the local node is broken.
	}
	return api.Failed
}

// hears reports whether the local node receives packets from a node. A voter goes by lease renewals. A learner
// receives none, so it goes by reports, which stay current for a few seconds after their sender has died.
func (c *cluster) hears(name string) bool {
	peer := c.Peers[name]
	switch {
	case name == c.Local.Name:
		return true
	case c.Local.ReceivesRenewals:
		return peer.SinceRenewal < c.State.Profile.Lease
	}
	return peer.ReportIsCurrent && c.State.Nodes[name].Live()
}

// isReporting reports whether a node's report describes the present.
func (c *cluster) isReporting(name string) bool {
	return c.Peers[name].ReportIsCurrent && c.hears(name)
}

// isHeardByAnotherVoter reports whether a voter other than the local node confirms that it receives a node's packets.
func (c *cluster) isHeardByAnotherVoter(name string) bool {
	return slices.ContainsFunc(c.State.Voters.Names, func(voter string) bool {
		// A voter that is further along in the log may have stopped listing a node that has been declared failed. Gossip
		// settles that case, because it also probes through other members.
		isConclusive := c.report(voter).Applied <= c.State.Index || c.Peers[name].IsInGossip
		return voter != c.Local.Name && voter != name && c.isReporting(voter) && isConclusive && c.receives(voter, name)
	})
}

// receives reports whether UDP packets from one node arrive at another, as far as the receiver has said.
func (c *cluster) receives(receiver, sender string) bool {
	if receiver == c.Local.Name && !c.hears(sender) {
		return false
	}
	return !slices.Contains(c.report(receiver).UDPUnreachable, sender)
}

// connected reports whether a node can renew its lease with a voter, which takes UDP in both directions.
func (c *cluster) connected(node, voter string) bool {
	if node == voter {
		return true
	}
	return c.State.Nodes[voter].Live() && c.receives(voter, node) && c.receives(node, voter)
}

// reachesQuorum reports whether a node is connected to a majority of the voters.
func (c *cluster) reachesQuorum(node string) bool {
	voters := c.State.Voters.Names
	reached := 0
	for _, voter := range voters {
		if c.connected(node, voter) {
			reached++
		}
	}
	return reached >= state.Voters{Names: voters}.Quorum()
}

func (c *cluster) nodeStatuses() []api.NodeStatus {
	held := map[string][]string{}
	for _, name := range c.groupNames {
		holder := c.groups[name].holder
		held[holder] = append(held[holder], name)
	}
	statuses := make([]api.NodeStatus, len(c.nodeNames))
	for i, name := range c.nodeNames {
		node := c.State.Nodes[name]
		statuses[i] = api.NodeStatus{
			Name:              name,
			State:             c.nodes[name],
			Role:              string(c.State.RoleOf(name)),
			Leader:            name == c.Local.Leader,
			Address:           node.Address,
			Gossip:            node.Gossip,
			RoundTrip:         c.Peers[name].RoundTrip,
			Version:           c.Peers[name].Version,
			MaxCommandVersion: c.Peers[name].CommandVersion,
			Drained:           node.Drained,
			Stopping:          c.nodes[name] == api.Alive && c.report(name).Stopping,
			Labels:            node.Labels,
			Groups:            append([]string{}, held[name]...),
		}
	}
	return statuses
}
