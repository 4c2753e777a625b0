package check

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A file is empty or missing for a moment while it is rewritten or replaced. So IN_MODIFY is no event, and a removal or creation is one
// only after replaceTime. Package fsnotify cannot wait for IN_CLOSE_WRITE.
const (
	newContent  = unix.IN_CLOSE_WRITE | unix.IN_MOVED_TO
	fileChanges = newContent | unix.IN_CREATE | unix.IN_MOVED_FROM | unix.IN_DELETE | unix.IN_DELETE_SELF | unix.IN_ATTRIB
	replaceTime = 10 * time.Millisecond
)

// maxWriteTime is how long a file counts as being written after a change, if its writer does not close it.
const maxWriteTime = time.Minute

// fileWatch is the one inotify instance of all file checks, because a user may have only 128. The zero value is ready to use, and
// it is safe for concurrent use.
type fileWatch struct {
	mu      sync.Mutex
	inotify *os.File // nil while nothing is watched
	fd      int
	watched map[*events][2]watchedName
}

// watchedName is an entry of a watched directory, or the watched file itself if the name is empty.
type watchedName struct {
	descriptor int
	name       string
}

// add watches the name in its directory, and the file to which it leads now. Either may be missing, so each run calls add again.
func (w *fileWatch) add(path string, e *events) {
	fd, err := w.join(e)
	if err != nil {
		return
	}
	// These calls hang with the file system, so the other checks must not wait for them.
	entry, target := watchedName{name: filepath.Base(path)}, watchedName{}
	entry.descriptor, _ = unix.InotifyAddWatch(fd, filepath.Dir(path), fileChanges)
	target.descriptor, _ = unix.InotifyAddWatch(fd, path, fileChanges|unix.IN_MODIFY)
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.watched[e]
	w.watched[e] = [2]watchedName{entry, target}
	w.dropUnused(before)
}

// join returns the inotify instance, which stays open until remove is called for e.
func (w *fileWatch) join(e *events) (fd int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inotify == nil {
		if w.fd, err = unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC); err != nil {
			return 0, err
		}
		w.inotify, w.watched = os.NewFile(uintptr(w.fd), "inotify"), map[*events][2]watchedName{}
		go w.read(w.inotify)
	}
	if _, hasJoined := w.watched[e]; !hasJoined {
		w.watched[e] = [2]watchedName{}
	}
	return w.fd, nil
}

func (w *fileWatch) remove(e *events) {
	w.mu.Lock()
	defer w.mu.Unlock()
	names, exists := w.watched[e]
	if !exists {
		return
	}
	delete(w.watched, e)
	w.dropUnused(names)
	if len(w.watched) == 0 {
		w.inotify.Close()
		w.inotify = nil
	}
}

// dropUnused removes those of the watches that no check needs any more. The caller holds mu.
func (w *fileWatch) dropUnused(names [2]watchedName) {
	for _, name := range names {
		isUsed := false
		for _, others := range w.watched {
			if isUsed = others[0].descriptor == name.descriptor || others[1].descriptor == name.descriptor; isUsed {
				break
			}
		}
		if !isUsed && name.descriptor > 0 {
			_, _ = unix.InotifyRmWatch(w.fd, uint32(name.descriptor)) // The kernel has removed the watch of a deleted file.
		}
	}
}

// read passes the kernel's events on until inotify is closed.
func (w *fileWatch) read(inotify *os.File) {
	buffer := make([]byte, 16<<10)
	for {
		n, err := inotify.Read(buffer)
		if err != nil {
			return
		}
		for rest := buffer[:n]; len(rest) > 0; {
			var event unix.InotifyEvent
			header, _ := binary.Decode(rest, binary.NativeEndian, &event) // The kernel returns only whole events.
			end := header + int(event.Len)
			w.notify(watchedName{int(event.Wd), string(bytes.TrimRight(rest[header:end], "\x00"))}, event.Mask)
			rest = rest[end:]
		}
	}
}

func (w *fileWatch) notify(changed watchedName, mask uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for e, names := range w.watched {
		switch {
		case !slices.Contains(names[:], changed):
		case mask&unix.IN_MODIFY != 0:
			e.writingUntil.Store(new(time.Now().Add(maxWriteTime)))
		case mask&newContent != 0:
			e.writingUntil.Store(new(time.Now()))
			e.notify()
		default:
			time.AfterFunc(replaceTime, e.notify)
		}
	}
}
