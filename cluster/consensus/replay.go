package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"vipd/cluster/state"
)

// StateAtLogEnd returns the state after all entries in the log, committed or not. A recovery continues from it. View is
// unsuitable: after a start, it contains only the newest snapshot until a leader reports what is committed.
func (n *Node) StateAtLogEnd() (*state.State, error) {
	last, err := n.options.Logs.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("read the last index of the raft log: %w", err)
	}
	return n.replay(last)
}

// replay returns the state after an entry of the log.
func (n *Node) replay(last uint64) (*state.State, error) {
	s, logs := n.View(), n.options.Logs
	first, err := logs.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("read the first index of the raft log: %w", err)
	}
	for i := max(s.Index+1, first); i <= last; i++ {
		var l raft.Log
		if err := logs.GetLog(i, &l); err != nil {
			return nil, fmt.Errorf("read raft log entry %d: %w", i, err)
		}
		switch l.Type {
		case raft.LogCommand:
			if s, _, err = step(s, i, l.Data); err != nil {
				return nil, fmt.Errorf("apply raft log entry %d: %w", i, err)
			}
		case raft.LogConfiguration:
			s = s.WithVoters(i, voterNames(raft.DecodeConfiguration(l.Data)))
		}
	}
	return s, nil
}

// Committed returns the newest entry that Raft knows to be committed, or zero if there is none.
func (n *Node) Committed() LogPosition {
	r := n.raft()
	if r == nil {
		return LogPosition{}
	}
	at := n.log.at(r.CommitIndex())
	return LogPosition{Term: at.term, Index: at.index, Checksum: at.checksum}
}

// ConfirmUpTo records that the log is committed up to an index, as the previous process knew.
func (n *Node) ConfirmUpTo(index uint64) error {
	s, err := n.replay(index)
	if err == nil {
		n.fsm.confirm(s)
	}
	return err
}

// Confirm records that an entry is committed according to another node. If
// this log has the same entry, it also has all entries before it. So after a restart, a node need not wait for a leader
// to report the commit index. That takes a quarter of a second, or forever if the leader fails at that moment.
func (n *Node) Confirm(e LogPosition) error {
	own := n.log.at(e.Index)
	if e.Index <= n.View().Index || own.index != e.Index || own.term != e.Term || own.contradicts(e.Term, e.Checksum) {
		return nil
	}
	s, err := n.replay(e.Index)
	if err == nil {
		n.fsm.confirm(s)
	}
	return err
}
