package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// The stores contradict each other, because one of them lost data or was restored from an earlier copy.
func TestInconsistentStores(t *testing.T) {
	for name, damage := range map[string]func(*Raft) error{
		"entry of a future term": func(r *Raft) error { return r.Logs.StoreLog(&raft.Log{Index: 1, Term: 5}) },
		"gap without a snapshot": func(r *Raft) error { return r.Logs.StoreLog(&raft.Log{Index: 9, Term: 3}) },
	} {
		t.Run(name, func(t *testing.T) {
			path := t.TempDir()
			d := open(t, path)
			r := openStores(t, d)
			check(t, errors.Join(r.Stable.SetUint64([]byte(keyTerm), 3), damage(r), r.Close(), d.Close()))
			if _, err := open(t, path).OpenRaft(nil); !errors.Is(err, ErrDamaged) {
				t.Errorf("OpenRaft() = %v, want ErrDamaged", err)
			}
		})
	}
}

// Each page of raft.db is overwritten in turn, or has its header corrupted.
func TestLostPagesOfRaftLog(t *testing.T) {
	good := voterDir(t)
	want, err := readDir(copyDir(t, good))
	check(t, err)
	const file = "raft/raft.db"
	data, err := os.ReadFile(filepath.Join(good, file))
	check(t, err)
	path := copyDir(t, good)
	const page = 4096
	for at := 0; at+page <= len(data); at += page {
		if allZeros(data[at : at+page]) {
			continue // unused page
		}
		flipHeader := func(at int) []byte { // returns the page up to this byte, with the byte's lowest bit flipped
			return append(slices.Clone(data[at-at%page:at]), data[at]^1)
		}
		for name, filling := range map[string][]byte{
			"zeros":                   make([]byte, page),
			"ones":                    bytes.Repeat([]byte{0xff}, page),
			"the next page's content": data[(at+page)%len(data):][:page],
			"a wrong type":            flipHeader(at + 8),
			"a wrong count":           flipHeader(at + 10),
			"a wrong length":          flipHeader(at + 12),
		} {
			bad := slices.Clone(data)
			copy(bad[at:], filling)
			overwrite(t, filepath.Join(path, file), bad)
			checkDamagedStart(t, fmt.Sprintf("page %d has %s", at/page, name), path, file, want)
			restore(t, good, path)
		}
	}
}

// Power fails during a transaction on raft.db, after some data pages were written but before the meta page. The next
// start finds everything that was acknowledged.
func TestTornWriteOfRaftLog(t *testing.T) {
	path := voterDir(t)
	want := reopened(t, copyDir(t, path))
	d := open(t, path)
	r := openStores(t, d)
	killed := copyDir(t, path)
	name := filepath.Join("raft", "raft.db")
	old, err := os.ReadFile(filepath.Join(path, name))
	check(t, err)
	check(t, r.Logs.StoreLog(&raft.Log{Index: 121, Term: 4, Data: bytes.Repeat([]byte("x"), 5000)}))
	written, err := os.ReadFile(filepath.Join(path, name))
	check(t, err)
	const page = 4096
	torn := 0
	for at := 2 * page; at+page <= len(old); at += page {
		if bytes.Equal(old[at:at+page], written[at:at+page]) {
			continue
		}
		torn++
		bad := slices.Clone(old)
		copy(bad[at:at+page/2], written[at:])
		again := copyDir(t, killed)
		overwrite(t, filepath.Join(again, name), bad)
		diff(t, fmt.Sprintf("page %d torn", at/page), want, reopened(t, again))
	}
	if torn == 0 {
		t.Error("no page was written to")
	}
}

// The log is corrupted while the daemon runs. Reading the entry returns an error that names the file, and the stores
// then refuse to write even a vote or a term.
func TestDamageWhileRunning(t *testing.T) {
	path := t.TempDir()
	r := openStores(t, open(t, path))
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
	mark := []byte("payload to corrupt")
	check(t, r.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1, Data: mark}}))
	name := filepath.Join(path, "raft", "raft.db")
	data, err := os.ReadFile(name)
	check(t, err)
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	check(t, err)
	defer f.Close()
	for at := 0; ; at++ {
		next := bytes.Index(data[at:], mark)
		if next < 0 {
			break
		}
		at += next
		_, err := f.WriteAt([]byte{'W'}, int64(at))
		check(t, err)
	}
	var l raft.Log
	check(t, r.Logs.GetLog(1, &l))
	if err := r.Logs.GetLog(2, &l); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), name) {
		t.Errorf("read %q: %v", l.Data, err)
	}
	select {
	case <-r.Failed():
	default:
		t.Error("Failed is not closed")
	}
	if err := r.Stable.Set([]byte(keyCandidate), []byte("b")); err == nil {
		t.Error("a vote was written after the damage")
	}
	if err := r.Stable.SetUint64([]byte(keyTerm), 2); err == nil {
		t.Error("a term was written after the damage")
	}
}

// Raft routinely requests entries that were compacted or do not exist yet.
func TestMissingEntryIsNotDamage(t *testing.T) {
	r := openStores(t, open(t, t.TempDir()))
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
	check(t, r.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
	check(t, r.Logs.DeleteRange(1, 1))
	for _, index := range []uint64{1, 3} {
		if err := r.Logs.GetLog(index, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) || r.Err() != nil {
			t.Errorf("entry %d: %v, %v", index, err, r.Err())
		}
	}
	check(t, r.Logs.DeleteRange(2, 2))
	first, _ := r.Logs.FirstIndex()
	last, _ := r.Logs.LastIndex()
	diff(t, "ends of an empty log", [2]uint64{}, [2]uint64{first, last})
}

// The voter file records the end of the log. It must be updated before the log is truncated, or the next start would
// consider the log damaged.
func TestLogStaysIfVoterFileCannotBeWritten(t *testing.T) {
	disk := &brokenDisk{Disk: hostDisk{}}
	path := t.TempDir()
	d, err := OpenOn(disk, path)
	check(t, err)
	r := openStores(t, d)
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
	check(t, r.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
	disk.err = errors.New("no space left")
	if err := r.Logs.DeleteRange(2, 2); !errors.Is(err, disk.err) {
		t.Errorf("DeleteRange() = %v, want %v", err, disk.err)
	}
}

// An entry that conflicted with the leader's log does not reappear after a restart.
func TestTruncationSurvivesReopening(t *testing.T) {
	path := t.TempDir()
	var last uint64
	for _, change := range []func(*Raft) error{
		func(r *Raft) error {
			return errors.Join(r.Stable.SetUint64([]byte(keyTerm), 1),
				r.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
		},
		func(r *Raft) error { return r.Logs.DeleteRange(2, 2) },
		func(r *Raft) (err error) {
			last, err = r.Logs.LastIndex()
			return err
		},
	} {
		d := open(t, path)
		r := openStores(t, d)
		check(t, errors.Join(change(r), r.Close(), d.Close()))
	}
	diff(t, "last entry", uint64(1), last)
}
