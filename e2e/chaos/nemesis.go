package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
)

const (
	// injectTimeout bounds an injection that has to wait, such as an operator's command.
	injectTimeout = 6 * time.Second
	// repairTimeout bounds all attempts to repair one fault. [arena.repairAll] retries whatever is left.
	repairTimeout = 30 * time.Second
)

// Injection records how a scheduled fault was carried out.
type Injection struct {
	Fault
	Text string `json:"text"`
	// On is the affected host. It is empty for a cluster-wide fault.
	On       string        `json:"on,omitempty"`
	Injected time.Duration `json:"injected_ns"`
	Done     time.Duration `json:"done_ns"` // when the injection completed and the fault became active
	Repaired time.Duration `json:"repaired_ns"`
	// Error is why the injection failed, and RepairError is why the repair failed.
	Error       string `json:"error,omitempty"`
	RepairError string `json:"repair_error,omitempty"`
}

// describe returns the fault's text, with the name of the target if that was chosen at run time.
func (d Injection) describe() string {
	text := d.Text
	if d.Target == leaderTarget && d.On != "" {
		text = strings.Replace(text, leaderTarget, d.On, 1)
	}
	if d.Error != "" {
		text += ", not injected"
	}
	return text
}

// nemesis plays a schedule.
type nemesis struct {
	arena      *arena
	locks      locks
	mu         sync.Mutex
	injections []Injection
}

// play injects each fault at its scheduled time and returns when all are repaired. When ctx is done, play skips the
// remaining faults and repairs the active ones immediately.
func (n *nemesis) play(ctx context.Context, faults []Fault) []Injection {
	var all sync.WaitGroup
	for _, f := range faults {
		all.Go(func() { n.do(ctx, f) })
	}
	all.Wait()
	return n.injections
}

func (n *nemesis) do(ctx context.Context, f Fault) {
	if !n.pause(ctx, f.At) {
		return
	}
	defer n.locks.lock(f)()
	if n.arena.since() > f.Until { // The previous fault on this part overran.
		return
	}
	e := executors[f.Kind]
	d := Injection{Fault: f, Text: f.String(), Injected: n.arena.since()}
	n.arena.printf("%s", f)
	callCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), injectTimeout)
	d.Error = text(e.inject(callCtx, n.arena, f))
	cancel()
	d.Done = n.arena.since()
	d.On = n.arena.affectedHost(f)
	n.pause(ctx, f.Until)
	d.RepairError = text(n.repair(e, f))
	d.Repaired = n.arena.since()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.injections = append(n.injections, d)
}

// affectedHost returns the name of the host that a fault has hit.
func (a *arena) affectedHost(f Fault) string {
	if f.Target != leaderTarget {
		return f.Target
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.leader == nil {
		return ""
	}
	return a.leader.Name
}

// repair retries the repair of a fault until it succeeds or times out.
func (n *nemesis) repair(e executor, f Fault) error {
	all, cancel := context.WithTimeout(context.Background(), repairTimeout)
	defer cancel()
	var last error
	for {
		callCtx, cancel := context.WithTimeout(all, injectTimeout)
		err := e.repair(callCtx, n.arena, f)
		cancel()
		switch {
		case err == nil:
			return nil
		case all.Err() == nil || last == nil:
			last = err // After the timeout, err would only report the timeout.
		}
		if all.Err() != nil {
			return last
		}
		select {
		case <-all.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// pause waits until a time since the start of the run. It returns false if ctx is done first.
func (n *nemesis) pause(ctx context.Context, until time.Duration) bool {
	select {
	case <-time.After(until - n.arena.since()):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("%.300s", err)
}

// locks makes a fault wait for an earlier one on the same part of a host, if that one overruns.
type locks struct {
	anyProcess sync.RWMutex // write-locked by a fault against a process that is not chosen yet
	mu         sync.Mutex
	parts      map[string]*sync.Mutex
}

// lock locks the fault's part and returns the function that unlocks it.
func (l *locks) lock(f Fault) func() {
	part := kindNamed(f.Kind).part
	if f.Target == leaderTarget {
		l.anyProcess.Lock()
		return l.anyProcess.Unlock
	}
	if part == "process" {
		l.anyProcess.RLock()
	}
	l.mu.Lock()
	if l.parts == nil {
		l.parts = map[string]*sync.Mutex{}
	}
	key := part + " " + f.Target
	if l.parts[key] == nil {
		l.parts[key] = &sync.Mutex{}
	}
	m := l.parts[key]
	l.mu.Unlock()
	m.Lock()
	return func() {
		m.Unlock()
		if part == "process" {
			l.anyProcess.RUnlock()
		}
	}
}
