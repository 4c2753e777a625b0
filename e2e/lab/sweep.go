package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const namePrefix = "vipd-"

// namespaceName returns the name of a host's namespace in one of this process's labs.
func namespaceName(id, host string) string {
	return fmt.Sprintf("%s%d-%s-%s", namePrefix, os.Getpid(), id, host)
}

// ownerOf returns the ID of the process that created the named namespace. ok is false if no lab owns the namespace.
func ownerOf(name string) (pid int, ok bool) {
	rest, found := strings.CutPrefix(name, namePrefix)
	if !found {
		return 0, false
	}
	parts := strings.SplitN(rest, "-", 3)
	if len(parts) != 3 {
		return 0, false
	}
	pid, err := strconv.Atoi(parts[0])
	return pid, err == nil && pid > 0
}

// Sweep removes the labs of processes that have exited, kills whatever still runs in them, and returns the names of
// the removed namespaces. Concurrent sweeps are safe. A lab survives while its process ID is in use, even if the ID
// now belongs to another process.
func Sweep() ([]string, error) {
	entries, err := os.ReadDir(netnsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look for stale labs: %w", err)
	}
	var removed []string
	var errs []error
	for _, e := range entries {
		pid, ok := ownerOf(e.Name())
		if !ok || !errors.Is(unix.Kill(pid, 0), unix.ESRCH) {
			continue
		}
		errs = append(errs, removeNamed(e.Name()))
		removed = append(removed, e.Name())
	}
	return removed, errors.Join(errs...)
}

func removeNamed(name string) error {
	path := filepath.Join(netnsDir, name)
	killProcesses(path)
	// EINVAL means that nothing has been mounted on the name yet.
	err := unix.Unmount(path, unix.MNT_DETACH)
	if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("remove namespace %s: %w", name, err)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove namespace %s: %w", name, err)
	}
	return nil
}

// killProcesses kills every process in the namespace at path, except the current one.
func killProcesses(path string) {
	var ns unix.Stat_t
	if unix.Stat(path, &ns) != nil {
		return
	}
	proc, err := os.ReadDir("/proc")
	if err != nil {
		return
	}
	for _, e := range proc {
		if pid, err := strconv.Atoi(e.Name()); err == nil && pid != os.Getpid() {
			killIfInside(pid, ns)
		}
	}
}

// killIfInside opens a pidfd before it checks the process's namespace, so it never kills a process that reused the ID.
func killIfInside(pid int, ns unix.Stat_t) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if unix.Stat(fmt.Sprintf("/proc/%d/ns/net", pid), &st) != nil {
		return
	}
	if st.Dev == ns.Dev && st.Ino == ns.Ino {
		// The call can fail only if the process has just exited.
		_ = unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0)
	}
}
