package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Raft takes two logs for equal if an entry of the same index has the same term in both. That is wrong if a voter's disk
// forgot its vote, as after a restore from a backup: then two leaders may have written entries in one term. So a follower
// also compares checksums. The checksum of an entry covers all entries before it (see package storage), so one entry of each
// append is enough to find an older difference.

// checksumOf returns the checksum of an entry with these Extensions; 0: it has none.
func checksumOf(extensions []byte) uint64 {
	if len(extensions) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(extensions)
}

// contradicts reports whether another log has the entry of this position with other contents.
func (p entryInfo) contradicts(term, checksum uint64) bool {
	return p.term == term && p.checksum != 0 && checksum != 0 && p.checksum != checksum
}

// proof is what a leader says about its log, in addition to Raft's own fields.
type proof struct {
	checksum  uint64 // of the entry before the new ones; 0: unknown
	committed uint64 // the term of its newest committed entry
}

// proofIn returns the field of an append that has the proof. Raft's present protocol leaves it empty.
func proofIn(a *raft.AppendEntriesRequest) *[]byte {
	return &a.Leader //nolint:staticcheck // it is deprecated because nobody else uses it
}

// addProof puts a proof into an append. If this node has just been replaced as the leader, its log may already have another entry
// than the append was made for.
func (c *trackedLog) addProof(a *raft.AppendEntriesRequest) {
	p := proof{committed: c.at(a.LeaderCommitIndex).term}
	if before := c.at(a.PrevLogEntry); before.term == a.PrevLogTerm {
		p.checksum = before.checksum
	}
	*proofIn(a) = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, p.checksum), p.committed)
}

func proofOf(a *raft.AppendEntriesRequest) proof {
	said := *proofIn(a)
	if len(said) != 16 {
		return proof{}
	}
	return proof{binary.BigEndian.Uint64(said), binary.BigEndian.Uint64(said[8:])}
}

// difference returns the first entry of an append that this log has with other contents; 0: none.
func (c *trackedLog) difference(a *raft.AppendEntriesRequest) uint64 {
	if c.at(a.PrevLogEntry).contradicts(a.PrevLogTerm, proofOf(a).checksum) {
		return a.PrevLogEntry
	}
	for _, l := range a.Entries {
		if c.at(l.Index).contradicts(l.Term, checksumOf(l.Extensions)) {
			return l.Index
		}
	}
	return 0
}

// ErrContradicted is in the error for Disk.Contradict: this node's log has another history than the cluster's.
var ErrDiverged = errors.New("the leader's log contradicts it")

// refuses answers an append if the leader's log contradicts this one, and reports whether it does. Raft must not see that append.
//
// If the leader has committed an entry in its term, a majority has its log, so this log is wrong for ever. Until then, the
// leader may be the only node with its log, and the majority must not give up theirs. So the leader gets neither votes nor
// answers to its heartbeats, and resigns.
func (t *transport) refuses(rpc raft.RPC) bool {
	a, ok := rpc.Command.(*raft.AppendEntriesRequest)
	r := t.log.raft.Load()
	if !ok || r == nil || a.Term < r.CurrentTerm() { // Raft itself refuses a former leader
		return false
	}
	at := t.log.difference(a)
	if at == 0 {
		return false
	}
	_, leader := r.LeaderWithID()
	err := fmt.Errorf("%w: %s has another entry %d", ErrDiverged, a.ID, at)
	switch {
	case a.Term == r.CurrentTerm() && leader != "" && string(leader) != string(a.ID): // of two leaders in a term, the first counts
	case proofOf(a).committed == a.Term:
		err = t.options.Disk.Contradict(err)
	case t.rejected.Swap(a.Term) != a.Term:
		t.options.Logger.Warn("refusing the entries of a leader until a majority has them", "error", err)
	}
	rpc.Respond(nil, err)
	return true
}
