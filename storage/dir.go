// Package storage is a node's data directory: what has to survive a restart.
//
//	lock       held (flock) by the daemon that uses the directory; contains its process id
//	version    the directory's format
//	instance   a random id of this directory, new after each ForgetCluster
//	voter      Raft's term, this node's vote, and the longest lease that it grants
//	identity   which cluster this node joined, under which name, with which secret
//	guard      the addresses that the fence guards, so that the next start guards them before it knows the cluster's state
//	hold       the lease and the addresses that a daemon kept for a planned restart; the next start removes this file
//	raft/      Raft's log (raft.db) and its snapshots
//	forgetting present while ForgetCluster is under way
//	left       present if this host left its cluster on command
//	recovery-mode   created by an operator, to start the daemon without running Raft
//	raft.discarded/ the previous raft/, if it was damaged or had diverged
//
// A write returns when its data is on the disk. Small files are replaced as a whole (write, fsync, rename,
// fsync of the directory), so a crash or a full disk leaves the old file or the new one. Damage is
// reported with the file's name. It is never repaired by dropping data.
package storage

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	formatVersion = 2
	versionPrefix = "vipd data directory "
)

// Dir is an open data directory. Its methods may be called from several goroutines.
type Dir struct {
	disk *timedDisk
	path string
	lock *os.File

	changing diskLock // held while the identity is changed

	mu       sync.Mutex
	instance string
}

// Open locks the data directory at path for this process. It creates the directory with mode 0700 if necessary, and
// completes an interrupted ForgetCluster. Its errors include ErrLocked, ErrNewerVersion and ErrDamaged.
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
	if d.lock, err = lock(d.path); err != nil {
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
	return d.instance
}

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

// prepare creates missing files and reads the ID. The ID is created last, so any other file that is missing beside it
// is damage.
func (d *Dir) prepare() error {
	if err := d.checkVersion(); err != nil {
		return err
	}
	if err := d.finishForget(); err != nil {
		return err
	}
	text, err := readSealed(d.file("instance"))
	if errors.Is(err, os.ErrNotExist) {
		text, err = d.createInstance()
	}
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.instance = string(bytes.TrimSpace(text))
	d.mu.Unlock()
	// The previous process may have renamed a file without syncing the directory. Then the new name is visible, but may not
	// be on the disk yet.
	return syncDir(d.disk, d.path)
}

func (d *Dir) checkVersion() error {
	path := d.file("version")
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) && !exists(d.file("instance")) {
		return replaceFile(d.disk, path, fmt.Appendf(nil, "%s%d\n", versionPrefix, formatVersion))
	}
	if err != nil {
		return damaged(path, err)
	}
	number, _ := strings.CutPrefix(string(data), versionPrefix)
	switch version, err := strconv.Atoi(strings.TrimSuffix(number, "\n")); {
	case err != nil || version < 1:
		return damaged(path, fmt.Errorf("contains %q", data))
	case version > formatVersion:
		return fmt.Errorf("%w: %s has format %d, this vipd knows %d; install the newer vipd again",
			ErrNewerVersion, d.path, version, formatVersion)
	case version < formatVersion:
		return fmt.Errorf("%w: %s has format %d, this vipd knows %d; install the earlier vipd again and save the specification (`vipctl get > FILE`), "+
			"then stop vipd on all hosts, empty their data directories, create the cluster with this one, and run `vipctl apply --force -f FILE`",
			ErrOlderVersion, d.path, version, formatVersion)
	}
	return nil
}

func (d *Dir) createInstance() ([]byte, error) {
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
	// The text has a fixed width, so that a shorter id replaces a longer one without truncating the file first.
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
