package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// The voter file has four slots of one page each. Each contains the whole state as sealed text, padded with spaces. A write
// goes to two slots that are not adjacent, and the next write goes to the other two. So one sync makes a write durable, a
// damaged page loses nothing, and a loss of power during a write leaves the previous state.
const (
	voterSlot     = 4096
	voterFileSize = 4 * voterSlot
)

// voterState is what a voter has promised. A voter that forgets it may elect two leaders, or let two nodes hold an address.
type voterState struct {
	Sequence  uint64        `json:"sequence"`            // of the write; the highest one counts
	Term      uint64        `json:"term"`                // the newest that Raft knows
	VoteTerm  uint64        `json:"vote_term"`           // in which the node voted last
	Candidate []byte        `json:"candidate,omitempty"` // for whom
	Lease     time.Duration `json:"lease"`               // the longest that it grants, see Lease
	LogEnd    uint64        `json:"log_end"`             // Raft's log reaches at least to this entry
	Opened    uint64        `json:"opened,omitempty"`    // how often the file was opened
	Answered  Answered      `json:"answered,omitzero"`
}

// Answered is when a majority of the voters last answered this node, by its wall clock, and in which boot of the host. After a loss of
// power it is up to some seconds too early, since nothing is written for it alone. Only the history depends on it.
type Answered struct {
	At   time.Time `json:"at"`
	Boot string    `json:"boot"`
}

func (s voterState) marshal() ([]byte, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	room := voterSlot - len(sealLine(nil)) - len(text)
	if room < 1 {
		return nil, fmt.Errorf("a state of %d bytes is too long", len(text))
	}
	return seal(append(append(text, bytes.Repeat([]byte(" "), room-1)...), '\n')), nil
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
			newest, found = s, true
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
	write  diskLock      // serialises writers

	answered atomic.Pointer[Answered]
	state    atomic.Pointer[voterState]
}

// createVoterFile writes the state of a voter that has promised nothing. An existing file stays.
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

// openVoterFile reads the file, and writes the same state again. The previous process may have been killed between a write
// and its sync, and nobody may act on a state that the next loss of power could remove. Error: ErrDamaged.
func openVoterFile(disk *timedDisk, path string) (*voterFile, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, damaged(path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read the voter's promises: %w", err)
	}
	s, err := parseVoterFile(data)
	if err != nil {
		return nil, damaged(path, err)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("open the voter's promises: %w", err)
	}
	v := &voterFile{disk: disk, write: newDiskLock(), file: f}
	v.logEnd.Store(s.LogEnd)
	v.answered.Store(&s.Answered)
	v.state.Store(&s)
	if err := v.change(func(s *voterState) { s.Opened++ }); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return v, nil
}

// change changes the state and writes it; nil: it writes the state as it is. When change returns nil, the state is on the
// disk. After an error the new state may or may not be there. The old one stays in memory, and the next change writes to
// the same slots.
func (v *voterFile) change(change func(*voterState)) error {
	v.write.Lock()
	defer v.write.Unlock()
	next := *v.state.Load()
	if change != nil {
		change(&next)
	}
	next.Sequence++
	next.LogEnd, next.Answered = v.logEnd.Load(), *v.answered.Load()
	slot, err := next.marshal()
	if err != nil {
		return fmt.Errorf("write %s: %w", v.file.Name(), err)
	}
	first := int64(next.Sequence%2) * voterSlot
	for _, at := range []int64{first, first + voterFileSize/2} {
		if _, err := v.file.WriteAt(slot, at); err != nil {
			return fmt.Errorf("write %s: %w", v.file.Name(), err)
		}
	}
	if err := v.disk.syncData(v.file); err != nil {
		return fmt.Errorf("sync %s: %w", v.file.Name(), err)
	}
	v.state.Store(&next)
	return nil
}

// Lease returns the ceiling: the longest lease that this voter grants. It also covers each lease that the voter has granted and whose
// promise may not have expired.
func (v *voterFile) Lease() time.Duration { return v.state.Load().Lease }

// Opened returns how often a member has begun to use this data directory. So the next one knows that it is the next.
func (v *voterFile) Opened() uint64 { return v.state.Load().Opened }

// Set records the longest lease that this voter promises from now on. When it returns nil, that is on the disk. After an error it
// may or may not be there.
func (v *voterFile) Set(lease time.Duration) error {
	return v.change(func(s *voterState) { s.Lease = lease })
}

// Answered returns what SetAnswered was given last, or the disk had at the start.
func (v *voterFile) Answered() Answered { return *v.answered.Load() }

// SetAnswered notes that a majority of the voters answers now. The next write has that.
func (v *voterFile) SetAnswered(now Answered) { v.answered.Store(&now) }

// IsBehind reports whether the disk has an answer that is older than the newest one by a time.
func (v *voterFile) IsBehind(by time.Duration) bool {
	return v.Answered().At.Sub(v.state.Load().Answered.At) >= by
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

// termAndVote is Raft's term and vote in the voter file.
type termAndVote struct {
	voter  *voterFile
	writes *writes
	// voteTerm is not written before the candidate. Raft stores both, one after the other, before it votes. So one sync is
	// enough.
	voteTerm atomic.Uint64
}

var _ raft.StableStore = (*termAndVote)(nil)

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
	return fmt.Errorf("Raft's state has no number %q", key)
}

func (s *termAndVote) Set(key, value []byte) error {
	if string(key) != keyCandidate {
		return fmt.Errorf("Raft's state has no text %q", key)
	}
	return s.writes.do("write Raft's vote", func() error {
		return s.voter.change(func(v *voterState) { v.VoteTerm, v.Candidate = s.voteTerm.Load(), bytes.Clone(value) })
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
