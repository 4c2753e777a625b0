package consensus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// configuration returns Raft's newest configuration, committed or not.
func (n *Node) configuration() raft.Configuration {
	return n.raft().GetConfiguration().Configuration() // never fails
}

// Servers returns the members of Raft's newest configuration, committed or not: voters and learners.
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

// VoterNames returns the voters of Raft's newest configuration, committed or not, sorted.
func (n *Node) VoterNames() []string {
	names := voterNames(n.configuration())
	slices.Sort(names)
	return names
}

// AddLearner adds a member that receives the log but does not vote.
func (n *Node) AddLearner(name, address string) error {
	return n.add("add learner", n.raft().AddNonvoter, name, address)
}

// AddVoter makes a member a voter. The address is only used for a new member.
//
// A learner has to answer first, and is treated like a voter from then on. Raft counts it for the leader's majority at once, and would
// otherwise take it for silent: its last heartbeat may be seconds old.
func (n *Node) AddVoter(name, address string) error {
	if n.Servers()[name] == state.Learner {
		f := n.transport.follower(raft.ServerID(name))
		defer f.hurry()()
		if err := n.awaitAnswer(f); err != nil {
			return fmt.Errorf("add voter %s: %w", name, err)
		}
	}
	return n.add("add voter", n.raft().AddVoter, name, address)
}

// awaitAnswer returns when a follower has answered a request from now on.
func (n *Node) awaitAnswer(f *follower) error {
	ctx, cancel := context.WithTimeout(n.transport.closing, heartbeat)
	defer cancel()
	for began := time.Now(); f.known().asked.Before(began); {
		switch {
		case !n.Leads():
			return state.ErrNotLeader
		case !loop.Sleep(ctx, time.Millisecond):
			return fmt.Errorf("it has not answered for %v", heartbeat)
		}
	}
	return nil
}

// add adds a member, or changes whether it votes. The address in the configuration must not change while the server is a
// member: the leader would write a value that its replication goroutine reads without a lock
// (github.com/hashicorp/raft/issues/681).
func (n *Node) add(what string, do func(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture, name, address string) error {
	at := raft.ServerAddress(address)
	for _, s := range n.configuration().Servers {
		if s.ID == raft.ServerID(name) {
			at = s.Address
		}
	}
	return wrapChange(what, name, do(raft.ServerID(name), at, 0, enqueueLimit))
}

// DemoteVoter makes a voter a learner.
func (n *Node) DemoteVoter(name string) error {
	return wrapChange("demote", name, n.raft().DemoteVoter(raft.ServerID(name), 0, enqueueLimit))
}

// RemoveServer removes a member from the configuration.
func (n *Node) RemoveServer(name string) error {
	return wrapChange("remove server", name, n.raft().RemoveServer(raft.ServerID(name), 0, enqueueLimit))
}

func wrapChange(what, name string, f raft.IndexFuture) error {
	if err := f.Error(); err != nil {
		return fmt.Errorf("%s %s: %w", what, name, leaderError(err))
	}
	return nil
}
