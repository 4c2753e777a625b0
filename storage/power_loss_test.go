package storage

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// cachingDisk is a disk that keeps what was synced, and nothing else: names as of the last sync of their directory, the
// content of files as of theirs.
type cachingDisk struct {
	t     *testing.T
	root  string
	mu    sync.Mutex                   // several goroutines sync
	dirs  map[string]map[string]uint64 // names and inodes, by path
	files map[uint64][]byte            // by inode
	dead  bool                         // syncs come to nothing: the process was killed before them
	each  func()                       // called after each sync; nil: nothing is
}

func newCachingDisk(t *testing.T) *cachingDisk {
	return &cachingDisk{t: t, root: t.TempDir(), dirs: map[string]map[string]uint64{}, files: map[uint64][]byte{}}
}

func inodeOf(info os.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }

func (c *cachingDisk) SyncData(f *os.File) error { return c.Sync(f) }

// Commit keeps Raft's log as it is after a transaction. TestRaftLogIsSynced shows that bbolt syncs it.
func (c *cachingDisk) Commit(write func() error) error {
	err := write()
	for _, name := range []string{"raft.db", "raft.db.new"} {
		if f, err := os.Open(filepath.Join(c.root, "data", "raft", name)); err == nil {
			check(c.t, errors.Join(c.Sync(f), f.Close()))
		}
	}
	return err
}

func (c *cachingDisk) Sync(f *os.File) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	info, err := f.Stat()
	if err != nil || c.dead {
		return err
	}
	if !info.IsDir() {
		data := make([]byte, info.Size())
		if _, err := f.ReadAt(data, 0); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		c.files[inodeOf(info)] = data
		return nil
	}
	entries, err := os.ReadDir(f.Name())
	names := map[string]uint64{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			names[e.Name()] = inodeOf(info)
		}
	}
	c.dirs[f.Name()] = names
	if c.each != nil {
		c.each()
	}
	return err
}

// afterPowerLoss returns a copy of the data directory as it is when the power is back.
func (c *cachingDisk) afterPowerLoss() string {
	to := c.t.TempDir()
	if c.each == nil { // else Sync asks
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	c.restore(c.root, to)
	return filepath.Join(to, "data")
}

func (c *cachingDisk) restore(from, to string) {
	for name, inode := range c.dirs[from] {
		there, here := filepath.Join(from, name), filepath.Join(to, name)
		if info, err := os.Stat(there); err == nil && info.IsDir() {
			check(c.t, os.Mkdir(here, 0o700))
			c.restore(there, here)
			continue
		}
		check(c.t, os.WriteFile(here, c.files[inode], 0o600))
	}
}

// remembered is what a data directory says.
type remembered struct {
	Instance, Cluster string
	Ceiling           time.Duration
	Term, Last        uint64
	Vote              string
	Guard             uint64
	Hold              bool
}

func recall(t *testing.T, path string) (r remembered) {
	t.Helper()
	d := open(t, path)
	id, _, err := d.Identity()
	check(t, err)
	guard, err := d.Guard()
	check(t, err)
	_, hold, err := d.TakeHold()
	check(t, err)
	stores := openStores(t, d)
	r = remembered{Instance: d.DataDirID(), Cluster: id.ClusterID, Ceiling: stores.Ceiling.Lease(), Guard: guard.Index, Hold: hold}
	r.Term, _ = stores.Stable.GetUint64([]byte(keyTerm))
	candidate, _ := stores.Stable.Get([]byte(keyCandidate))
	r.Vote = string(candidate)
	r.Last, err = stores.Logs.LastIndex()
	check(t, err)
	check(t, errors.Join(stores.Close(), d.Close()))
	return r
}

// Whatever was acknowledged is there after the power was lost the moment after.
func TestPowerLoss(t *testing.T) {
	disk := newCachingDisk(t)
	path := filepath.Join(disk.root, "data")
	d, err := OpenOn(disk, path)
	check(t, err)
	want := remembered{Instance: d.DataDirID()}
	survives := func(what string, err error) {
		t.Helper()
		check(t, err)
		diff(t, what, want, recall(t, disk.afterPowerLoss()))
	}
	survives("a new directory", nil)

	stores := openStores(t, d)
	survives("opened", nil)
	want.Term = 3
	survives("a term", stores.Stable.SetUint64([]byte(keyTerm), 3))
	want.Vote = "b"
	check(t, stores.Stable.SetUint64([]byte(keyVoteTerm), 3))
	survives("a vote", stores.Stable.Set([]byte(keyCandidate), []byte("b")))
	want.Last = 1
	survives("an entry", stores.Logs.StoreLog(&raft.Log{Index: 1, Term: 3}))
	want.Cluster = "c"
	survives("an identity", d.SaveIdentity(Identity{Node: "a", ClusterID: "c", Secret: []byte("s")}))
	want.Guard = 7
	survives("a guard", d.SaveGuard(Guard{Index: 7}))
	want.Ceiling = time.Second
	survives("a ceiling", stores.Ceiling.Set(time.Second))
	for range 30 { // the file grows
		want.Last++
		check(t, stores.Logs.StoreLog(&raft.Log{Index: want.Last, Term: 3, Data: make([]byte, 100_000)}))
	}
	survives("many entries", nil)
	check(t, stores.Logs.DeleteRange(want.Last, want.Last))
	want.Last--
	survives("a shorter log", nil)
	want.Hold = true
	survives("a hold", d.SaveHold(exampleHold()))
	want.Hold = false
	_, _, err = d.TakeHold()
	survives("a hold that was taken", err)
	survives("closed", stores.Close())

	disk.each = func() {
		if now := recall(t, disk.afterPowerLoss()); now.Instance == want.Instance && now.Cluster == "" {
			t.Errorf("half of the cluster is forgotten: %+v", now)
		}
	}
	check(t, d.ForgetCluster())
	disk.each = nil
	want = remembered{Instance: d.DataDirID()}
	survives("forgotten", nil)
}

// A process reads what the one before it had written when it was killed, and acts on that.
func TestPowerLossAfterKill(t *testing.T) {
	disk := newCachingDisk(t)
	path := filepath.Join(disk.root, "data")
	d, err := OpenOn(disk, path)
	check(t, err)
	stores := openStores(t, d)
	check(t, d.SaveIdentity(exampleIdentity()))
	disk.dead = true
	id := exampleIdentity()
	id.ClusterID = "another"
	check(t, errors.Join(d.SaveIdentity(id), stores.Ceiling.Set(time.Second), stores.Close(), d.Close()))

	disk.dead = false
	f, err := os.Open(filepath.Join(path, "identity")) // its content was synced, and its new name was not
	check(t, err)
	check(t, errors.Join(disk.Sync(f), f.Close()))
	d, err = OpenOn(disk, path)
	check(t, err)
	read, _, err := d.Identity()
	check(t, err)
	diff(t, "the cluster that it read", read.ClusterID, recall(t, disk.afterPowerLoss()).Cluster)
	diff(t, "the ceiling that it read", openStores(t, d).Ceiling.Lease(), recall(t, disk.afterPowerLoss()).Ceiling)
}
