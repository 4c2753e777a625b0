package check

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// An event never is a result. It only makes a check run before it is due, so a lost or false event costs nothing but time, and
// polling remains as the safety net.
//
//	netlink, systemd's signals   Monitor.follow reports them for as long as the check exists
//	pidfd, inotify               each run says what it depends on, because that can change

// A storm of events causes a burst of runs, and then one in each earlyRunInterval. The burst covers a server whose processes die
// one after another.
const (
	earlyRunBurst    = 10
	earlyRunInterval = 100 * time.Millisecond
)

// events collects the events of one check. A nil *events watches nothing, which suits a single run.
type events struct {
	arrived   chan struct{}
	limit     *rate.Limiter
	files     *fileWatch
	processes processWatch
	// writingUntil is when the last write of the file has ended. It lies ahead while the writer has the file open.
	writingUntil atomic.Pointer[time.Time]
}

func newEvents(files *fileWatch) *events {
	return &events{arrived: make(chan struct{}, 1), limit: rate.NewLimiter(rate.Every(earlyRunInterval), earlyRunBurst), files: files}
}

func (e *events) notify() { loop.Wake(e.arrived) }

// await waits for an event, or until the next run is due. It returns the time of the event, which is zero if there was none.
func (e *events) await(ctx context.Context, due time.Time) (eventAt time.Time) {
	timer := time.NewTimer(time.Until(due))
	defer timer.Stop()
	select {
	case <-e.arrived:
		eventAt = time.Now()
		loop.Sleep(ctx, min(e.limit.Reserve().Delay(), time.Until(due)))
	case <-timer.C:
	case <-ctx.Done():
	}
	loop.Woken(e.arrived) // The run that follows covers these too.
	return eventAt
}

// watchFile makes a change of a file an event. Call it before the file is read.
func (e *events) watchFile(path string) {
	if e != nil {
		e.files.add(path, e)
	}
}

// wasWritingAt reports whether some program has been writing the watched file at or after a recent time. If so, the check runs again
// when that program closes the file.
func (e *events) wasWritingAt(ctx context.Context, at time.Time) bool {
	if e == nil || !loop.Sleep(ctx, replaceTime/2) { // The kernel reports a change only after making it.
		return false
	}
	until := e.writingUntil.Load()
	return until != nil && until.After(at)
}

// watchProcesses makes the end of any of these processes an event, in place of the previous ones.
func (e *events) watchProcesses(pids []int) {
	if e != nil {
		e.processes.set(pids, e.notify)
	}
}

func (e *events) close() {
	e.files.remove(e)
	e.processes.set(nil, nil)
}

// follow reports the events of a check's link or unit until ctx ends. It returns at once for other kinds of check.
func (m *Monitor) follow(ctx context.Context, c state.Check, e *events) {
	var watch func() error
	switch {
	case c.Interface != "":
		watch = func() error { return m.opts.Links.WatchLink(ctx, c.Interface, e.notify) }
	case c.Bond != nil:
		watch = func() error { return m.opts.Links.WatchLink(ctx, c.Bond.Name, e.notify) }
	case c.Unit != "":
		watch = func() error { return m.opts.Units.Watch(ctx, c.Unit, e.notify) }
	default:
		return
	}
	for ctx.Err() == nil {
		retryAt := time.Now().Add(loop.Tick)
		if err := watch(); loop.Sleep(ctx, time.Until(retryAt)) {
			m.opts.Log.Debug("cannot receive the events of a check; trying again", "check", c.Name, "error", err)
		}
	}
}
