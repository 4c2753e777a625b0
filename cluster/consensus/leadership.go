package consensus

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// Leads reports whether this node considers itself the leader. One whose disk hangs can commit nothing.
func (n *Node) Leads() bool {
	r := n.raft()
	return r != nil && r.State() == raft.Leader && !n.options.hangs()
}

// Term returns the newest term that this node knows.
func (n *Node) Term() uint64 {
	if r := n.raft(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// HasLeader reports whether this node hears a leader. A learner mostly does not while it has a lease, see learnerPause.
func (n *Node) HasLeader() bool {
	leader, _ := n.Leader()
	return leader == n.options.Name || leader != "" && time.Since(n.raft().LastContact()) < 2*heartbeat
}

// Leader returns the leader's name and address. They are empty if no leader is known.
func (n *Node) Leader() (name, address string) {
	r := n.raft()
	if r == nil {
		return "", ""
	}
	a, id := r.LeaderWithID()
	if string(id) == n.options.Name && n.options.hangs() {
		return "", ""
	}
	return string(id), string(a)
}

// transferLimit is longer than a transfer takes that succeeds.
const transferLimit = 2 * time.Second

// Transfer has another voter lead. It returns when that one has been elected, or could not be.
func (n *Node) Transfer(ctx context.Context, voter string) error {
	ctx, cancel := context.WithTimeout(ctx, transferLimit)
	defer cancel()
	for _, s := range n.configuration().Servers {
		if string(s.ID) != voter {
			continue
		}
		defer n.transport.follower(s.ID).hurry()()
		return await(ctx, n.raft().LeadershipTransferToServer(s.ID, s.Address))
	}
	return fmt.Errorf("%s is not a voter", voter)
}

// Elections tells of changes of this node's role, and of the known leader.
func (n *Node) Elections() *loop.Topic { return &n.transport.elections }

// followLeader tells of elections until the node closes.
func (n *Node) followLeader() {
	observed := make(chan raft.Observation, 16)
	observer := raft.NewObserver(observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation:
			return true
		}
		return false
	})
	n.raft().RegisterObserver(observer)
	defer n.raft().DeregisterObserver(observer)
	for led := false; ; {
		select {
		case <-n.transport.closing.Done():
			return
		case <-observed:
			leads := n.raft().State() == raft.Leader
			if led && !leads && n.View().IsLarge() {
				n.transport.CloseStreams() // Raft would keep them for ever, and their buffers take more memory than all else
			}
			led = leads
			n.transport.elections.Notify()
		}
	}
}
