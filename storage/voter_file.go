package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hashicorp/raft"
)

// The voter file has four slots of one page each, and each slot holds the whole state as sealed, padded text. Writes
// alternate between two pairs of non-adjacent slots. So one sync makes a write durable, a damaged page loses nothing,
// and a power loss during a write leaves the previous state.
const (
	voterSlot     = 4096
	voterFileSize = 4 * voterSlot
)

// voterState is what a voter must never forget. Otherwise it could help to elect two leaders, or cause split brain.
type voterState struct {
	Sequence   uint64        `json:"sequence"`            // increases with each write; the highest one is current
	Term       uint64        `json:"term"`                // Raft's current term
	VoteTerm   uint64        `json:"vote_term"`           // the term of the last vote
	Candidate  []byte        `json:"candidate,omitempty"` // the node that got that vote
	MaxLease   time.Duration `json:"lease"`               // see voterFile.MaxLease
	LogEnd     uint64        `json:"log_end"`             // Raft's log reaches at least to this entry
	Opened     uint64        `json:"opened,omitempty"`    // how often the file was opened
	LastQuorum LastQuorum    `json:"last_quorum,omitzero"`
	Applied    Entry         `json:"applied,omitzero"` // see voterFile.Applied
}

// Entry identifies an entry of Raft's log, and by its checksum all entries before it.
type Entry struct {
	Term     uint64 `json:"term"`
	Index    uint64 `json:"index"`
	Checksum uint64 `json:"checksum"`
}

// LastQuorum records when this node last had a quorum, by its wall clock, and in which boot. It is saved only along
// with other writes, so it may be 30 seconds early after a power loss. Only the history uses it.
type LastQuorum struct {
	At   time.Time `json:"at"`
	Boot string    `json:"boot"`
}

func (s voterState) marshal() ([]byte, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	padding := voterSlot - len(sealLine(nil)) - len(text) - len("\n")
	if padding < 0 {
		return nil, fmt.Errorf("a state of %d bytes is too long", len(text))
	}
	text = append(text, bytes.Repeat([]byte(" "), padding)...)
	return seal(append(text, '\n')), nil
}

// parseVoterFile returns the newest state that has an undamaged copy.
func parseVoterFile(data []byte) (newest voterState, err error) {
	if len(data) != voterFileSize {
		return newest, fmt.Errorf("it has %d bytes instead of %d", len(data), voterFileSize)
	}
	found := false
	for at := 0; at < len(data); at += voterSlot {
		text, err := unseal(data[at : at+voterSlot])
		var s voterState
		if err != nil || json.Unmarshal(text, &s) != nil {
			continue
		}
		if !found || s.Sequence > newest.Sequence {
			newest = s
			found = true
		}
	}
	if !found {
		return newest, errors.New("all its copies are damaged")
	}
	return newest, nil
}

// voterFile keeps a voterState on the disk. Reading never waits for a write.
type voterFile struct {
	disk   *timedDisk
	file   *os.File
	logEnd atomic.Uint64 // the end of Raft's log
	write  diskLock      // serializes writers

	lastQuorum atomic.Pointer[LastQuorum]
	applied    atomic.Pointer[Entry]
	state      atomic.Pointer[voterState]
}

// createVoterFile writes the state of a new voter, unless the file exists.
func createVoterFile(disk *timedDisk, path string) error {
	if exists(path) {
		return nil
	}
	slot, err := voterState{}.marshal()
	if err != nil {
		return err
	}
	return replaceFile(disk, path, bytes.Repeat(slot, voterFileSize/voterSlot))
}

func readVoterFile(path string) (voterState, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return voterState{}, damaged(path, err)
	}
	if err != nil {
		return voterState{}, fmt.Errorf("read the voter file: %w", err)
	}
	s, err := parseVoterFile(data)
	if err != nil {
		return voterState{}, damaged(path, err)
	}
	return s, nil
}

// openVoterFile reads the file and rewrites its state. The previous process may have been killed between a write and
// its sync, and the node must not act on state that a power loss could still undo.
func openVoterFile(disk *timedDisk, path string) (*voterFile, error) {
	s, err := readVoterFile(path)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("open the voter file: %w", err)
	}
	v := &voterFile{disk: disk, write: newDiskLock(), file: f}
	v.logEnd.Store(s.LogEnd)
	v.lastQuorum.Store(&s.LastQuorum)
	v.applied.Store(&s.Applied)
	v.state.Store(&s)
	if err := v.change(func(s *voterState) { s.Opened++ }); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	// Reading may have cached the file as one large page, all of which each write would put on the disk.
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	return v, nil
}

// flush writes the current state durably, including the log's end and the last quorum.
func (v *voterFile) flush() error { return v.change(func(*voterState) {}) }

// touch is like flush, but writes only one page, because nothing in it is new that a voter must not forget. The current pair of
// slots stays current: touch uses a slot of the other one, and skips a sequence number.
func (v *voterFile) touch() error {
	v.write.Lock()
	defer v.write.Unlock()
	next := *v.state.Load()
	stale := slotsOf(next.Sequence + 1)
	next.Sequence += 2
	return v.store(next, stale[:1])
}

