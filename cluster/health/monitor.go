package health

import (
	"context"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/script"
	"vipd/cluster/state"
)

// Monitor runs the checks of the groups that this node may hold, each in its own goroutine and each once.
type Monitor struct {
	Base
	programs *script.Runner // runs scripts
	host     machine.Addresses
	links    Links
	wake     chan struct{}
	runs     sync.WaitGroup // a goroutine for each check

	mu    sync.Mutex
	tasks map[string]*task
}

type task struct {
	*result
	check state.Check
	end   context.CancelFunc
}

// NewMonitor returns a Monitor. It starts no goroutine.
func NewMonitor(b Base, programs *script.Runner, host machine.Addresses, links Links) *Monitor {
	return &Monitor{Base: b, programs: programs, host: host, links: links, wake: loop.Subscribe(b.Raft.Commits().Later()), tasks: map[string]*task{}}
}

// Run runs the checks of the state until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	defer m.runs.Wait()
	loop.Run(ctx, m.wake, func() time.Duration {
		m.set(ctx, checksFor(m.Raft.View(), m.Self.Node))
		return time.Hour // a change wakes it
	})
	return nil
}

func checksFor(view *state.State, node string) map[string]state.Check {
	checks := map[string]state.Check{}
	for name, c := range view.Checks {
		if view.UsedOn(node, name) {
			checks[name] = *c
		}
	}
	return checks
}

// AddTo adds the results to a report.
func (m *Monitor) AddTo(report *Report) { report.Checks = m.Status() }

// Status returns the status of each check.
func (m *Monitor) Status() map[string]CheckStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	status := make(map[string]CheckStatus, len(m.tasks))
	for name, t := range m.tasks {
		status[name] = t.CheckStatus
	}
	return status
}

// set replaces the checks, and runs them until ctx ends. Unchanged checks keep their status. Checks that begin together stay
// due at the same instants, so that the host wakes once for them.
func (m *Monitor) set(ctx context.Context, wanted map[string]state.Check) {
	changed := false
	m.mu.Lock()
	for name, t := range m.tasks {
		if c, ok := wanted[name]; !ok || !c.Same(&t.check) {
			t.end()
			delete(m.tasks, name)
			changed = true
		}
	}
	now := time.Now()
	for name, c := range wanted {
		if m.tasks[name] != nil {
			continue
		}
		life, end := context.WithCancel(ctx)
		t := &task{result: newResult(c, now), check: c, end: end}
		m.tasks[name] = t
		m.runs.Go(func() { repeat(life, c, now, m.measured(name, c), func(o CheckOutcome) { m.add(life, name, t, o) }) })
		changed = true
	}
	m.mu.Unlock()
	if changed {
		m.Reports.Outdated.Notify()
	}
}

// measured returns the runner of a check, which reports how long each run took.
func (m *Monitor) measured(name string, c state.Check) runner {
	run := m.runnerOf(c)
	return func(ctx context.Context) CheckOutcome {
		began := time.Now()
		defer func() { m.Counters.CheckRan(name, time.Since(began)) }()
		return run(ctx)
	}
}

// onceLimit is how long a check may take that is only tried.
const onceLimit = 2 * time.Second

// Once runs checks that need not be in force, and returns the results of those that end in time.
func (m *Monitor) Once(ctx context.Context, checks []state.Check) map[string]CheckStatus {
	ctx, cancel := context.WithTimeout(ctx, onceLimit)
	defer cancel()
	results := map[string]CheckStatus{}
	for c, o := range loop.Parallel(checks, func(c state.Check) CheckOutcome { return m.runnerOf(c)(ctx) }) {
		if ctx.Err() == nil {
			r := newResult(c, time.Now())
			r.add(time.Now(), o)
			results[c.Name] = r.CheckStatus
		}
	}
	return results
}

// add counts the result of a run, unless the check has ended meanwhile.
func (m *Monitor) add(ctx context.Context, name string, t *task, o CheckOutcome) {
	m.mu.Lock()
	changed := ctx.Err() == nil && t.add(time.Now(), o)
	s := t.CheckStatus
	m.mu.Unlock()
	if changed {
		m.Log.Info("a check changed", "check", name, "state", s.State, "value", s.Value, "text", s.Text)
		m.Reports.Outdated.Notify()
	}
}
