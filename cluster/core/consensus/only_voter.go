package consensus

import "slices"

// A node that takes itself for the only voter elects itself without sending a request, so the transport cannot apply the
// [VoteGuard] to it. This file applies the guard to such a node.

// IsOnlyVoter reports whether the newest configuration in the log has no other voter than this node. It returns false
// before [Node.Start].
func (n *Node) IsOnlyVoter() bool {
	return n.raft() != nil && slices.Equal(n.VoterNames(), []string{n.options.Name})
}

// checkUnopposedVote returns an error if this node is the only voter that it knows of, and must not elect itself.
//
// The error also denies the vote to every other candidate. The node does not know which voters must respond to its query
// at startup, so a candidate may lack entries that the node has committed with a voter that is down.
func (n *Node) checkUnopposedVote(term uint64) error {
	if n.raft() == nil {
		return errMayNotCampaign
	}
	self := n.log.lastPersisted()
	self.CurrentTerm = term
	if n.IsOnlyVoter() && !n.MayVote(self) {
		return errMayNotCampaign
	}
	return nil
}

// CompareLog checks this disk against the end of a peer's log; see [VoteGuard.RolledBack] for the result.
// peerVoters are the voters according to that log.
func (n *Node) CompareLog(peerLog LogPosition, peerVoters []string) {
	if n.IsOnlyVoter() || slices.Equal(peerVoters, []string{n.options.Name}) {
		n.compareAsOnlyVoter(peerLog)
	}
}
