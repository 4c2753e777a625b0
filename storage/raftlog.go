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

// logStore is Raft's log in a bbolt file. bbolt has no checksums for its data, so each entry is written with one. It is
// checked whenever the entry is read, before Raft applies or sends it. The log has no gaps.
//
// The checksum is in the entry's Extensions, which travel with it. It covers that of the entry before, so two logs with the
// same Extensions at one entry have the same contents up to there.
type logStore struct {
	bolt   *raftboltdb.BoltStore
	path   string
	disk   *timedDisk
	voter  *voterFile
	writes *writes
	write  diskLock // serialises writers
	span   atomic.Pointer[span]
}

// span has the first and the last entry of the log. Both are 0 if it is empty.
type span struct {
	first, last uint64
	checksum    uint32 // of the last entry; 0: unknown
}

func (s *logStore) ends() (first, last uint64) { e := s.span.Load(); return e.first, e.last }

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

func (s *logStore) FirstIndex() (uint64, error) { first, _ := s.ends(); return first, nil }

func (s *logStore) LastIndex() (uint64, error) { _, last := s.ends(); return last, nil }

// GetLog implements raft.LogStore. Errors: raft.ErrLogNotFound; ErrDamaged, after which Raft's stores take no more writes.
func (s *logStore) GetLog(index uint64, l *raft.Log) error {
	if !s.has(index) {
		return raft.ErrLogNotFound
	}
	entry, err := readEntry(s.bolt, s.path, index)
	switch {
	case !s.has(index): // it was deleted meanwhile
		return raft.ErrLogNotFound
	case err != nil:
		return s.writes.fail(err)
	}
	*l = *entry
	return nil
}

func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. If there is a gap between the log and the new entries, these follow a snapshot from
// another node. The snapshot contains everything before them, so the old entries are deleted.
//
// It gives new entries their Extensions. Those from a leader have them, and must follow the last entry here.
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

// add adds the next entry. Error: it is not the one that was written, or does not follow the last one.
func (e *span) add(l *raft.Log) error {
	if !isWhole(l) {
		return fmt.Errorf("the checksum of entry %d does not match", l.Index)
	}
	if before := binary.BigEndian.Uint32(l.Extensions); before != 0 && e.checksum != 0 && before != e.checksum {
		return fmt.Errorf("entry %d was written after another entry than the one before it here", l.Index)
	}
	*e = span{cmp.Or(e.first, l.Index), l.Index, checksumOf(l)}
	return nil
}

func checksumOf(l *raft.Log) uint32 { return binary.BigEndian.Uint32(l.Extensions[4:]) }

// isWhole reports whether an entry is the one that was written.
func isWhole(l *raft.Log) bool {
	return len(l.Extensions) == 8 && bytes.Equal(l.Extensions, extensions(l, binary.BigEndian.Uint32(l.Extensions)))
}

func (s *logStore) DeleteRange(first, last uint64) error {
	return s.commit("shorten Raft's log", func() error { return s.delete(first, last) })
}

// delete removes entries at the log's start or at its end. The voter file contains an entry that the log reaches at least.
// That number must be lowered before the log's end is removed.
func (s *logStore) delete(from, to uint64) error {
	switch end := *s.span.Load(); {
	case end.last == 0:
		return nil
	case to < end.last:
		end.first = to + 1
		s.setEnds(end)
	default:
		end.last, end.checksum = from-1, 0
		if end.first < from {
			l, err := readEntry(s.bolt, s.path, end.last)
			if err != nil {
				return err
			}
			end.checksum = checksumOf(l)
		}
		s.setEnds(end)
		if err := s.voter.change(nil); err != nil {
			return err
		}
	}
	return s.bolt.DeleteRange(from, to)
}

func (s *logStore) commit(what string, write func() error) error {
	return s.writes.do(what, func() error {
		s.write.Lock()
		defer s.write.Unlock()
		return s.disk.commit(func() error { return catchDamage(s.path, write) })
	})
}

// extensions returns an entry's Extensions. The checksum covers all fields of the entry that Raft uses.
//
//	0 checksum of the entry before; 0: the log did not have it  4 CRC-32C of those bytes and the entry
func extensions(l *raft.Log, before uint32) []byte {
	head := binary.BigEndian.AppendUint32(nil, before)
	head = binary.BigEndian.AppendUint64(head, l.Index)
	head = binary.BigEndian.AppendUint64(head, l.Term)
	head = append(head, byte(l.Type))
	return binary.BigEndian.AppendUint32(head[:4:4], crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, l.Data))
}

// readEntry reads an entry that the log has, and compares it with its checksum. Error: ErrDamaged.
func readEntry(bolt *raftboltdb.BoltStore, path string, index uint64) (*raft.Log, error) {
	l := new(raft.Log)
	err := catchDamage(path, func() error { return bolt.GetLog(index, l) })
	switch {
	case errors.Is(err, ErrDamaged):
		return nil, err
	case err != nil: // also raft.ErrLogNotFound: the log should have the entry, so callers must not see that error
		return nil, damaged(path, fmt.Errorf("entry %d: %s", index, err.Error()))
	case l.Index != index || !isWhole(l):
		return nil, damaged(path, fmt.Errorf("the checksum of entry %d does not match", index))
	}
	return l, nil
}

// catchDamage returns ErrDamaged if bbolt panics or reads outside its file. bbolt does that on damaged pages, because it
// does not check them.
func catchDamage(path string, do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = damaged(path, fmt.Errorf("%v", p))
		}
	}()
	return do()
}
