// Package check runs the health checks of one node.
//
// A [Monitor] runs the checks of every group that the node may hold and keeps a [Status] for each. What a status means
// for a group is decided in package health.
package check

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"vipd/bond"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/vip"
)

// Options configure a Monitor.
type Options struct {
	Node    string // the name of this node
	Log     *slog.Logger
	Clock   platform.Clock
	Replica consensus.Replica // has the specification
	Scripts script.Executor
	Units   Units
	Host    Host
	Links   Links
	Connect ConnectFunc
	Peers   Peers
	// HolderOf returns the node that serves a group now, or "" if there is none that this node could test. It is called only for
	// groups with a service check.
	HolderOf func(group string) string
	// HoldersChanged is notified when a result of HolderOf may have changed.
	HoldersChanged *loop.Topic
	Metrics        prometheus.Registerer // nil: the metrics are not exported
	// OnChange is called when the result of Monitor.Status has changed. It must not block.
	OnChange func()
}

// Host lists the network interfaces by name, like [vip.Host].
type Host interface {
	Interfaces() (map[string]vip.Interface, error)
}

// Links reads the state of a bond and reports the changes of any link, like [bond.Monitor].
type Links interface {
	Status(name string) (bond.Status, error)
	WatchLink(ctx context.Context, name string, changed func()) error
}

// Monitor runs each check in its own goroutine. A check runs once per interval and after each of its events, however many groups use
// it.
type Monitor struct {
	opts     Options
	wake     chan struct{}
	duration *prometheus.GaugeVec
	runs     sync.WaitGroup // the goroutines of the tasks
	files    fileWatch

	mu    sync.Mutex
	tasks map[string]*task // by the name of the check
}

// job is a check that this node has to run.
type job struct {
	check state.Check
	// holder and groups say what a service check tests: the service of these groups on that node.
	holder string
	groups []string
}

// continues reports whether the result of j stays valid for next. A service check starts over for each group that arrives.
func (j job) continues(next job) bool {
	isNew := func(group string) bool { return !slices.Contains(j.groups, group) }
	return j.check.Same(&next.check) && j.holder == next.holder && !slices.ContainsFunc(next.groups, isNew)
}

// task is a check that is being repeated.
type task struct {
	job
	run    runFunc
	clock  platform.Clock
	turn   chan struct{} // is full during a run, because runs must not overlap
	events *events
	dialed lastDialed
	result *debouncer
	cancel context.CancelFunc
}

// NewMonitor returns a Monitor that runs no check until Run is called.
func NewMonitor(opts Options) *Monitor {
	return &Monitor{
		opts:  opts,
		wake:  loop.Subscribe(opts.Replica.Commits().Later(), opts.HoldersChanged),
		tasks: map[string]*task{},
		duration: promauto.With(opts.Metrics).NewGaugeVec(prometheus.GaugeOpts{
			Name: "vipd_check_duration_seconds",
			Help: "How long the last run of a check took on this node.",
		}, []string{"check"}),
	}
}

// Run keeps the running checks in line with the specification until ctx ends. It returns when all checks have ended.
func (m *Monitor) Run(ctx context.Context) error {
	defer m.runs.Wait()
	loop.Run(ctx, m.wake, func() time.Duration {
		m.set(ctx, m.jobs(m.opts.Replica.View()))
		return loop.UntilWoken
	})
	return nil
}

// jobs returns the checks of the groups that this node may hold, by name.
func (m *Monitor) jobs(view *state.State) map[string]job {
	jobs := map[string]job{}
	for name, c := range view.Checks {
		switch {
		case !view.UsedOn(m.opts.Node, name):
		case c.About != state.AboutService:
			jobs[name] = job{check: view.CheckToRun(name)}
		default:
			if j := m.serviceJob(view, c); j.holder != "" {
				jobs[name] = j
			}
		}
	}
	return jobs
}

// serviceJob returns how this node runs a service check: as the holder of some of its groups, or else as a client. The job
// has no holder if there is nothing to test.
func (m *Monitor) serviceJob(view *state.State, c *state.Check) job {
	own := job{check: view.CheckToRun(c.Name)}
	asClient := own
	for _, g := range view.Catalog().ByCheck[c.Name] {
		switch holder := m.opts.HolderOf(g.Name); {
		case holder == m.opts.Node:
			own.holder = holder
			own.groups = append(own.groups, g.Name)
		case view.RunsAsClient(g, c.Name):
			asClient.holder = holder
		}
	}
	if own.holder != "" {
		return own
	}
	return asClient
}

