// Package storage manages a node's data directory, which holds everything that must survive a restart:
//
//	lock             locked (flock) by the daemon that uses the directory; contains its PID
//	version          the directory's format
//	instance         the directory's random ID; ForgetCluster generates a new one
//	voter            Raft's term, this node's vote, and the longest lease that it grants
//	identity         the cluster that this node joined, its name there, and the cluster secret
//	guard            the fenced addresses, so that the next start can fence them before it knows the cluster's state
//	specification    the newest specification that this host has accepted
//	hold             the lease and the addresses of a restart-hold; removed by the next start
//	raft/            Raft's log (raft.db) and snapshots
//	raft.discarded/  the previous raft/, if it was damaged, had diverged or was in an earlier format
//	forgetting       present while ForgetCluster is in progress
//	upgrading/       the files that Upgrade is about to put in place
//	left             present after `vipctl leave`
//	recovery-mode    created by an operator to start the daemon without running Raft
//
// A write returns when its data is durable. Small files are replaced atomically (write, fsync, rename, fsync of the
// directory), so a crash or a full disk leaves either the old file or the new one. Damage is reported with the file's
// name, and is never repaired by dropping data.
package storage

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Dir is an open data directory. It is safe for concurrent use.
type Dir struct {
	disk *timedDisk
	path string
	lock *os.File

	changing diskLock // serializes ChangeIdentity

	mu sync.Mutex
	id string // see DataDirID
}

// Open locks the data directory at path for this process. It creates the directory with mode 0700 if necessary, and
// completes an interrupted ForgetCluster or Upgrade. Its errors include ErrLocked, ErrNewerVersion and ErrDamaged.
func Open(path string) (*Dir, error) { return OpenOn(hostDisk{}, path) }

// OpenOn is Open with a simulated or observed disk.
func OpenOn(disk Disk, path string) (*Dir, error) {
	d := &Dir{disk: newTimedDisk(disk), path: path, changing: newDiskLock()}
	if err := d.open(); err != nil {
		return nil, advise(fmt.Errorf("open data directory: %w", err), path)
	}
	return d, nil
}

func (d *Dir) open() (err error) {
	if !exists(d.path) {
		if err := errors.Join(os.MkdirAll(d.path, 0o700), syncDir(d.disk, filepath.Dir(d.path))); err != nil {
			return err
		}
	}
	d.lock, err = lock(d.path)
	if err != nil {
		return err
	}
	if err := d.prepare(); err != nil {
		return errors.Join(err, d.lock.Close())
	}
	return nil
}

// Close unlocks the directory. Raft's stores must be closed first.
func (d *Dir) Close() error { return d.lock.Close() }

// OnSync sets a function that is called with the duration of each sync. It must not block.
func (d *Dir) OnSync(synced func(time.Duration)) {
	d.disk.mu.Lock()
	defer d.disk.mu.Unlock()
	d.disk.synced = synced
}

// DataDirID returns this directory's ID: 128 random bits in hexadecimal, which only ForgetCluster changes. It
// distinguishes two hosts with the same node name.
func (d *Dir) DataDirID() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.id
}

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

// prepare creates missing files and reads the ID. The ID is created last, so if it exists, any other missing file
// indicates damage.
func (d *Dir) prepare() error {
	version, err := d.Format()
	if err != nil {
		return err
	}
	if err := d.finishForget(version); err != nil {
		return err
	}
	text, err := readSealed(d.file("instance"))
	if errors.Is(err, os.ErrNotExist) {
		text, err = d.createID()
	}
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.id = string(bytes.TrimSpace(text))
	d.mu.Unlock()
	// The previous process may have renamed a file without syncing the directory. Then the new name is visible, but may
	// not be on the disk yet.
	return syncDir(d.disk, d.path)
}

// createID initializes a new directory and returns its ID.
func (d *Dir) createID() ([]byte, error) {
	if exists(d.file("identity")) || exists(d.file("raft")) {
		return nil, damaged(d.file("instance"), os.ErrNotExist)
	}
	if err := createVoterFile(d.disk, d.file("voter")); err != nil {
		return nil, err
	}
	id := make([]byte, 16)
	rand.Read(id)
	text := fmt.Appendf(nil, "%x\n", id)
	return text, replaceFile(d.disk, d.file("instance"), seal(text))
}

// lock takes an flock on the directory, which the kernel releases however the process exits. The lock file is never
// deleted, or two processes could lock different files of the same name.
func lock(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data directory: %w", err)
	}
	switch err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); {
	case errors.Is(err, unix.EWOULDBLOCK):
		owner := lockOwner(f)
		return nil, errors.Join(fmt.Errorf("%w: %s is locked by %s; stop that vipd first, or give this one a "+
			"data directory of its own", ErrLocked, dir, owner), f.Close())
	case err != nil:
		return nil, errors.Join(fmt.Errorf("lock %s: %w", f.Name(), err), f.Close())
	}
	// The fixed width lets a shorter PID overwrite a longer one without truncating the file first.
	if _, err := f.WriteAt(fmt.Appendf(nil, "%-10d\n", os.Getpid()), 0); err != nil {
		return nil, errors.Join(fmt.Errorf("write process id: %w", err), f.Close())
	}
	return f, nil
}

func lockOwner(f *os.File) string {
	buf := make([]byte, 16)
	n, _ := f.ReadAt(buf, 0)
	if pid := strings.TrimSpace(string(buf[:n])); pid != "" {
		return "process " + pid
	}
	return "another process"
}
