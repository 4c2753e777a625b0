package script

import (
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// signalSession sends a signal to every process in the session of a script. The process group would not be enough,
// because timeout(1) and shells with job control start new groups.
func signalSession(leader int, s syscall.Signal) {
	_ = syscall.Kill(-leader, s)        // fails only if the process group has already exited
	processes, _ := os.ReadDir("/proc") // Without /proc, the other groups cannot be found.
	for _, process := range processes {
		pid, err := strconv.Atoi(process.Name())
		if err != nil {
			continue
		}
		session, _ := unix.Getsid(pid)
		group, _ := unix.Getpgid(pid)
		if session == leader && group != leader {
			_ = syscall.Kill(pid, s)
		}
	}
}