// Status returns the status of each running check, by name.
func (m *Monitor) Status() map[string]Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	statuses := make(map[string]Status, len(m.tasks))
	now := time.Now()
	for name, t := range m.tasks {
		statuses[name] = t.result.statusAt(now)
	}
	return statuses
}

// set replaces the running checks. An unchanged check keeps running and keeps its status.
func (m *Monitor) set(ctx context.Context, wanted map[string]job) {
	changed := false
	m.mu.Lock()
	for name, t := range m.tasks {
		if j, ok := wanted[name]; ok && t.continues(j) {
			t.groups = j.groups
		} else {
			t.cancel()
			delete(m.tasks, name)
			changed = true
		}
	}
	now := time.Now() // checks that start together stay in phase, so the host wakes once for all of them
	for name, j := range wanted {
		if m.tasks[name] == nil {
			m.tasks[name] = m.start(ctx, name, j, now)
			changed = true
		}
	}
	m.mu.Unlock()
	if changed {
		m.opts.OnChange()
	}
}

// start repeats a check until ctx ends or the returned task is canceled.
func (m *Monitor) start(ctx context.Context, name string, j job, now time.Time) *task {
	c := j.check
	ctx, cancel := context.WithCancel(ctx)
	t := &task{job: j, clock: m.opts.Clock, turn: make(chan struct{}, 1), result: newDebouncer(c, now), cancel: cancel}
	t.result.Holder = j.holder
	t.result.AsClient = j.holder != "" && j.holder != m.opts.Node
	if !t.result.AsClient {
		t.result.startBy = now.Add(c.StartPeriod)
	}
	t.events = newEvents(&m.files)
	run := m.runFuncOf(c, t.dialed.follow(m.opts.Connect), t.events)
	t.run = func(ctx context.Context) outcome {
		timer := prometheus.NewTimer(prometheus.ObserverFunc(m.duration.WithLabelValues(name).Set))
		defer timer.ObserveDuration()
		return run(ctx)
	}
	m.runs.Go(func() { t.repeat(ctx, now, func(o outcome) { m.record(ctx, name, t, o) }) })
	m.runs.Go(func() { m.follow(ctx, c, t.events) })
	return t
}

// record applies the outcome of a run, unless the task was canceled in the meantime.
func (m *Monitor) record(ctx context.Context, name string, t *task, o outcome) {
	if _, isLiteral := t.check.Target(); !isLiteral && m.opts.Replica.View().GroupOf(t.dialed.get()) != nil {
		o.Reaches = t.dialed.get()
	}
	// Only the caller's goroutine changes the result, so it may be read without the lock.
	if t.result.wouldFail(o) && m.opts.Replica.View().IsEverCompared(name) {
		o.Scope = scopeOf(ctx, m.opts.Peers, t.check, time.Since(o.Began), t.result.Scope)
	}
	m.mu.Lock()
	changed := ctx.Err() == nil && t.result.add(time.Now(), o)
	status := t.result.Status
	m.mu.Unlock()
	if changed {
		m.opts.Log.Info("check changed", "check", name, "state", status.State, "value", status.Value, "text", status.Text)
		m.opts.OnChange()
	}
}

// OnceTimeout limits the checks that [Monitor.Once] runs, because an operator is waiting for them. It lets a check with a timeout of
// two seconds fail.
const OnceTimeout = 2500 * time.Millisecond

// Once runs checks a single time, whether or not they are in the specification. It returns the status of those that
// finish or time out within OnceTimeout.
func (m *Monitor) Once(ctx context.Context, checks []state.Check) map[string]Status {
	ctx, cancel := context.WithTimeout(ctx, OnceTimeout)
	defer cancel()
	try := func(c state.Check) (status Status) {
		t := task{job: job{check: c}, run: m.runFuncOf(c, m.opts.Connect, nil), clock: m.opts.Clock, turn: make(chan struct{}, 1)}
		t.runOnce(ctx, func(o outcome) {
			result := newDebouncer(c, time.Now())
			result.add(time.Now(), o)
			status = result.Status
		})
		return status
	}
	statuses := map[string]Status{}
	for c, status := range loop.Parallel(checks, try) {
		if status.State != "" {
			statuses[c.Name] = status
		}
	}
	return statuses
}
