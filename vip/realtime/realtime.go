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

// ErrNoBudget means that the process has the privilege, and has got the highest ordinary priority instead. A kernel with
// CONFIG_RT_GROUP_SCHED refuses real-time scheduling in a cgroup that has no real-time budget.
var ErrNoBudget = errors.New("the cgroup may not use real-time scheduling, so the process runs with nice -20")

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
	switch {
	case err == nil:
		return nil
	case scheduleNormally(strongestNice) == nil:
		return fmt.Errorf("%w: %w", ErrNoBudget, err)
	}
	return fmt.Errorf("request real-time scheduling: %w; grant CAP_SYS_NICE, or set `realtime: false` in the node file", err)
}

// strongestNice gives a thread about 87 times the CPU share of one with the default nice value; see sched(7).
const strongestNice = -20

// Resign moves a child process, which inherits the policy of [Become], to the highest priority of ordinary scheduling.
// Without CAP_SYS_NICE, the process keeps its nice value. Resign does nothing if the process does not use SCHED_RR.
//
// Resign is for a process that has deadlines but also starts ordinary programs. With real-time scheduling, its garbage
// collector could spin while it waits for such a start, and so keep that program from the CPU.
func Resign() error {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil || attr.Policy != unix.SCHED_RR {
		return err
	}
	err = scheduleNormally(strongestNice)
	if !errors.Is(err, unix.EPERM) {
		return err
	}
	// RLIMIT_RTPRIO allows real-time scheduling without the privilege to lower the nice value.
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return err
	}
	nice := int32(20 - priority) // The system call returns 20 - nice, which is between 1 and 40.
	return scheduleNormally(nice)
}

func scheduleNormally(nice int32) error {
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
