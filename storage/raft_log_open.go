package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

const (
	boltLockTimeout = time.Second
	boltFirstSize   = 1 << 20 // avoids the extra sync of growing a small file
)

// openLog copies Raft's log to a new file and opens that. When bbolt opens a damaged file for writing, it panics in a
// goroutine of its own, where the panic cannot be recovered. Reading and rewriting the entries avoids that.
//
// The log is created before the identity, so a missing log is damage if the node has an identity.
func (d *Dir) openLog(voter *voterFile, writes *writes) (*logStore, error) {
	path := filepath.Join(d.file("raft"), "raft.db")
	var logs []*raft.Log
	if exists(path) || exists(d.file("identity")) {
		var err error
		if logs, err = readLog(path); err != nil {
			return nil, err
		}
	}
	if err := voter.checkLog(path, logs); err != nil {
		return nil, err
	}
	s := &logStore{write: newDiskLock(), path: path, disk: d.disk, voter: voter, writes: writes}
	if err := d.disk.commit(func() error { return s.rewrite(logs) }); err != nil {
		_ = os.Remove(temporary(path)) // best effort: the next start overwrites it
		return nil, fmt.Errorf("rewrite Raft's log: %w", err)
	}
	return s, nil
}

// checkLog checks that the log and the voter file are consistent. Raft writes a term before any entry of that term.
func (v *voterFile) checkLog(path string, logs []*raft.Log) error {
	s, last := v.state.Load(), new(raft.Log)
	if len(logs) > 0 {
		last = logs[len(logs)-1]
	}
	switch {
	case last.Index < s.LogEnd:
		return damaged(path, fmt.Errorf("it ends with entry %d, and had entry %d", last.Index, s.LogEnd))
	case last.Term > s.Term:
		return damaged(v.file.Name(), fmt.Errorf("Raft's log has an entry of term %d, and the newest term here is %d", last.Term, s.Term))
	}
	return nil
}

// readLog returns all entries of a log, or an error that wraps ErrDamaged.
func readLog(path string) (logs []*raft.Log, err error) {
	if err := checkRoots(path); err != nil {
		return nil, damaged(path, err)
	}
	err = catchDamage(path, func() error {
		bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: boltLockTimeout}})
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
			l, err := readEntry(bolt, path, i)
			if err != nil {
				return err
			}
			logs = append(logs, l)
		}
		return nil
	})
	return logs, err
}

// rewrite replaces the log's file by one with these entries, and opens it.
func (s *logStore) rewrite(logs []*raft.Log) (err error) {
	name := temporary(s.path)
	if err := os.RemoveAll(name); err != nil {
		return err
	}
	s.bolt, err = raftboltdb.New(raftboltdb.Options{Path: name, BoltOptions: &bbolt.Options{
		Timeout:         boltLockTimeout,
		NoFreelistSync:  true, // bbolt rebuilds the list when it opens the file
		FreelistType:    bbolt.FreelistMapType,
		InitialMmapSize: boltFirstSize,
	}})
	if err != nil {
		return err
	}
	s.setEnds(span{})
	if len(logs) > 0 {
		err = s.append(logs)
	}
	// Writing the content again allocates the blocks of the sparse file, so that later syncs need not.
	data, readErr := os.ReadFile(name)
	if err = errors.Join(err, readErr); err == nil {
		err = writeFile(s.disk, name, data)
	}
	if err == nil {
		err = os.Rename(name, s.path)
	}
	if err != nil {
		return errors.Join(err, s.bolt.Close())
	}
	return nil
}

// checkRoots verifies bbolt's two meta pages, its roots. If one is damaged, bbolt silently uses the other one,
// which may be from the previous transaction. A crash does not damage a root, because bbolt writes it within one sector.
//
//	root: 0 header of the page  16 magic, version  24 page size  56 pages in use  64 transaction  72 FNV-1a of all since 16
func checkRoots(path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	page := 0
	var transactions [2]uint64
	for i := range transactions {
		if len(file) < page+80 {
			return errors.New("it is truncated")
		}
		root := file[page:]
		sum := fnv.New64a()
		sum.Write(root[16:72])
		if binary.NativeEndian.Uint64(root[72:]) != sum.Sum64() {
			return fmt.Errorf("the checksum of root %d does not match", i)
		}
		page = int(binary.NativeEndian.Uint32(root[24:])) // the second root is on the second page
		if used := binary.NativeEndian.Uint64(root[56:]) * uint64(page); used > uint64(len(file)) {
			return fmt.Errorf("it has %d bytes of %d", len(file), used)
		}
		transactions[i] = binary.NativeEndian.Uint64(root[64:])
	}
	if a, b := transactions[0], transactions[1]; a+1 != b && b+1 != a {
		return fmt.Errorf("its roots are of transactions %d and %d", a, b)
	}
	return nil
}
