package consensus

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// Leads reports whether this node is the leader and its disk lets it commit.
func (n *Node) Leads() bool {
	r := n.raft()
	return r != nil && r.State() == raft.Leader && isWritable(n.options.Disk)
}

// Leader returns the leader's name and address. Both are empty if no leader is known.
func (n *Node) Leader() (name, address string) {
	r := n.raft()
	if r == nil {
		return "", ""
	}
	leaderAddress, id := r.LeaderWithID()
	if string(id) == n.options.Name && !isWritable(n.options.Disk) {
		return "", ""
	}
	return string(id), string(leaderAddress)
}

// HasLeader reports whether this node is the leader or has had recent contact with it.
func (n *Node) HasLeader() bool {
	leader, _ := n.Leader()
	if leader == "" {
		return false
	}
	return leader == n.options.Name || time.Since(n.raft().LastContact()) < 2*heartbeatTimeout
}

// Term returns the current term, or zero before Start.
func (n *Node) Term() uint64 {
	if r := n.raft(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// Elections is notified when this node's role or the known leader changes.
func (n *Node) Elections() *loop.Topic { return &n.transport.elections }

// publishElections forwards Raft's observations to Elections until Raft stops.
func (n *Node) publishElections() {
	observations := make(chan raft.Observation, 16)
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation:
			return true
		}
		return false
	})
	n.raft().RegisterObserver(observer)
	defer n.raft().DeregisterObserver(observer)
	for {
		select {
		case <-n.transport.ctx.Done():
			return
		case <-observations:
			n.Elections().Notify()
		}
	}
}

// DisableCampaign sets whether this node refrains from requesting votes. A node must not campaign while it may have
// been removed. Its log cannot tell, because a removed node receives no more entries.
func (n *Node) DisableCampaign(disabled bool) { n.transport.campaignDisabled.Store(disabled) }

// Transfer transfers leadership to a voter. It returns when this node has stepped down or the transfer has failed.
//
// Raft refuses all commands during a transfer, and a transfer to a silent voter lasts until its timeout. Transfer therefore fails
// at once unless the voter has responded to a heartbeat or an append within the past second. Right after an election, that can
// exclude a healthy voter. Another transfer to the same voter in the same term also fails at once, unless that voter has
// acknowledged the whole log and no append is in flight.
func (n *Node) Transfer(ctx context.Context, voter string) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	server, found := n.server(voter)
	if !found {
		return fmt.Errorf("%s is not a voter", voter)
	}
	if !n.transport.contacts.respondedWithin(server.ID, heartbeatTimeout) {
		return fmt.Errorf("%s has not responded in the last %v", voter, heartbeatTimeout)
	}
	if !n.transport.contacts.beginTransfer(server.ID, n.Term(), n.raft().LastIndex()) {
		return fmt.Errorf("%s has not caught up since the last attempt", voter)
	}
	return await(ctx, n.raft().LeadershipTransferToServer(server.ID, server.Address))
}

// Reaches reports whether the last request that this node sent to a peer as its leader got a response.
func (n *Node) Reaches(peer string) bool { return n.transport.contacts.reachable(raft.ServerID(peer)) }

// SharesLog reports whether a peer has acknowledged an entry of the current term. The peer has then found no difference
// between the two logs up to that entry (Raft paper, section 5.3). The result is meaningful only on the leader.
func (n *Node) SharesLog(peer string) bool {
	return n.transport.contacts.acknowledgedTerm(raft.ServerID(peer)) == n.Term()
}