// sync opens the file for writing, and syncs it.
func (v *voterFile) sync() error {
	f, err := os.OpenFile(v.file.Name(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(v.disk.overwrite(v.file, nil), f.Close())
}

// change applies a change and writes the state durably. After an error the disk may have either state; memory keeps
// the old one, and the next call writes the same slots.
func (v *voterFile) change(change func(*voterState)) error {
	v.write.Lock()
	defer v.write.Unlock()
	next := *v.state.Load()
	change(&next)
	next.Sequence++
	return v.store(next, slotsOf(next.Sequence))
}

// slotsOf returns the offsets of the pair of slots for a sequence number.
func slotsOf(sequence uint64) []int64 {
	first := int64(sequence%2) * voterSlot
	return []int64{first, first + voterFileSize/2}
}

// store writes a state at the given offsets. The caller holds the write lock.
func (v *voterFile) store(next voterState, offsets []int64) error {
	next.LogEnd = v.logEnd.Load()
	next.LastQuorum = *v.lastQuorum.Load()
	next.Applied = *v.applied.Load()
	slot, err := next.marshal()
	if err == nil {
		err = v.disk.overwrite(v.file, slot, offsets...)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", v.file.Name(), err)
	}
	v.state.Store(&next)
	return nil
}

// MaxLease returns the longest lease that this voter grants. It also covers every earlier grant that may not have
// expired.
func (v *voterFile) MaxLease() time.Duration { return v.state.Load().MaxLease }

// Opened returns how often the stores have been opened, so that a process can tell whether another ran since its
// predecessor.
func (v *voterFile) Opened() uint64 { return v.state.Load().Opened }

// SetMaxLease durably records the longest lease that this voter grants from now on. After an error, the disk may have
// either value.
func (v *voterFile) SetMaxLease(lease time.Duration) error {
	return v.change(func(s *voterState) { s.MaxLease = lease })
}

// LastQuorum returns the last value passed to SetLastQuorum, or the one on disk at startup.
func (v *voterFile) LastQuorum() LastQuorum { return *v.lastQuorum.Load() }

// SetLastQuorum records that this node has a quorum now. The value is saved with the next write.
func (v *voterFile) SetLastQuorum(now LastQuorum) { v.lastQuorum.Store(&now) }

// Applied returns the last value passed to SetApplied, or the one on disk at startup.
func (v *voterFile) Applied() Entry { return *v.applied.Load() }

// SetApplied records an entry that is known to be committed. The value is saved with the next write.
func (v *voterFile) SetApplied(entry Entry) { v.applied.Store(&entry) }

// LastQuorumIsStale reports whether the LastQuorum on disk is older than the current one by at least the given time.
func (v *voterFile) LastQuorumIsStale(by time.Duration) bool {
	return v.LastQuorum().At.Sub(v.state.Load().LastQuorum.At) >= by
}

func (v *voterFile) close() error {
	v.write.Lock()
	defer v.write.Unlock()
	return v.file.Close()
}

// The keys by which Raft stores its state.
const (
	keyTerm      = "CurrentTerm"
	keyVoteTerm  = "LastVoteTerm"
	keyCandidate = "LastVoteCand"
)

// termAndVote implements raft.StableStore with the voter file.
type termAndVote struct {
	voter  *voterFile
	writes *writeGuard
	// voteTerm is buffered until Raft sets the candidate, which it always does next, so that a vote takes one sync.
	voteTerm atomic.Uint64
}

var _ raft.StableStore = (*termAndVote)(nil)

// SetUint64 implements raft.StableStore.
func (s *termAndVote) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case keyTerm:
		return s.writes.do("write Raft's term", func() error {
			return s.voter.change(func(v *voterState) { v.Term = value })
		})
	case keyVoteTerm:
		s.voteTerm.Store(value)
		return nil
	}
	return fmt.Errorf("unknown key %q for a number in Raft's stable store", key)
}

// Set implements raft.StableStore.
func (s *termAndVote) Set(key, value []byte) error {
	if string(key) != keyCandidate {
		return fmt.Errorf("unknown key %q in Raft's stable store", key)
	}
	return s.writes.do("write Raft's vote", func() error {
		return s.voter.change(func(v *voterState) {
			v.VoteTerm = s.voteTerm.Load()
			v.Candidate = bytes.Clone(value)
		})
	})
}

// GetUint64 implements raft.StableStore.
func (s *termAndVote) GetUint64(key []byte) (uint64, error) {
	if string(key) == keyVoteTerm {
		return s.voter.state.Load().VoteTerm, nil
	}
	return s.voter.state.Load().Term, nil
}

// Get implements raft.StableStore.
func (s *termAndVote) Get([]byte) ([]byte, error) {
	return bytes.Clone(s.voter.state.Load().Candidate), nil
}
