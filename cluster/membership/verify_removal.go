package membership

import (
	"context"
	"time"

	"vipd/cluster/leader"
)

// A node without a lease and without a leader asks whether it is still a member.
const (
	removedEach  = 5 * time.Second // how often
	removedLimit = 2 * time.Second // how long it waits for an answer
)

// NoticeRemoval finds out whether the cluster removed this node while it was off or cut off. Raft does not tell a node that is no
// longer in its configuration. joining: this node was never a member.
func (m *Verifier) NoticeRemoval(ctx context.Context, leased, joining bool) {
	me := m.Self.EntryIn(m.Raft.View())
	switch {
	case m.Raft.RolledBack() != nil: // then this node asks to be removed
	case me != nil && me.Leaving:
		m.noteRemoved(true)
	case leased || m.Raft.HasLeader():
		m.asked = time.Now() // most leaders are replaced sooner than this node asks
		m.noteRemoved(false)
		m.Raft.DisableCampaign(false)
	case !joining && time.Since(m.asked) > removedEach: // after a start the view may be empty without a leader
		m.asked = time.Now()
		if absent, answered := m.askRemoved(ctx); answered { // otherwise the last answer still counts
			m.noteRemoved(absent)
			m.Raft.DisableCampaign(absent) // otherwise it would request votes for ever, and always be refused
		}
	}
}

func (m *Verifier) noteRemoved(removed bool) {
	if m.Removed.Swap(removed) != removed && removed {
		m.Log.Error("this node was removed from the cluster", "remedy", RemovedRemedy)
	}
}

// RemovedRemedy is what to do on a node that was removed from the cluster.
const RemovedRemedy = "let it in again with a token from a member: `vipctl token` there, `vipctl join -` here; or forget the cluster with `vipctl leave`"

// IsRemoved reports whether another member says that this node is no longer a member.
func (m *Verifier) IsRemoved(ctx context.Context) bool {
	absent, _ := m.askRemoved(ctx)
	return absent
}

// askRemoved asks some members, chosen at random, whether this node was removed.
func (m *Verifier) askRemoved(ctx context.Context) (absent, answered bool) {
	members := votersAndSome(m.Peers.List(), nil)
	absent, silent := m.askAll(ctx, removedLimit, members)
	return absent, len(silent) < len(members)
}

// IsOut asks the leader whether this node is out of Raft's configuration. Raft does not tell the removed node, which soon knows no leader any
// more, and asks other members then.
func (m *Verifier) IsOut(ctx context.Context) (bool, error) {
	if !m.Raft.HasLeader() {
		return m.IsRemoved(ctx), nil
	}
	limited, cancel := context.WithTimeout(ctx, removedLimit)
	defer cancel()
	answer, err := leader.CallLeader(limited, m.Proposer, "presence", presenceCall{Node: m.Self.Node}, m.Answer)
	return err == nil && !answer.Present, err
}
