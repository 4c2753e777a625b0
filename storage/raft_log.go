package storage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// logStore is Raft's log in a bbolt file, without gaps. bbolt does not checksum its data, so each entry carries a
// checksum that is verified on every read.
//
// The checksum is stored in the entry's Extensions and replicated with it. It covers the previous entry's checksum, so
// two logs with equal Extensions at one index are equal up to there.
type logStore struct {
	bolt   *raftboltdb.BoltStore
	path   string
	disk   *timedDisk
	voter  *voterFile
	writes *writeGuard
	write  diskLock // serializes writers
	span   atomic.Pointer[span]
}

// span holds the indexes of the first and last entries. Both are zero if the log is empty.
type span struct {
	first, last uint64
	checksum    uint32 // of the last entry, or zero if unknown
}

// ends returns the indexes of the first and last entries, or zeros if the log is empty.
func (s *logStore) ends() (first, last uint64) {
	e := s.span.Load()
	return e.first, e.last
}

func (s *logStore) setEnds(e span) {
	if e.first > e.last {
		e = span{}
	}
	s.span.Store(&e)
	s.voter.logEnd.Store(e.last)
}

func (s *logStore) has(index uint64) bool {
	first, last := s.ends()
	return last != 0 && first <= index && index <= last
}

// FirstIndex implements raft.LogStore.
func (s *logStore) FirstIndex() (uint64, error) { return s.span.Load().first, nil }

// LastIndex implements raft.LogStore.
func (s *logStore) LastIndex() (uint64, error) { return s.span.Load().last, nil }

// GetLog implements raft.LogStore. If it detects damage, it returns ErrDamaged and the stores refuse all further
// writes.
func (s *logStore) GetLog(index uint64, l *raft.Log) error {
	if !s.has(index) {
		return raft.ErrLogNotFound
	}
	entry, err := readEntry(s.bolt, s.path, index, hasValidChecksum)
	switch {
	case !s.has(index): // it was deleted meanwhile
		return raft.ErrLogNotFound
	case err != nil:
		return s.writes.fail(err)
	}
	*l = *entry
	return nil
}

// StoreLog implements raft.LogStore.
func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. A gap before the new entries means that they follow a snapshot from the leader,
// which covers the old entries, so those are deleted.
//
// New entries get their checksum here. Replicated ones already have it, and must continue this log's chain.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	return s.commit("write Raft's log", func() error {
		if first, last := s.ends(); last != 0 && logs[0].Index > last+1 {
			if err := s.delete(first, last); err != nil {
				return err
			}
		}
		return s.append(logs)
	})
}

// append writes entries after the last one.
func (s *logStore) append(logs []*raft.Log) error {
	end := *s.span.Load()
	for _, l := range logs {
		if len(l.Extensions) == 0 {
			l.Extensions = extensions(l, end.checksum)
		}
		if err := end.add(l); err != nil {
			return damaged(s.path, err)
		}
	}
	if err := s.bolt.StoreLogs(logs); err != nil {
		return err
	}
	s.setEnds(end)
	return nil
}

// add extends the span by an entry. It fails if the entry is corrupt or does not continue the chain.
func (e *span) add(l *raft.Log) error {
	if !hasValidChecksum(l) {
		return fmt.Errorf("the checksum of entry %d does not match", l.Index)
	}
	previous := binary.BigEndian.Uint32(l.Extensions)
	bothKnown := previous != 0 && e.checksum != 0
	if bothKnown && previous != e.checksum {
		return fmt.Errorf("entry %d does not continue the checksum chain of this log", l.Index)
	}
	*e = span{first: cmp.Or(e.first, l.Index), last: l.Index, checksum: checksumOf(l)}
	return nil
}

func checksumOf(l *raft.Log) uint32 { return binary.BigEndian.Uint32(l.Extensions[4:]) }

// hasValidChecksum reports whether an entry matches its checksum.
func hasValidChecksum(l *raft.Log) bool {
	return len(l.Extensions) == 8 && bytes.Equal(l.Extensions, extensions(l, binary.BigEndian.Uint32(l.Extensions)))
}

// DeleteRange implements raft.LogStore.
func (s *logStore) DeleteRange(first, last uint64) error {
	return s.commit("delete entries of Raft's log", func() error { return s.delete(first, last) })
}

// delete removes a prefix or a suffix of the log. The voter file has a lower bound for the log's last index, which
// must be lowered before a suffix is removed.
func (s *logStore) delete(from, to uint64) error {
	end := *s.span.Load()
	switch {
	case end.last == 0: // the log is empty
		return nil
	case to < end.last: // a prefix
		end.first = to + 1
		s.setEnds(end)
	default: // a suffix, or everything
		end.last = from - 1
		end.checksum = 0
		if end.first < from {
			l, err := readEntry(s.bolt, s.path, end.last, hasValidChecksum)
			if err != nil {
				return err
			}
			end.checksum = checksumOf(l)
		}
		s.setEnds(end)
		if err := s.voter.flush(); err != nil {
			return err
		}
	}
	return s.bolt.DeleteRange(from, to)
}

// commit runs a bbolt transaction: one at a time, timed, and only if no earlier write has failed.
func (s *logStore) commit(what string, write func() error) error {
	return s.writes.do(what, func() error {
		s.write.Lock()
		defer s.write.Unlock()
		return s.disk.commit(func() error { return catchDamage(s.path, write) })
	})
}

// extensions returns an entry's Extensions, given the checksum of the previous entry. The layout, big-endian, is:
//
//	bytes 0-3  the previous entry's checksum, or 0 if the log did not have that entry
//	bytes 4-7  CRC-32C of bytes 0-3 and of the entry's index, term, type and data
func extensions(l *raft.Log, previous uint32) []byte {
	head := binary.BigEndian.AppendUint32(nil, previous)
	head = binary.BigEndian.AppendUint64(head, l.Index)
	head = binary.BigEndian.AppendUint64(head, l.Term)
	head = append(head, byte(l.Type))
	checksum := crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, l.Data)
	return binary.BigEndian.AppendUint32(head[:4:4], checksum)
}

// readEntry reads an entry that the log must have, and verifies it. Any failure wraps ErrDamaged.
func readEntry(bolt *raftboltdb.BoltStore, path string, index uint64, isIntact func(*raft.Log) bool) (*raft.Log, error) {
	l := new(raft.Log)
	err := catchDamage(path, func() error { return bolt.GetLog(index, l) })
	switch {
	case errors.Is(err, ErrDamaged):
		return nil, err
	case err != nil: // not wrapped, so that Raft does not mistake a lost entry for a compacted one
		return nil, damaged(path, fmt.Errorf("entry %d: %s", index, err.Error()))
	case l.Index != index || !isIntact(l):
		return nil, damaged(path, fmt.Errorf("the checksum of entry %d does not match", index))
	}
	return l, nil
}

// catchDamage converts a panic or memory fault in bbolt, which does not validate its pages, to ErrDamaged.
func catchDamage(path string, do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = damaged(path, fmt.Errorf("%v", p))
		}
	}()
	return do()
}
