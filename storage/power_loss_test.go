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

// cachingDisk tracks what would survive a power loss: each directory's entries as of its last sync, and each file's
// content as of its last sync.
type cachingDisk struct {
	t            *testing.T
	root         string
	mu           sync.Mutex
	dirs         map[uint64]map[string]dirEntry // by inode and name
	files        map[uint64][]byte              // content by inode
	dead         bool                           // ignore syncs, as if the process had been killed before them
	afterDirSync func()                         // if not nil, called with mu held
}

type dirEntry struct {
	inode uint64
	isDir bool
}

func newCachingDisk(t *testing.T) *cachingDisk {
	return &cachingDisk{t: t, root: t.TempDir(), dirs: map[uint64]map[string]dirEntry{}, files: map[uint64][]byte{}}
}

func inodeOf(info os.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }

func (c *cachingDisk) SyncData(f *os.File) error { return c.Sync(f) }

// Commit treats Raft's log as durable after a transaction. TestRaftLogIsSynced shows that bbolt syncs it.
func (c *cachingDisk) Commit(write func() error) error {
	err := write()
	for _, name := range []string{"raft/raft.db", "raft/raft.db.new", "upgrading/raft/raft.db", "upgrading/raft/raft.db.new"} {
		if f, err := os.Open(filepath.Join(c.root, "data", name)); err == nil {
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
	names := map[string]dirEntry{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			names[e.Name()] = dirEntry{inodeOf(info), info.IsDir()}
		}
	}
	c.dirs[inodeOf(info)] = names
	if c.afterDirSync != nil {
		c.afterDirSync()
	}
	return err
}

// afterPowerLoss returns a copy of the data directory that contains only what was synced.
func (c *cachingDisk) afterPowerLoss() string {
	to := c.t.TempDir()
	if c.afterDirSync == nil { // Otherwise the caller is afterDirSync, which holds mu.
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	root, err := os.Stat(c.root)
	check(c.t, err)
	c.restore(inodeOf(root), to)
	return filepath.Join(to, "data")
}

func (c *cachingDisk) restore(dir uint64, to string) {
	for name, e := range c.dirs[dir] {
		target := filepath.Join(to, name)
		if e.isDir {
			check(c.t, os.Mkdir(target, 0o700))
			c.restore(e.inode, target)
			continue
		}
		check(c.t, os.WriteFile(target, c.files[e.inode], 0o600))
	}
}

// summary has one value for each kind of write to a data directory.
type summary struct {
	DataDirID, Cluster string
	MaxLease           time.Duration
	Term, Last         uint64
	Vote               string
	Guard              uint64
	Hold               bool
}

func summarize(t *testing.T, path string) (r summary) {
	t.Helper()
	d := open(t, path)
	id, _, err := d.Identity()
	check(t, err)
	guard, err := d.Guard()
	check(t, err)
	_, hold, err := d.TakeHold()
	check(t, err)
	stores := openStores(t, d)
	r = summary{
		DataDirID: d.DataDirID(), Cluster: id.ClusterID, MaxLease: stores.Voter.MaxLease(), Guard: guard.Index,
		Hold: hold,
	}
	r.Term, _ = stores.Stable.GetUint64([]byte(keyTerm))
	candidate, _ := stores.Stable.Get([]byte(keyCandidate))
	r.Vote = string(candidate)
	r.Last, err = stores.Logs.LastIndex()
	check(t, err)
	check(t, errors.Join(stores.Close(), d.Close()))
	return r
}

// Every acknowledged write survives a power loss immediately after it.
func TestPowerLoss(t *testing.T) {
	disk := newCachingDisk(t)
	path := filepath.Join(disk.root, "data")
	d, err := OpenOn(disk, path)
	check(t, err)
	want := summary{DataDirID: d.DataDirID()}
	survives := func(what string, err error) {
		t.Helper()
		check(t, err)
		diff(t, what, want, summarize(t, disk.afterPowerLoss()))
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
	want.MaxLease = time.Second
	survives("a maximum lease", stores.Voter.SetMaxLease(time.Second))
	for range 30 { // enough to grow the file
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

	disk.afterDirSync = func() {
		if now := summarize(t, disk.afterPowerLoss()); now.DataDirID == want.DataDirID && now.Cluster == "" {
			t.Errorf("ForgetCluster is not atomic: %+v", now)
		}
	}
	check(t, d.ForgetCluster())
	disk.afterDirSync = nil
	want = summary{DataDirID: d.DataDirID()}
	survives("forgotten", nil)
}

// A process may read what its killed predecessor wrote but never synced. It must make that durable before acting on it.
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
	check(t, errors.Join(d.SaveIdentity(id), stores.Voter.SetMaxLease(time.Second), stores.Close(), d.Close()))

	disk.dead = false
	f, err := os.Open(filepath.Join(path, "identity")) // The content was synced, but the rename was not.
	check(t, err)
	check(t, errors.Join(disk.Sync(f), f.Close()))
	d, err = OpenOn(disk, path)
	check(t, err)
	read, _, err := d.Identity()
	check(t, err)
	diff(t, "cluster ID", read.ClusterID, summarize(t, disk.afterPowerLoss()).Cluster)
	diff(t, "maximum lease", openStores(t, d).Voter.MaxLease(), summarize(t, disk.afterPowerLoss()).MaxLease)
}

// A power loss during an Upgrade leaves either all of the original files or all of the new ones.
func TestPowerLossDuringAnUpgrade(t *testing.T) {
	disk := newCachingDisk(t)
	path := filepath.Join(disk.root, "data")
	d, err := OpenOn(disk, path)
	check(t, err)
	check(t, d.WriteRaft(RaftContents{Term: 1, Entries: []*raft.Log{{Index: 1, Term: 1}}}))
	check(t, errors.Join(d.SaveIdentity(Identity{ClusterID: "old"}), d.SaveHold(exampleHold()), d.SaveGuard(Guard{Index: 7})))
	check(t, errors.Join(replaceFile(d.disk, d.file("version"), []byte(versionPrefix+"2\n")), d.Close()))
	d, err = OpenOn(disk, path)
	check(t, err)

	before := summary{DataDirID: d.DataDirID(), Cluster: "old", Term: 1, Last: 1, Guard: 7, Hold: true}
	after := summary{DataDirID: d.DataDirID(), Cluster: "new", Term: 4, Last: 2, Guard: 7, MaxLease: time.Second}
	seen := map[summary]int{}
	disk.afterDirSync = func() { seen[summarize(t, disk.afterPowerLoss())]++ }
	check(t, d.Upgrade(func(next *Dir) error {
		entries := []*raft.Log{{Index: 1, Term: 2}, {Index: 2, Term: 3}}
		return errors.Join(
			next.WriteRaft(RaftContents{Term: 4, MaxLease: time.Second, Entries: entries}),
			next.SaveIdentity(Identity{ClusterID: "new"}))
	}))
	disk.afterDirSync = nil
	if len(seen) != 2 || seen[before] == 0 || seen[after] == 0 {
		t.Errorf("the directory was %+v, want only %+v and %+v", seen, before, after)
	}
	diff(t, "afterwards", after, summarize(t, disk.afterPowerLoss()))
}
