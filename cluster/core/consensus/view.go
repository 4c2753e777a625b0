package consensus

import (
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// This file has what a node knows to be committed. That is usually what Raft has applied. But Raft forgets its commit index in a
// restart and learns it again only from a leader, so the view can also advance on the word of a peer or of the previous process.

// View returns the newest state that is known to be committed, as Options.Verify has passed it. After a start, that is the
// newest snapshot until a leader has sent its commit index.
func (n *Node) View() *state.State { return n.fsm.view.Load() }

// Commits is notified when the view changes.
func (n *Node) Commits() *loop.Topic { return &n.fsm.commits }

// CaughtUp reports whether the view includes every entry that was in the log at startup and has not been truncated
// since. Raft's applied index cannot tell, because it counts entries that are only queued.
func (n *Node) CaughtUp() bool { return n.View().Index >= n.log.lastChangeAtOpen() }

// Committed returns the position of the last entry that this node knows to be committed, or zero.
func (n *Node) Committed() LogPosition {
	r := n.raft()
	if r == nil {
		return LogPosition{}
	}
	index := r.CommitIndex()
	if confirmed := n.confirmed.Load(); confirmed != nil && confirmed.Index > index {
		return *confirmed
	}
	return n.PositionOf(index)
}

// ConfirmCommitted advances the view to a peer's Committed position if this log has the same entry, and therefore all
// entries before it. A restarted voter can then grant leases even if the leader has just died.
func (n *Node) ConfirmCommitted(p LogPosition) error {
	own := n.log.at(p.Index)
	sameEntry := own.index == p.Index && own.term == p.Term && !own.divergesFrom(p.Term, p.Checksum)
	if !sameEntry || p.Index <= n.View().Index {
		return nil
	}
	return n.ApplyCommitted(p.Index)
}

// ApplyCommitted advances the view to index without waiting for a leader. The caller must know that this very log is
// committed up to index, for example because this node had applied it before a planned restart.
func (n *Node) ApplyCommitted(index uint64) error {
	s, _, err := replay(n.fsm.committed.Load(), n.options.Logs, index, false)
	if err != nil {
		return err
	}
	n.confirmed.Store(new(n.PositionOf(index)))
	n.fsm.publish(s)
	return nil
}

// StateAtLogEnd returns the state after all entries in the log, committed or not, and the position of the last one.
func (n *Node) StateAtLogEnd() (*state.State, LogPosition, error) {
	last := n.LastPersisted()
	s, _, err := replay(n.fsm.committed.Load(), n.options.Logs, last.Index, false)
	return s, last, err
}

// LastPersisted returns the position of the last entry on this node's disk, and the current term.
func (n *Node) LastPersisted() LogPosition { return n.log.lastPersisted() }

// PositionOf returns the position of the entry with an index, or zero if the log does not have it.
func (n *Node) PositionOf(index uint64) LogPosition {
	entry := n.log.at(index)
	return LogPosition{Term: entry.term, Index: entry.index, Checksum: entry.checksum}
}
