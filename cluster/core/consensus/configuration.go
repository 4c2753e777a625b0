package consensus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
)

// NewestConfig returns the index of the newest configuration in this node's log, committed or not.
//
// Up to the view's index, the view is trusted instead of the log. Installing a snapshot does not truncate the log, so
// trackedLog may still name an old configuration that was never committed.
func (n *Node) NewestConfig() uint64 {
	view := n.View()
	if logged := n.log.last().lastConfig; logged > view.Index {
		return logged
	}
	return view.Voters.Index
}

// configuration returns the newest configuration, committed or not.
func (n *Node) configuration() raft.Configuration {
	return n.raft().GetConfiguration().Configuration() // never fails
}

// server looks a node up in the newest configuration.
func (n *Node) server(name string) (raft.Server, bool) {
	for _, s := range n.configuration().Servers {
		if string(s.ID) == name {
			return s, true
		}
	}
	return raft.Server{}, false
}

// Servers returns the voters and learners of the newest configuration, committed or not.
func (n *Node) Servers() map[string]state.Role {
	roles := map[string]state.Role{}
	for _, s := range n.configuration().Servers {
		roles[string(s.ID)] = state.Learner
		if s.Suffrage == raft.Voter {
			roles[string(s.ID)] = state.Voter
		}
	}
	return roles
}

// VoterNames returns the sorted voters of the newest configuration, committed or not.
func (n *Node) VoterNames() []string {
	names := voterNames(n.configuration())
	slices.Sort(names)
	return names
}

// AwaitReplication waits for at most 250 ms until the responsive voters have the leader's whole log. Call it before a change
// of the configuration, and pass the server to be changed as except, which the wait skips.
//
// A voter grants no leases while its log has an uncommitted configuration. Only one append per follower is in flight, so an
// earlier append prolongs that pause by up to a round trip. That would be the usual case, because most changes follow a
// command, after which announceCommits appends an empty entry.
func (n *Node) AwaitReplication(except string) {
	ctx, cancel := context.WithTimeout(n.transport.ctx, replicationTimeout)
	defer cancel()
	hasWholeLog := func(peer *contact) bool {
		last := n.log.last()
		// If the last entry changes the state, the empty entry that announces its commit is still to come.
		return peer.acknowledged >= last.index && peer.acknowledged > last.lastChange
	}
	contacts := &n.transport.contacts
	for _, voter := range n.VoterNames() {
		id := raft.ServerID(voter)
		// The leader sends itself no requests, so it never counts as responsive.
		isResponsive := contacts.reachable(id) && contacts.respondedWithin(id, heartbeatTimeout)
		if isResponsive && voter != except {
			_ = contacts.await(ctx, id, hasWholeLog) // A lagging voter must not prevent the change.
		}
	}
}

// AddLearner adds a server that receives the log but does not vote.
func (n *Node) AddLearner(name, address string) error {
	future := n.raft().AddNonvoter(raft.ServerID(name), n.stableAddress(name, address), 0, enqueueTimeout)
	return awaitChange("add learner", name, future)
}

// AddVoter adds a voter or promotes a learner. A promotion takes effect as soon as it is in the leader's log, so
// promoting a dead learner could cost the quorum. The learner therefore has to respond to a request first.
func (n *Node) AddVoter(name, address string) error {
	if n.Servers()[name] == state.Learner {
		if !n.Leads() {
			return fmt.Errorf("add voter %s: %w", name, state.ErrNotLeader)
		}
		ctx, cancel := context.WithTimeout(n.transport.ctx, heartbeatTimeout)
		defer cancel()
		if n.transport.contacts.awaitResponse(ctx, raft.ServerID(name), time.Now()) != nil {
			return fmt.Errorf("add voter %s: no response for %v", name, heartbeatTimeout)
		}
	}
	future := n.raft().AddVoter(raft.ServerID(name), n.stableAddress(name, address), 0, enqueueTimeout)
	return awaitChange("add voter", name, future)
}

// stableAddress returns a server's configured address, or address if the server is new. A configured address must not
// change, because the replication goroutine reads it without a lock (github.com/hashicorp/raft/issues/681).
func (n *Node) stableAddress(name, address string) raft.ServerAddress {
	if server, found := n.server(name); found {
		return server.Address
	}
	return raft.ServerAddress(address)
}

// DemoteVoter turns a voter into a learner.
func (n *Node) DemoteVoter(name string) error {
	return awaitChange("demote", name, n.raft().DemoteVoter(raft.ServerID(name), 0, enqueueTimeout))
}

// RemoveServer removes a voter or learner from the configuration.
func (n *Node) RemoveServer(name string) error {
	return awaitChange("remove server", name, n.raft().RemoveServer(raft.ServerID(name), 0, enqueueTimeout))
}
