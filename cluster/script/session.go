package script

import (
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// signalSession sends a signal to every process in the session of a script. The process group would not be enough,
// because timeout(1) and shells with job control start new groups.
func signalSession(leader int, s syscall.Signal) {
	// The kernel delivers a signal for a group also to a child that is being forked, which a signal for each process
	// would miss. Kill fails only if the group has already exited.
	_ = syscall.Kill(-leader, s)
	signalled := map[int]bool{leader: true}
	for {
		groups := slices.DeleteFunc(processGroups(leader), func(group int) bool { return signalled[group] })
		for _, group := range groups {
			_ = syscall.Kill(-group, s)
			signalled[group] = true
		}
		// A process may have started another group during the search. Only SIGKILL puts an end to that.
		if len(groups) == 0 || s != syscall.SIGKILL {
			return
		}
	}
}

// processGroups returns the IDs of the process groups in a session. Without /proc, it finds none.
func processGroups(session int) []int {
	var groups []int
	processes, _ := os.ReadDir("/proc")
	for _, process := range processes {
		pid, err := strconv.Atoi(process.Name())
		if err != nil {
			continue
		}
		group, err := unix.Getpgid(pid)
		if err != nil || slices.Contains(groups, group) {
			continue
		}
		if itsSession, _ := unix.Getsid(pid); itsSession == session {
			groups = append(groups, group)
		}
	}
	return groups
}
