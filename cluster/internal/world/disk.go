package world

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing/fstest"
	"time"
)

// disk is a data directory. It also records which data survives a loss of power.
type disk struct {
	world *World
	path  string
	first string // the path of the host's first disk
	made  *int   // counts the host's replacement disks, each of which has its own directory

	// The world's mu guards the following fields.
	latency time.Duration // maximum duration of a sync
	broken  error         // returned by each sync; nil while the disk works
	refused string        // the name of a file for which there is no space, although the others have some
	synced  *synced
}

// synced contains what survives a loss of power: the names at the last sync of their directory, and the content of
// files at their last sync, by inode.
type synced struct {
	names map[string]map[string]uint64
	files map[uint64][]byte
}

func newDisk(w *World, path string) *disk {
	return &disk{world: w, path: path, first: path, made: new(int), synced: newSynced()}
}

func newSynced() *synced {
	return &synced{names: map[string]map[string]uint64{}, files: map[uint64][]byte{}}
}

// Sync implements storage.Disk.
func (d *disk) Sync(f *os.File) error { return d.sync(f) }

// SyncData implements storage.Disk.
func (d *disk) SyncData(f *os.File) error {
	d.world.mu.Lock()
	if d.world.onSyncData != nil {
		content, _ := os.ReadFile(f.Name())
		d.world.onSyncData(d, filepath.Base(f.Name()), content)
	}
	d.world.mu.Unlock()
	return d.sync(f)
}

// Commit implements storage.Disk.
func (d *disk) Commit(write func() error) error {
	for range 2 { // bbolt syncs the data pages and then the meta page
		if err := d.wait(); err != nil {
			return err
		}
	}
	return write()
}

// wait simulates the latency of a sync. A latency of a minute or more is a hang, which a repair ends early.
func (d *disk) wait() error {
	latency := func() time.Duration {
		d.world.mu.Lock()
		defer d.world.mu.Unlock()
		return d.latency
	}
	if latency() < time.Minute {
		d.world.sleepUpTo(latency())
	}
	for began := time.Now(); latency() >= time.Minute && time.Since(began) < latency(); {
		time.Sleep(time.Second / 2)
	}
	d.world.mu.Lock()
	defer d.world.mu.Unlock()
	return d.broken
}

func (d *disk) sync(f *os.File) error {
	if err := d.wait(); err != nil {
		return err
	}
	d.world.mu.Lock()
	defer d.world.mu.Unlock()
	if filepath.Base(f.Name()) == d.refused {
		return syscall.ENOSPC
	}
	return d.synced.record(f, d.path)
}

// record records the content of a file, or the entries of a directory, as durable.
func (s *synced) record(f *os.File, root string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.IsDir() {
		data := s.files[inode(info)] // reused, because most files never change their size
		if int64(len(data)) != info.Size() {
			data = make([]byte, info.Size())
		}
		_, err = f.ReadAt(data, 0)
		s.files[inode(info)] = data
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return err
	}
	dir, err := filepath.Rel(root, f.Name())
	if err != nil || dir == ".." { // the parent of the data directory
		return err
	}
	entries, err := os.ReadDir(f.Name())
	s.names[dir] = map[string]uint64{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			s.names[dir][e.Name()] = inode(info)
		}
	}
	s.forgetDeletedDirs(dir)
	return err
}

// forgetDeletedDirs drops the directories below parent that were gone when parent was synced.
func (s *synced) forgetDeletedDirs(parent string) {
	for dir := range s.names {
		below, err := filepath.Rel(parent, dir)
		child, _, _ := strings.Cut(below, "/")
		isBelow := err == nil && child != "." && child != ".."
		if _, exists := s.names[parent][child]; isBelow && !exists {
			delete(s.names, dir)
		}
	}
}

func inode(info fs.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }

// next returns an empty disk with the same speed, which replaces this one.
func (d *disk) next() *disk {
	*d.made++
	next := newDisk(d.world, fmt.Sprintf("%s.%d", d.first, *d.made))
	next.first = d.first
	next.made = d.made
	d.world.mu.Lock()
	defer d.world.mu.Unlock()
	next.latency = d.latency
	return next
}

// copy returns a copy in a separate directory.
func (d *disk) copy() *disk {
	next := d.next()
	if err := os.CopyFS(next.path, os.DirFS(d.path)); err != nil {
		panic(fmt.Sprintf("copy a disk: %v", err))
	}
	d.world.mu.Lock()
	defer d.world.mu.Unlock()
	next.synced = d.synced.moved(d.path, next.path)
	return next
}

// moved returns the record for a copy of the disk, whose files have other inodes.
func (s *synced) moved(from, to string) *synced {
	next := newSynced()
	inodes := map[uint64]uint64{}
	_ = filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			if there, err := os.Stat(to + path[len(from):]); err == nil {
				inodes[inode(info)] = inode(there)
			}
		}
		return nil
	})
	moved := func(old uint64) uint64 {
		if now, ok := inodes[old]; ok {
			return now
		}
		return old // the file has been deleted since
	}
	for file, data := range s.files {
		next.files[moved(file)] = slices.Clone(data) // see survivors
	}
	for dir, names := range s.names {
		next.names[dir] = map[string]uint64{}
		for name, file := range names {
			next.names[dir][name] = moved(file)
		}
	}
	return next
}

// afterPowerLoss returns a new disk with the data that had been synced.
func (d *disk) afterPowerLoss() *disk {
	next := d.next()
	now := d.image()
	d.world.mu.Lock()
	left := d.synced.survivors(now)
	d.world.mu.Unlock()
	next.write(left)
	return next
}

// isUnmanaged reports whether the simulation leaves a file alone: bbolt syncs its own, and the lock file is never read.
func isUnmanaged(path string) bool { return path == "lock" || path == "raft/raft.db" }

// survivors returns what remains of a disk with the given content after a loss of power.
func (s *synced) survivors(now image) image {
	left := image{}
	for path, file := range now {
		if isUnmanaged(path) {
			left[path] = file
		}
	}
	for dir, names := range s.names {
		for name, file := range names {
			path := filepath.Join(dir, name)
			if _, isDir := s.names[path]; !isDir && !isUnmanaged(path) && name != "snapshots" {
				// The data is cloned because the killed process keeps writing to the old disk.
				left[path] = &fstest.MapFile{Data: slices.Clone(s.files[file]), Mode: 0o600}
			}
		}
	}
	return left
}

// image is the content of a disk in memory.
type image fstest.MapFS

func (d *disk) image() image {
	files := image{}
	err := filepath.WalkDir(d.path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path[len(d.path)+1:]] = &fstest.MapFile{Data: data, Mode: 0o600}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		panic(fmt.Sprintf("read a disk: %v", err))
	}
	return files
}

// write writes files to an empty disk. They survive a loss of power.
func (d *disk) write(files image) {
	if err := os.CopyFS(d.path, fstest.MapFS(files)); err != nil {
		panic(fmt.Sprintf("write a disk: %v", err))
	}
	err := filepath.WalkDir(d.path, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || isUnmanaged(strings.TrimPrefix(path, d.path+"/")) {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(d.synced.record(f, d.path), f.Close())
	})
	if err != nil {
		panic(fmt.Sprintf("sync a disk: %v", err))
	}
}
