package storage

import (
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Disk makes written data survive a loss of power. Tests simulate it.
type Disk interface {
	// Sync syncs a new file, or the names in a directory.
	Sync(*os.File) error
	// SyncData syncs data that was written to a file without changing its size.
	SyncData(*os.File) error
	// Commit runs a transaction of bbolt. bbolt syncs by itself, syncsPerCommit times in a row.
	Commit(write func() error) error
}

// syncsPerCommit: bbolt syncs the pages that it wrote, and then the root that leads to them.
const syncsPerCommit = 2

type hostDisk struct{}

func (hostDisk) Sync(f *os.File) error           { return f.Sync() }
func (hostDisk) SyncData(f *os.File) error       { return unix.Fdatasync(int(f.Fd())) }
func (hostDisk) Commit(write func() error) error { return write() }

// SlowWrite is the typical sync duration from which a disk counts as slow.
const SlowWrite = 50 * time.Millisecond

// HangsAfter is the time after which a sync counts as hanging. On slow disks the time is longer, up to maxHangsAfter.
const (
	HangsAfter    = time.Second
	maxHangsAfter = 8 * time.Second
)

// The usual time of a sync is that of the slowest recent one, without the exceptions. So a single slow sync does not change
// it.
const (
	recentSyncs = 6
	exceptions  = 1
)

// timedDisk measures how long a disk's syncs take. A sync that hangs cannot be stopped, but it can be reported.
type timedDisk struct {
	disk  Disk
	hangs chan struct{} // capacity 1: see Hangs

	mu     sync.Mutex
	took   []time.Duration           // the newest recentSyncs at most
	synced func(time.Duration)       // called after each sync; nil: none
	began  map[*time.Timer]time.Time // of the syncs under way, by the timer that reports them as hanging
	ended  time.Time                 // when a sync last ended
}

func newTimedDisk(disk Disk) *timedDisk {
	return &timedDisk{disk: disk, hangs: make(chan struct{}, 1), began: map[*time.Timer]time.Time{}}
}

func (d *timedDisk) sync(f *os.File) error {
	return d.measure(1, func() error { return d.disk.Sync(f) })
}

func (d *timedDisk) syncData(f *os.File) error {
	return d.measure(1, func() error { return d.disk.SyncData(f) })
}

func (d *timedDisk) commit(write func() error) error {
	return d.measure(syncsPerCommit, func() error { return d.disk.Commit(write) })
}

func (d *timedDisk) measure(syncs time.Duration, do func() error) error {
	d.mu.Lock()
	timer, began := time.AfterFunc(d.hangsAfter(), d.reportHang), time.Now()
	d.began[timer] = began
	d.mu.Unlock()
	err := do()
	d.mu.Lock()
	defer d.mu.Unlock()
	timer.Stop()
	delete(d.began, timer)
	d.ended = time.Now()
	took := d.ended.Sub(began) / syncs
	if d.synced != nil {
		d.synced(took)
	}
	d.took = append(d.took, took)
	d.took = d.took[max(0, len(d.took)-recentSyncs):]
	return err
}

func (d *timedDisk) reportHang() {
	select {
	case d.hangs <- struct{}{}:
	default:
	}
}

// usual returns how long a sync usually takes; 0 before the second one. The caller holds mu.
func (d *timedDisk) usual() time.Duration {
	if len(d.took) <= exceptions {
		return 0
	}
	return slices.Sorted(slices.Values(d.took))[len(d.took)-1-exceptions]
}

// hangsAfter returns how long a sync may take on this disk before it counts as hanging. The caller holds mu.
func (d *timedDisk) hangsAfter() time.Duration {
	return min(max(HangsAfter, 5*d.usual()), maxHangsAfter)
}

// Hangs receives a value when a sync begins to count as hanging. Several of them may cause only one value.
func (d *timedDisk) Hangs() <-chan struct{} { return d.hangs }

// Hanging returns how long the oldest current sync has taken, if it counts as hanging; else 0.
func (d *timedDisk) Hanging() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	longest := time.Duration(0)
	for _, began := range d.began {
		longest = max(longest, time.Since(began))
	}
	if longest < d.hangsAfter() {
		return 0
	}
	return longest
}

// Wrote reports whether a sync ended within the given time or is under way.
func (d *timedDisk) Wrote(within time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.began) > 0 || time.Since(d.ended) < within
}

// WriteTime returns how long a sync usually takes; 0 before the second one.
func (d *timedDisk) WriteTime() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.usual()
}

// LeastFree is how many bytes the file system of a data directory should have left: for Raft's log, its snapshots and a reserve.
const LeastFree = 200 << 20

// FreeSpace returns how many bytes the file system of a directory has left.
func FreeSpace(dir string) (uint64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return s.Bavail * uint64(s.Bsize), err //nolint:gosec // the size of a block is positive
}
