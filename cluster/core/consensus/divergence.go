package consensus

import (
	"encoding/binary"
	"errors"

	"github.com/hashicorp/raft"
)

// ErrDiverged reports that this node's log and the leader's have different entries with the same index and term,
// or that the leader's log lacks an entry that this node has applied.
//
// Raft considers that impossible, but it happens when a voter forgets its vote, for example after a restore from a
// backup, and helps to elect a second leader in one term. Followers therefore compare checksums too. An entry's
// checksum covers all entries before it (see package storage), so one comparison finds any earlier difference.
var ErrDiverged = errors.New("the log has diverged from the leader's")

// checksumOf returns the checksum that package storage keeps in an entry's Extensions, or zero if there is none.
func checksumOf(entry *raft.Log) uint64 {
	if len(entry.Extensions) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(entry.Extensions)
}

// proof is what a leader adds to each append so that followers can detect divergence.
type proof struct {
	prevChecksum uint64 // of the entry before the new ones; zero if unknown
	commitTerm   uint64 // of the leader's last committed entry
}

// proofField returns the field of an append that carries the proof. Raft's current protocol does not read it.
func proofField(args *raft.AppendEntriesRequest) *[]byte {
	return &args.Leader //nolint:staticcheck // deprecated, and therefore free to use
}

func (p proof) attachTo(args *raft.AppendEntriesRequest) {
	data := binary.BigEndian.AppendUint64(nil, p.prevChecksum)
	*proofField(args) = binary.BigEndian.AppendUint64(data, p.commitTerm)
}

// proofOf returns the proof in an append, or the zero proof if there is none.
func proofOf(args *raft.AppendEntriesRequest) proof {
	data := *proofField(args)
	if len(data) != 16 {
		return proof{}
	}
	return proof{prevChecksum: binary.BigEndian.Uint64(data), commitTerm: binary.BigEndian.Uint64(data[8:])}
}
