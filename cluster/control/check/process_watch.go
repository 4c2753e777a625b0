package check

import (
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// processWatch has a pidfd for each process on which a check depends, by PID. Its zero value watches none. Only the run that has the
// check's turn may use it.
type processWatch struct{ pidfds map[int]*os.File }

// set calls ended when one of the processes ends, and stops watching all others.
func (w *processWatch) set(pids []int, ended func()) {
	for pid, pidfd := range w.pidfds {
		if !slices.Contains(pids, pid) {
			pidfd.Close()
			delete(w.pidfds, pid)
		}
	}
	for _, pid := range pids {
		if w.pidfds[pid] == nil {
			w.add(pid, ended)
		}
	}
}

func (w *processWatch) add(pid int, ended func()) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if errors.Is(err, unix.ESRCH) {
		ended()
	}
	if err != nil {
		return
	}
	pidfd := os.NewFile(uintptr(fd), "pidfd")
	if w.pidfds == nil {
		w.pidfds = map[int]*os.File{}
	}
	w.pidfds[pid] = pidfd
	go func() {
		if raw, err := pidfd.SyscallConn(); err == nil && raw.Read(isReadable) == nil {
			ended()
		}
	}()
}

func isReadable(fd uintptr) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return n > 0
}
