package realtime

import (
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/need"
)

// Threads that begin while the others are changed are real-time threads, too. One that is changed late begins them here.
func TestAllThreadsAreRealtime(t *testing.T) {
	t.Cleanup(func() {
		for _, id := range threads(t) {
			_ = unix.SchedSetAttr(id, &unix.SchedAttr{Size: unix.SizeofSchedAttr}, 0)
		}
	})
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pipe[0])
	var blocked sync.WaitGroup
	for range 300 {
		blocked.Go(func() { _, _ = unix.Read(pipe[0], make([]byte, 1)) }) // each takes a thread
	}
	for len(threads(t)) < 300 {
		runtime.Gosched()
	}
	var begun sync.WaitGroup
	first, end := make(chan struct{}), make(chan struct{})
	begun.Go(func() {
		for i := range 200 {
			begun.Add(1)
			blocked.Go(func() {
				runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
				begun.Done()
				<-end
			})
			if i == 0 {
				close(first)
			}
		}
	})
	<-first
	err := scheduleInRealtime()
	begun.Wait()
	others := 0
	for _, id := range threads(t) {
		if attr, err := unix.SchedGetAttr(id, 0); err == nil && attr.Policy != unix.SCHED_RR {
			others++
		}
	}
	close(end)
	unix.Close(pipe[1])
	blocked.Wait()
	need.OK(t, err)
	if others > 0 {
		t.Errorf("%d threads have ordinary scheduling", others)
	}
}

func threads(t *testing.T) (ids []int) {
	t.Helper()
	list, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range list {
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// No daemon takes all processors of a host that has several.
func TestRealtimeProcessors(t *testing.T) {
	for all, want := range map[int]int{1: 1, 2: 1, 3: 1, 4: 2, 64: 2} {
		if got := realtimeProcessors(all); got != want {
			t.Errorf("%d processors of %d", got, all)
		}
	}
}

// Work that yields shares its processor with an ordinary program. Otherwise that would get a twentieth at most.
func TestYieldTakesTurns(t *testing.T) {
	var all, one unix.CPUSet
	need.OK(t, unix.SchedGetaffinity(0, &all))
	for cpu := 0; one.Count() == 0; cpu++ {
		if all.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	busy := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
	need.OK(t, busy.Start())
	t.Cleanup(func() { _ = busy.Wait() })
	need.OK(t, unix.SchedSetaffinity(busy.Process.Pid, &one))

	runtime.LockOSThread() // never unlocked, so the thread ends with the test
	need.OK(t, unix.SchedSetaffinity(0, &one))
	need.OK(t, unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: realtimePriority}, 0))
	turn.realtime.Store(true)
	defer turn.realtime.Store(false)
	var waited, worked time.Duration
	for range 100 {
		began := time.Now()
		Yield()
		waited += time.Since(began)
		for began = time.Now(); time.Since(began) < 2*turnLength; {
		}
		worked += 2 * turnLength
	}
	if attr, err := unix.SchedGetAttr(0, 0); err != nil || attr.Policy != unix.SCHED_RR {
		t.Errorf("afterwards the thread has %+v, %v", attr, err)
	}
	if waited < worked/5 {
		t.Errorf("it worked for %v, and waited for %v", worked, waited)
	}
}
