package consensus

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// keyTerm is the key under which hashicorp/raft stores its current term.
var keyTerm = []byte("CurrentTerm")

// LogPosition identifies the last entry of a log, together with the node's current term.
type LogPosition struct {
	Term        uint64 `json:"term,omitempty"` // of the entry
	Index       uint64 `json:"index,omitempty"`
	CurrentTerm uint64 `json:"current_term,omitempty"`
	// Checksum covers the log up to the entry. Only Node.Committed and Node.PositionOf set it.
	Checksum uint64 `json:"checksum,omitempty"`
}

// hasLost reports whether a disk at position p has lost entries or a term since it was at an earlier position.
// A log that was truncated by the leader of a newer term has lost nothing.
func (p LogPosition) hasLost(earlier LogPosition) bool {
	lostEntries := p.Index < earlier.Index && p.Term <= earlier.Term
	return lostEntries || p.CurrentTerm < earlier.CurrentTerm
}

// IsNewer reports whether a log that ends at p is more up to date than another (Raft paper, section 5.4.1).
func (p LogPosition) IsNewer(other LogPosition) bool {
	if p.Term != other.Term {
		return p.Term > other.Term
	}
	return p.Index > other.Index
}

// Newest returns the more up-to-date of two positions, with the higher CurrentTerm of the two.
func Newest(a, b LogPosition) LogPosition {
	newest := a
	if b.IsNewer(a) {
		newest = b
	}
	newest.CurrentTerm = max(a.CurrentTerm, b.CurrentTerm)
	return newest
}

// ReadLastPosition returns the position of the last entry or snapshot in the stores. Raft must not be running on them.
func ReadLastPosition(o Options) (LogPosition, error) {
	currentTerm, err := o.Stable.GetUint64(keyTerm)
	if err != nil {
		return LogPosition{}, fmt.Errorf("read raft's term: %w", err)
	}
	_, last, err := logRange(o.Logs)
	if err != nil {
		return LogPosition{}, err
	}
	var entry raft.Log
	if err := o.Logs.GetLog(last, &entry); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return LogPosition{}, fmt.Errorf("read raft log entry %d: %w", last, err)
	}
	snapshots, err := o.Snapshots.List()
	if err != nil {
		return LogPosition{}, fmt.Errorf("list snapshots: %w", err)
	}
	if len(snapshots) > 0 && snapshots[0].Index > entry.Index {
		return LogPosition{Term: snapshots[0].Term, Index: snapshots[0].Index, CurrentTerm: currentTerm}, nil
	}
	return LogPosition{Term: entry.Term, Index: entry.Index, CurrentTerm: currentTerm}, nil
}
