// Package realtime has the lease run before all ordinary processes, and the daemon's other work take turns with them.
package realtime

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// realtimePriority is low among real-time tasks, but higher than that of all other tasks.
const realtimePriority = 10

// realtimeProcessors returns on how many processors this daemon runs at a time: half of the host's, and two at most. So other programs, and
// other daemons on a machine with several, always have some. Go's threads also wait for each other in loops, as the garbage collector's do.
// At real-time priority such a loop keeps the one that it waits for from running: with as many threads as processors, 20 daemons on two
// processors lost all leases for minutes after an apply of 200 groups.
func realtimeProcessors(all int) int { return min(max(all/2, 1), 2) }

// Become has this process run before all ordinary ones, so that a busy host does not delay its lease. See [Yield] for its other
// work.
func Become() error {
	runtime.GOMAXPROCS(realtimeProcessors(runtime.NumCPU()))
	err := scheduleInRealtime()
	turn.realtime.Store(err == nil)
	return err
}

// scheduleInRealtime sets SCHED_RR for all threads of this process. New threads inherit it.
func scheduleInRealtime() error {
	done := map[int]bool{}
	for before := -1; len(done) > before; { // a thread that was not changed yet may have begun another one
		before = len(done)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return fmt.Errorf("request real-time scheduling: %w", err)
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err != nil || done[id] {
				continue
			}
			attr := &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: realtimePriority}
			if err := unix.SchedSetAttr(id, attr, 0); err != nil && !errors.Is(err, unix.ESRCH) { // ESRCH: it has ended
				return fmt.Errorf("request real-time scheduling: %w; grant CAP_SYS_NICE, or set `realtime: false` in the node file", err)
			}
			done[id] = true
		}
	}
	return nil
}

// turnLength is how long work may go on after a Yield without waiting again.
const turnLength = time.Millisecond

// turn is the state of Yield. Like scheduling itself, it belongs to the process.
var turn struct {
	realtime atomic.Bool
	mu       sync.Mutex
	began    time.Time
	priority int32 // a struct sched_param
}

// Yield waits until an ordinary process would get a processor. Work that no lease depends on calls it before each step, so it begins only
// when no lease on this host has anything to do, and other programs have had their turn. Without real-time scheduling it does nothing. The
// caller must hold no lock that the lease needs.
//
// The step itself runs in real time. Go cannot run it beside the lease at a lower priority: a thread that is put aside may hold a lock
// of the runtime, or keep the garbage collector from letting the others go on.
func Yield() { YieldBefore(0) }

// YieldBefore is [Yield] before a step that takes about so long. On a crowded machine a long step waits for longer.
func YieldBefore(step time.Duration) {
	if !turn.realtime.Load() {
		return
	}
	for end := time.Now().Add(min(queuingPerStep*step, maxQueuing)); !awaitTurn(step) && time.Now().Before(end); {
		runtime.Gosched() // the short steps of this process have waited for long enough
	}
}

// awaitTurn reports whether it is the turn of a step. It waits for queuing at most.
func awaitTurn(step time.Duration) bool {
	turn.mu.Lock()
	defer turn.mu.Unlock()
	if time.Since(turn.began)+step < turnLength {
		return true
	}
	is := queueAsOrdinary()
	turn.began = time.Now()
	return is
}

// Linux lets ordinary threads go first now and then, so that they do not starve. Then the work of all daemons on a machine would begin at
// once. So a thread that finds other real-time ones waiting for its processor queues again, for a while. Those that give up do begin at once.
// The leases survive a hundred short steps. But for a long one there has to be time for that of each other daemon.
const (
	crowdedAfter   = int64(turnLength / 4)
	queuing        = time.Second / 2
	queuingPerStep = 200
	maxQueuing     = 5 * time.Second
)

// queueAsOrdinary makes this thread an ordinary one, and a real-time one again as soon as it runs. For Go's scheduler that is one system
// call, so another thread runs the goroutines meanwhile. No stack may grow in between. The caller holds turn.mu. It returns false if the
// processor is still crowded.
//
//go:nosplit
//go:norace
func queueAsOrdinary() (free bool) {
	entersyscallblock()
	for first := nanotime(); ; {
		queueAs(unix.SCHED_NORMAL, 0)
		began := nanotime()
		queueAs(unix.SCHED_RR, realtimePriority)
		if free = nanotime()-began < crowdedAfter; free || began-first > int64(queuing) {
			break
		}
	}
	exitsyscall()
	return free
}

// queueAs changes this thread's scheduling, and has it wait behind the others of that kind. Become has shown that this is permitted.
//
//go:nosplit
//go:norace
func queueAs(policy uintptr, priority int32) {
	turn.priority = priority
	_, _, _ = syscall.RawSyscall6(unix.SYS_SCHED_SETSCHEDULER, 0, policy, uintptr(unsafe.Pointer(&turn.priority)), 0, 0, 0)
	_, _, _ = syscall.RawSyscall6(unix.SYS_SCHED_YIELD, 0, 0, 0, 0, 0, 0)
}

// The runtime keeps these for programs that make system calls of their own (go.dev/issue/67401).

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

//go:linkname nanotime runtime.nanotime
func nanotime() int64
