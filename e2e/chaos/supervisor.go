package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"vipd/e2e/harness"
)

// restartAfter is the delay before a daemon that has exited is restarted.
const restartAfter = time.Second

// supervisor starts the daemons and restarts those that exit unexpectedly.
type supervisor struct {
	arena *arena
	stop  context.CancelFunc
	tasks sync.WaitGroup

	mu sync.Mutex
	// down marks the nodes whose daemons must stay stopped.
	down map[string]bool
	// killed marks the processes that a fault has ended on purpose.
	killed map[int]bool
	// exits lists the unexpected exits.
	exits []unexpectedExit
}

// unexpectedExit is a daemon's exit that no fault requested.
type unexpectedExit struct {
	Node     string        `json:"node"`
	At       time.Duration `json:"at_ns"`
	LastLine string        `json:"last_log_line"` // the last line of the log
}

func supervise(a *arena) *supervisor {
	ctx, stop := context.WithCancel(context.Background())
	s := &supervisor{arena: a, stop: stop, down: map[string]bool{}, killed: map[int]bool{}}
	for _, n := range a.Nodes {
		s.tasks.Go(func() { s.run(ctx, n) })
	}
	return s
}

func (s *supervisor) end() {
	s.stop()
	s.tasks.Wait()
}

// expectExit announces that a daemon is about to be ended, and must stay stopped until [supervisor.want].
func (s *supervisor) expectExit(n *harness.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down[n.Name] = true
	s.killed[n.Process().Pid] = true
}

// want allows a node's daemon to run.
func (s *supervisor) want(n *harness.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down[n.Name] = false
}

func (s *supervisor) wanted(n *harness.Node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.down[n.Name]
}

// run supervises one daemon.
func (s *supervisor) run(ctx context.Context, n *harness.Node) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if n.Running() {
			continue
		}
		if s.recordExit(n) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(restartAfter):
			}
		}
		if s.wanted(n) {
			s.start(ctx, n)
		}
	}
}

func (s *supervisor) start(ctx context.Context, n *harness.Node) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	// A failure to start shows up as the next exit, or when the cluster does not recover.
	_ = n.Start(ctx)
}

// recordExit records a daemon's exit once, and reports whether the exit was unexpected.
func (s *supervisor) recordExit(n *harness.Node) bool {
	e := unexpectedExit{Node: n.Name, At: s.arena.since(), LastLine: lastLine(n.Log(4 << 10))}
	pid := n.Process().Pid
	s.mu.Lock()
	expected := s.killed[pid]
	if !expected {
		s.killed[pid] = true
		s.exits = append(s.exits, e)
	}
	s.mu.Unlock()
	if !expected {
		s.arena.printf("%s exited unexpectedly: %s", e.Node, e.LastLine)
	}
	return !expected
}

func (s *supervisor) unexpectedExits() []unexpectedExit {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]unexpectedExit(nil), s.exits...)
}

// lastLine returns the last non-empty line of a log.
func lastLine(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	return fmt.Sprintf("%.400s", lines[len(lines)-1])
}
