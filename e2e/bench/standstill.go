package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A hypervisor can stall a CPU for longer than a lease. To detect that, a watcher process runs one thread per CPU at the
// highest real-time priority, and records when a thread wakes up late.

// standstillVariable is the environment variable that tells a child process to act as the watcher.
const standstillVariable = "VIPD_E2E_STANDSTILL"

const (
	standstillEach = 2 * time.Millisecond
	// standstillFrom is the shortest stall that is recorded.
	standstillFrom     = 5 * time.Millisecond
	standstillPriority = 20
)

// standstillMain runs the watcher if watchProcessors started this process for that purpose.
func standstillMain() {
	if os.Getenv(standstillVariable) == "" {
		return
	}
	debug.SetGCPercent(-1)
	runtime.GOMAXPROCS(runtime.NumCPU() + 2)
	var writing sync.Mutex
	for cpu := range runtime.NumCPU() {
		go watchProcessor(cpu, func(start, gap int64) {
			writing.Lock()
			defer writing.Unlock()
			fmt.Println(start, gap)
		})
	}
	_, _ = io.Copy(io.Discard, os.Stdin) // ends with the process that made this one
	os.Exit(0)
}

// watchProcessor sleeps on one processor and reports when it wakes up late, in Unix nanoseconds.
func watchProcessor(cpu int, late func(start, gap int64)) {
	runtime.LockOSThread()
	var set unix.CPUSet
	set.Set(cpu)
	_ = unix.SchedSetaffinity(0, &set) // A failure only makes the watcher less precise.
	for last := time.Now(); ; {
		pause := unix.NsecToTimespec(int64(standstillEach))
		_ = unix.Nanosleep(&pause, nil) // cut short by a signal, it sleeps again
		now := time.Now()
		if gap := now.Sub(last); gap > standstillFrom {
			late(last.UnixNano(), int64(gap))
		}
		last = now
	}
}

// processors collects what the watcher notices.
type processors struct {
	watcher int // its process id

	mu     sync.Mutex
	stands []stand
}

type stand struct {
	start time.Time
	gap   time.Duration
}

// watchProcessors starts the watcher; it ends with ctx.
func watchProcessors(ctx context.Context) (*processors, error) {
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Env = append(os.Environ(), standstillVariable+"=1")
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if _, err := cmd.StdinPipe(); err != nil { // held open; the watcher ends when this process does
		return nil, err
	}
	if err := startInRealtime(cmd); err != nil {
		return nil, fmt.Errorf("watch the processors: %w", err)
	}
	p := &processors{watcher: cmd.Process.Pid}
	go func() {
		p.read(out)
		_ = cmd.Wait() // ended by ctx
	}()
	return p, nil
}

// startInRealtime starts a process in which all threads have standstillPriority, if permitted. Go's threads spin while
// they wait for each other, so a real-time thread that waited for an ordinary one could block its CPU for half a second.
func startInRealtime(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: standstillPriority}, 0)
		started <- cmd.Start()
	}()
	return <-started
}

func (p *processors) read(from io.Reader) {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		var start, gap int64
		if _, err := fmt.Sscan(lines.Text(), &start, &gap); err != nil {
			continue
		}
		p.mu.Lock()
		p.stands = append(p.stands, stand{time.Unix(0, start), time.Duration(gap)})
		p.mu.Unlock()
	}
}

// longest returns the longest stall of any CPU that overlaps with a period.
func (p *processors) longest(from, to time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	var longest time.Duration
	for _, s := range p.stands {
		if s.start.Before(to) && s.start.Add(s.gap).After(from) {
			longest = max(longest, s.gap)
		}
	}
	return longest
}
