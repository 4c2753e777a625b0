package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

const (
	logFile = "raft/raft.db"

	boltLockTimeout = time.Second
	boltFirstSize   = 1 << 20 // avoids the extra sync of growing a small file
	// logReserve is the space that is allocated beyond the end of the log. It takes thousands of ordinary entries.
	logReserve = 4 << 20
)

// openLog copies Raft's log to a new file and opens that. When bbolt opens a damaged file for writing, it panics in a
// goroutine of its own, where the panic cannot be recovered. Reading and rewriting the entries avoids that. If the disk has
// no room for a copy, openLog keeps the file whose entries it has just verified, with the space that was reserved for it.
func (d *Dir) openLog(voter *voterFile, writes *writeGuard) (*logStore, error) {
	path := d.file(logFile)
	logs, err := d.readLog(*voter.state.Load(), hasValidChecksum)
	if err != nil {
		return nil, err
	}
	s := &logStore{write: newDiskLock(), path: path, disk: d.disk, voter: voter, writes: writes}
	err = d.disk.commit(func() error { return s.rewrite(logs) })
	if err != nil {
		_ = os.Remove(temporary(path)) // best effort: the next start overwrites it
	}
	if isFull(err) && exists(path) {
		err = d.disk.commit(func() error { return s.reopen(logs) })
	}
	if err != nil {
		return nil, fmt.Errorf("rewrite Raft's log: %w", err)
	}
	return s, nil
}

// isFull reports whether a write has failed for lack of space. bbolt passes on some errors only as text.
func isFull(err error) bool {
	text := fmt.Sprint(err)
	return strings.Contains(text, unix.ENOSPC.Error()) || strings.Contains(text, unix.EDQUOT.Error())
}

// reopen opens the log's existing file, which has these entries.
func (s *logStore) reopen(logs []*raft.Log) (err error) {
	var ends span
	for _, l := range logs {
		if err := ends.add(l); err != nil {
			return damaged(s.path, err)
		}
	}
	s.setEnds(ends)
	s.bolt, err = openBolt(s.path)
	return err
}

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{
		Timeout:         boltLockTimeout,
		NoFreelistSync:  true, // bbolt rebuilds the list when it opens the file
		FreelistType:    bbolt.FreelistMapType,
		InitialMmapSize: boltFirstSize,
	}})
}

// readLog returns all entries of the log, and checks that the voter file is consistent with them. Raft writes a term before
// any entry of that term.
//
// The log is created before the identity, so a missing log is damage if the node has an identity.
func (d *Dir) readLog(voter voterState, isIntact func(*raft.Log) bool) (logs []*raft.Log, err error) {
	path := d.file(logFile)
	if exists(path) || exists(d.file("identity")) {
		if logs, err = readEntries(path, isIntact); err != nil {
			return nil, err
		}
	}
	last := new(raft.Log)
	if len(logs) > 0 {
		last = logs[len(logs)-1]
	}
	switch {
	case last.Index < voter.LogEnd:
		return nil, damaged(path, fmt.Errorf("it ends with entry %d, but once had entry %d", last.Index, voter.LogEnd))
	case last.Term > voter.Term:
		return nil, damaged(d.file("voter"),
			fmt.Errorf("its term is %d, but Raft's log has an entry of term %d", voter.Term, last.Term))
	}
	return logs, nil
}

// readEntries returns all entries in a log's file, or an error that wraps ErrDamaged.
func readEntries(path string, isIntact func(*raft.Log) bool) (logs []*raft.Log, err error) {
	if err := checkMetaPages(path); err != nil {
		return nil, damaged(path, err)
	}
	err = catchDamage(path, func() error {
		bolt, err := raftboltdb.New(raftboltdb.Options{
			Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: boltLockTimeout},
		})
		if err != nil {
			return fmt.Errorf("open %s: %w", path, err)
		}
		defer bolt.Close()
		first, err1 := bolt.FirstIndex()
		last, err2 := bolt.LastIndex()
		if err := errors.Join(err1, err2); err != nil || last == 0 {
			return err
		}
		for i := first; i <= last; i++ {
			l, err := readEntry(bolt, path, i, isIntact)
			if err != nil {
				return err
			}
			logs = append(logs, l)
		}
		return nil
	})
	return logs, err
}

// rewrite replaces the log's file with one that has these entries, and opens it.
func (s *logStore) rewrite(logs []*raft.Log) (err error) {
	name := temporary(s.path)
	if err := os.RemoveAll(name); err != nil {
		return err
	}
	s.bolt, err = openBolt(name)
	if err != nil {
		return err
	}
	s.setEnds(span{})
	if len(logs) > 0 {
		err = s.append(logs)
	}
	// Writing the content again allocates the blocks of the sparse file, so that later syncs need not.
	data, readErr := os.ReadFile(name)
	err = errors.Join(err, readErr)
	if err == nil {
		err = s.disk.writeFile(name, data)
	}
	if err == nil {
		err = s.disk.reserve(name, int64(len(data))+logReserve)
		if isFull(err) && !exists(s.path) {
			err = nil // There is no older file whose reserve would be worth keeping.
		}
	}
	if err == nil {
		err = os.Rename(name, s.path)
	}
	if err != nil {
		return errors.Join(err, s.bolt.Close())
	}
	return nil
}

// Offsets in a bbolt meta page. The checksum is the FNV-1a hash of the bytes from metaStart up to it.
const (
	metaStart       = 16 // follows the page header
	metaPageSize    = 24
	metaPagesInUse  = 56
	metaTransaction = 64
	metaChecksum    = 72
	metaEnd         = 80
)

// checkMetaPages verifies bbolt's two meta pages. If one is damaged, bbolt silently uses the other, which may be from
// the previous transaction. A crash does not damage a meta page, because its fields fit into one sector.
func checkMetaPages(path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	offset := 0
	var transactions [2]uint64
	for i := range transactions {
		if len(file) < offset+metaEnd {
			return errors.New("it is truncated")
		}
		meta := file[offset:]
		sum := fnv.New64a()
		sum.Write(meta[metaStart:metaChecksum])
		if binary.NativeEndian.Uint64(meta[metaChecksum:]) != sum.Sum64() {
			return fmt.Errorf("the checksum of meta page %d does not match", i)
		}
		pageSize := int(binary.NativeEndian.Uint32(meta[metaPageSize:]))
		if used := binary.NativeEndian.Uint64(meta[metaPagesInUse:]) * uint64(pageSize); used > uint64(len(file)) {
			return fmt.Errorf("it has only %d of %d bytes", len(file), used)
		}
		transactions[i] = binary.NativeEndian.Uint64(meta[metaTransaction:])
		offset = pageSize
	}
	if a, b := transactions[0], transactions[1]; a+1 != b && b+1 != a {
		return fmt.Errorf("its meta pages are from transactions %d and %d, which are not consecutive", a, b)
	}
	return nil
}
