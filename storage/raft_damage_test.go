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

// What the stores say does not fit together: some of it was lost, or belongs to another start.
func TestStoresThatDoNotFit(t *testing.T) {
	for name, damage := range map[string]func(*Raft) error{
		"an entry of a term that was never written": func(r *Raft) error { return r.Logs.StoreLog(&raft.Log{Index: 1, Term: 5}) },
		"a log that begins later, and no snapshot":  func(r *Raft) error { return r.Logs.StoreLog(&raft.Log{Index: 9, Term: 3}) },
	} {
		t.Run(name, func(t *testing.T) {
			path := t.TempDir()
			d := open(t, path)
			r := openStores(t, d)
			check(t, errors.Join(r.Stable.SetUint64([]byte(keyTerm), 3), damage(r), r.Close(), d.Close()))
			if _, err := open(t, path).OpenRaft(nil); !errors.Is(err, ErrDamaged) {
				t.Errorf("opened: %v", err)
			}
		})
	}
}

// Pages of raft.db are lost: they have what was there before, zeros, or what belongs elsewhere.
func TestLostPagesOfRaftLog(t *testing.T) {
	good := voter(t)
	want, err := remember(copyDir(t, good))
	check(t, err)
	const file = "raft/raft.db"
	data, err := os.ReadFile(filepath.Join(good, file))
	check(t, err)
	path := copyDir(t, good)
	const page = 4096
	for at := 0; at+page <= len(data); at += page {
		if allZeros(data[at : at+page]) {
			continue // it was never used
		}
		otherwise := func(at int) []byte { // with a bit flipped that says how much is on the page
			return append(slices.Clone(data[at-at%page:at]), data[at]^1)
		}
		for name, filling := range map[string][]byte{
			"zeros": make([]byte, page), "ones": bytes.Repeat([]byte{0xff}, page), "its neighbour": data[(at+page)%len(data):][:page],
			"another kind": otherwise(at + 8), "another count": otherwise(at + 10), "another length": otherwise(at + 12),
		} {
			bad := slices.Clone(data)
			copy(bad[at:], filling)
			overwrite(t, filepath.Join(path, file), bad)
			judge(t, fmt.Sprintf("page %d has %s", at/page, name), path, file, want)
			restore(t, good, path)
		}
	}
}

// The machine stops in the middle of writing raft.db: pages of a transaction are there, its root is not. It starts,
// with all that was acknowledged.
func TestTornWriteOfRaftLog(t *testing.T) {
	path := voter(t)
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

// Bytes of the log change while the daemon runs. Who reads that gets an error that names the file, and nothing is written any more:
// neither a vote nor a term.
func TestDamageWhileRunning(t *testing.T) {
	path := t.TempDir()
	r := openStores(t, open(t, path))
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
	mark := []byte("what the entry says")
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
		t.Error("nobody is told")
	}
	if err := r.Stable.Set([]byte(keyCandidate), []byte("b")); err == nil {
		t.Error("it votes")
	}
	if err := r.Stable.SetUint64([]byte(keyTerm), 2); err == nil {
		t.Error("it writes a term")
	}
}

// Raft asks for entries that the log does not have. That is no damage.
func TestMissingEntryIsNoDamage(t *testing.T) {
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

// The voter file says how far the log reaches. The log is not shortened before that says less, or the next start would take
// it for damaged.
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
		t.Errorf("shortened the log: %v", err)
	}
}

// An entry that was replaced by the leader does not come back with the next start.
func TestDroppedEntryStaysAway(t *testing.T) {
	path := t.TempDir()
	var last uint64
	for _, change := range []func(*Raft) error{
		func(r *Raft) error {
			return errors.Join(r.Stable.SetUint64([]byte(keyTerm), 1), r.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
		},
		func(r *Raft) error { return r.Logs.DeleteRange(2, 2) },
		func(r *Raft) (err error) { last, err = r.Logs.LastIndex(); return err },
	} {
		d := open(t, path)
		r := openStores(t, d)
		check(t, errors.Join(change(r), r.Close(), d.Close()))
	}
	diff(t, "last entry", uint64(1), last)
}
