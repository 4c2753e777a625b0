package realtime

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"vipd/e2e/need"
)

// Threads that are created while the scheduling policy is being changed must get it too.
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
	var started sync.WaitGroup
	first, end := make(chan struct{}), make(chan struct{})
	started.Go(func() {
		for i := range 200 {
			started.Add(1)
			blocked.Go(func() {
				runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
				started.Done()
				<-end
			})
			if i == 0 {
				close(first)
			}
		}
	})
	<-first
	err := scheduleInRealtime()
	started.Wait()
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

// The daemon never occupies every CPU of a multi-CPU host.
func TestRealtimeProcessors(t *testing.T) {
	for all, want := range map[int]int{1: 1, 2: 1, 3: 1, 4: 2, 64: 2} {
		if got := realtimeProcessors(all); got != want {
			t.Errorf("realtimeProcessors(%d) = %d, want %d", all, got, want)
		}
	}
}

// A cgroup without a real-time budget makes the kernel refuse the first request. strace does the same on any kernel.
func TestRefusalLeavesTheHighestOrdinaryPriority(t *testing.T) {
	const asChild = "VIPD_TEST_REFUSED"
	if os.Getenv(asChild) != "" {
		runtime.LockOSThread() // strace counts the calls of each thread.
		if err := scheduleInRealtime(); !errors.Is(err, ErrNoBudget) {
			t.Errorf("got %v, want ErrNoBudget", err)
		}
		for _, id := range threads(t) {
			if attr, err := unix.SchedGetAttr(id, 0); err == nil && (attr.Policy != unix.SCHED_NORMAL || attr.Nice != -20) {
				t.Errorf("thread %d has the policy %d and nice %d", id, attr.Policy, attr.Nice)
			}
		}
		return
	}
	need.Root(t)
	need.Tools(t, "strace")
	child := exec.CommandContext(t.Context(), "strace", "-f", "-o", os.DevNull, "-e", "inject=sched_setattr:error=EPERM:when=1",
		os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), asChild+"=1")
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
