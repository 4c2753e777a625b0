package consensus

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// keyTerm is the key under which hashicorp/raft stores its term.
var keyTerm = []byte("CurrentTerm")

// End describes the end of a node's log.
type LogPosition struct {
	Term        uint64 `json:"term,omitempty"` // of the newest entry
	Index       uint64 `json:"index,omitempty"`
	CurrentTerm uint64 `json:"known,omitempty"` // the newest term that the node knows
	// Checksum covers the log up to the newest entry; 0: unknown. Only Committed provides it.
	Checksum uint64 `json:"checksum,omitempty"`
}

// HasLost reports whether the disk has lost entries or a term since its end was then. An entry may have been replaced by
// one with a newer term, and a snapshot may have replaced entries. Neither makes a log shorter.
func (e LogPosition) HasLost(then LogPosition) bool {
	return e.CurrentTerm < then.CurrentTerm || e.Index < then.Index && e.Term <= then.Term
}

// IsNewer reports whether a log that ends here is newer than another one, by Raft's rule.
func (e LogPosition) IsNewer(than LogPosition) bool {
	return e.Term > than.Term || e.Term == than.Term && e.Index > than.Index
}

// NewestEnd returns the later of two log ends, with the higher Known of both.
func Newest(a, b LogPosition) LogPosition {
	known := max(a.CurrentTerm, b.CurrentTerm)
	if b.IsNewer(a) {
		a = b
	}
	a.CurrentTerm = known
	return a
}

// LogEnd returns the term and index of the newest entry in this node's log.
func (n *Node) LogEnd() (term, index uint64) {
	end := n.log.disk()
	return end.Term, end.Index
}

// Disk returns what is on this node's disk.
func (n *Node) LastPersisted() LogPosition { return n.log.disk() }

// disk returns what is on the disk, as far as Raft has to know it.
func (c *trackedLog) disk() LogPosition {
	end, r := c.end(), c.raft.Load()
	switch {
	case r == nil:
		return LogPosition{Term: end.term, Index: end.index}
	case end.index == 0:
		return LogPosition{Index: r.LastIndex(), CurrentTerm: r.CurrentTerm()}
	}
	return LogPosition{Term: end.term, Index: end.index, CurrentTerm: r.CurrentTerm()}
}

// EndOf reads the end of a log that no Raft is running on.
func ReadLastPosition(o Options) (LogPosition, error) {
	var e LogPosition
	last, err := o.Logs.LastIndex()
	if err != nil {
		return e, fmt.Errorf("read the last index of the raft log: %w", err)
	}
	if e.CurrentTerm, err = o.Stable.GetUint64(keyTerm); err != nil {
		return e, fmt.Errorf("read raft's term: %w", err)
	}
	var l raft.Log
	if err := o.Logs.GetLog(last, &l); err == nil {
		e.Term, e.Index = l.Term, l.Index
	} else if !errors.Is(err, raft.ErrLogNotFound) {
		return e, fmt.Errorf("read raft log entry %d: %w", last, err)
	}
	snapshots, err := o.Snapshots.List()
	if err != nil {
		return e, fmt.Errorf("list snapshots: %w", err)
	}
	if len(snapshots) > 0 && snapshots[0].Index > e.Index {
		e.Term, e.Index = snapshots[0].Term, snapshots[0].Index
	}
	return e, nil
}
