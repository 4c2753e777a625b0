package storage

import (
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Disk makes written data durable. Tests substitute a simulated one.
type Disk interface {
	// Sync syncs a new file, or the names in a directory.
	Sync(*os.File) error
	// SyncData syncs data that was written to a file without changing its size.
	SyncData(*os.File) error
	// Commit runs a bbolt transaction, which does its own syncing.
	Commit(write func() error) error
}

// syncsPerCommit is how often bbolt syncs in a transaction: once for the data pages and once for the meta page.
const syncsPerCommit = 2

type hostDisk struct{}

func (hostDisk) Sync(f *os.File) error           { return f.Sync() }
func (hostDisk) SyncData(f *os.File) error       { return unix.Fdatasync(int(f.Fd())) }
func (hostDisk) Commit(write func() error) error { return write() }

// Reserve allocates blocks beyond the end of a file, unless the file system cannot do that.
func (hostDisk) Reserve(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size)
	if errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// SlowWrite is the typical sync duration from which a disk counts as slow.
const SlowWrite = 50 * time.Millisecond

// A sync counts as hanging after HangsAfter, or later on a slow disk, but always after maxHangsAfter.
const (
	HangsAfter    = time.Second
	maxHangsAfter = 8 * time.Second
)

// The typical sync duration is the longest of the last recentSyncs, ignoring a few outliers.
const (
	recentSyncs = 6
	outliers    = 1
)

// timedDisk measures a disk's syncs, together with the writes before them: a frozen file system blocks in the write. A hang
// cannot be interrupted, but it can be reported.
type timedDisk struct {
	disk  Disk
	hangs chan struct{} // capacity 1: see Hangs

	mu     sync.Mutex
	took   []time.Duration           // durations of the last recentSyncs syncs
	synced func(time.Duration)       // called after each sync, unless nil
	began  map[*time.Timer]time.Time // start of each sync in progress, by the timer that reports its hang
	ended  time.Time                 // when a sync last ended
}

func newTimedDisk(disk Disk) *timedDisk {
	return &timedDisk{disk: disk, hangs: make(chan struct{}, 1), began: map[*time.Timer]time.Time{}}
}

func (d *timedDisk) sync(f *os.File) error {
	return d.measure(1, func() error { return d.disk.Sync(f) })
}

// writeFile creates or truncates a file with mode 0600, and writes it durably.
func (d *timedDisk) writeFile(path string, data []byte) error {
	return d.measure(1, func() error {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		if _, err = f.Write(data); err == nil {
			err = d.disk.Sync(f)
		}
		return errors.Join(err, f.Close())
	})
}

// overwrite durably writes data at each of the offsets, which must not change the size of the file.
func (d *timedDisk) overwrite(f *os.File, data []byte, offsets ...int64) error {
	return d.measure(1, func() error {
		for _, offset := range offsets {
			if _, err := f.WriteAt(data, offset); err != nil {
				return err
			}
		}
		return d.disk.SyncData(f)
	})
}

func (d *timedDisk) commit(write func() error) error {
	return d.measure(syncsPerCommit, func() error { return d.disk.Commit(write) })
}

// reserve lets a file grow to size even if the disk fills up in the meantime. Simulated disks need not support that.
func (d *timedDisk) reserve(path string, size int64) error {
	if disk, ok := d.disk.(interface{ Reserve(string, int64) error }); ok {
		return disk.Reserve(path, size)
	}
	return nil
}

// measure runs do, which performs the given number of syncs, and records their duration.
func (d *timedDisk) measure(syncs int, do func() error) error {
	d.mu.Lock()
	timer := time.AfterFunc(d.hangsAfter(), d.reportHang)
	began := time.Now()
	d.began[timer] = began
	d.mu.Unlock()
	err := do()
	d.mu.Lock()
	defer d.mu.Unlock()
	timer.Stop()
	delete(d.began, timer)
	d.ended = time.Now()
	took := d.ended.Sub(began) / time.Duration(syncs)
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

// typical returns the typical sync duration, or zero before the second sync. The caller holds mu.
func (d *timedDisk) typical() time.Duration {
	if len(d.took) <= outliers {
		return 0
	}
	return slices.Sorted(slices.Values(d.took))[len(d.took)-1-outliers]
}

// hangsAfter returns how long a sync may take on this disk before it counts as hanging. The caller holds mu.
func (d *timedDisk) hangsAfter() time.Duration {
	return min(max(HangsAfter, 5*d.typical()), maxHangsAfter)
}

// Hangs is signaled when a sync starts to count as hanging. Signals may be coalesced.
func (d *timedDisk) Hangs() <-chan struct{} { return d.hangs }

// Hanging returns the age of the oldest sync in progress if it counts as hanging, and otherwise zero.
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

// WroteWithin reports whether a sync is in progress or ended within the given time.
func (d *timedDisk) WroteWithin(within time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.began) > 0 || time.Since(d.ended) < within
}

// WriteTime returns the typical sync duration, or zero before the second sync.
func (d *timedDisk) WriteTime() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.typical()
}

// MinFreeSpace is the free space, in bytes, that a data directory needs for Raft's log, its snapshots and a reserve.
const MinFreeSpace = 200 << 20

// FreeSpace returns the bytes available on a directory's file system.
func FreeSpace(dir string) (uint64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return s.Bavail * uint64(s.Bsize), err
}
