package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// The log continues from the newest snapshot, and a snapshot that a crash left unfinished is removed.
func TestOpenUsesNewestSnapshot(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	r := openStores(t, d)
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
	writeSnapshot(t, r, 90, "{}\n")
	writeSnapshot(t, r, 100, "{}\n")
	check(t, r.Logs.StoreLog(&raft.Log{Index: 101, Term: 1}))
	unfinished := filepath.Join(path, "raft", "snapshots", "110-5.new")
	check(t, errors.Join(r.Close(), os.WriteFile(unfinished, nil, 0o600)))
	openStores(t, d)
	if _, err := os.Stat(unfinished); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("an unfinished snapshot is still there: %v", err)
	}
}

// Without a log, nothing can replace a damaged snapshot.
func TestDamagedSnapshotWithoutALog(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	r := openStores(t, d)
	writeSnapshot(t, r, 8, "{}\n")
	check(t, r.Close())
	names, err := filepath.Glob(filepath.Join(path, "raft", "snapshots", "*"))
	check(t, err)
	diff(t, "snapshots", 1, len(names))
	check(t, os.Truncate(names[0], 3))
	if _, err := d.OpenRaft(nil); !errors.Is(err, ErrDamaged) {
		t.Errorf("OpenRaft() = %v, want ErrDamaged", err)
	}
}
