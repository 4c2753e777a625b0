// Package realtime gives the daemon real-time scheduling, so that a busy host does not delay lease renewals.
package realtime

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// realtimePriority is low among real-time tasks, but above every ordinary task.
const realtimePriority = 10

// Become switches every thread of this process to SCHED_RR and lowers GOMAXPROCS. It requires CAP_SYS_NICE.
func Become() error {
	runtime.GOMAXPROCS(realtimeProcessors(runtime.NumCPU()))
	return scheduleInRealtime()
}

// realtimeProcessors returns the GOMAXPROCS for a host with the given number of CPUs: half of them, and at most two.
//
// This leaves CPUs for other programs. It also protects the daemon from itself: the Go runtime's threads spin while
// they wait for each other, and a spinning real-time thread can starve the thread that it is waiting for.
func realtimeProcessors(cpus int) int {
	return min(max(cpus/2, 1), 2)
}

func scheduleInRealtime() error {
	err := scheduleAllThreads(&unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: realtimePriority})
	if err != nil {
		return fmt.Errorf("request real-time scheduling: %w; "+
			"grant CAP_SYS_NICE, or set `realtime: false` in the node file", err)
	}
	return nil
}

// Resign undoes [Become] in a child process, which inherits the daemon's scheduling policy. It requires no privileges,
// and does nothing if the process does not use SCHED_RR.
func Resign() error {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil || attr.Policy != unix.SCHED_RR {
		return err
	}
	// The nice value must not decrease, because that would require privileges.
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return err
	}
	nice := int32(20 - priority) // The system call returns 20 - nice, which is between 1 and 40.
	return scheduleAllThreads(&unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: nice})
}

// scheduleAllThreads applies attr to all threads of this process. New threads inherit the policy from their creator.
// A thread that has not been switched yet may create another, so the scan repeats until it finds no new thread.
func scheduleAllThreads(attr *unix.SchedAttr) error {
	switched := map[int]bool{}
	for foundNew := true; foundNew; {
		foundNew = false
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err != nil || switched[id] {
				continue
			}
			err = unix.SchedSetAttr(id, attr, 0)
			if err != nil && !errors.Is(err, unix.ESRCH) { // ESRCH: the thread has exited
				return err
			}
			switched[id] = true
			foundNew = true
		}
	}
	return nil
}
