package check

import (
	"context"
	"sync"
	"time"
)

// maxLateness is how long after its timeout a running process notices that.
const maxLateness = 500 * time.Millisecond

// repeat starts a run at due, once per interval and after each event, and passes each outcome to record. It returns when ctx has
// ended and the last run has returned.
func (t *task) repeat(ctx context.Context, due time.Time, record func(outcome)) {
	defer func() {
		t.turn <- struct{}{} // Otherwise a peer's retest could still use the events.
		t.events.close()
	}()
	interval := t.check.Interval
	for eventAt := (time.Time{}); ctx.Err() == nil; eventAt = t.events.await(ctx, due) {
		slot := time.Now()
		if !slot.Before(due) {
			slot, due = due, due.Add(interval)
		}
		// record may wait for a peer's retest while that peer waits for one here, so it must not hold up the end of the turn.
		var recording sync.WaitGroup
		t.runOnce(ctx, func(o outcome) {
			o.Slot, o.EventAt = slot, eventAt
			recording.Go(func() { record(o) })
		})
		recording.Wait()
		// The schedule does not drift with the duration of the runs. A run that is only a little late still takes place, because
		// the default timeout ends the previous one just after it was due.
		for time.Since(due) > interval/10 {
			due = due.Add(interval)
		}
	}
}

// runOnce waits for its turn and runs the check. It records a failure as soon as the timeout expires, but returns only when the
// run has returned. A script that ignores SIGTERM takes two more seconds.
func (t *task) runOnce(ctx context.Context, record func(outcome)) {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return
	}
	began, suspended := time.Now(), t.clock.Suspended()
	timeout := t.check.Timeout
	runCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var running sync.WaitGroup
	defer running.Wait()
	finished := make(chan outcome, 1)
	running.Go(func() { finished <- t.run(runCtx) })

	var o outcome
	select {
	case o = <-finished:
	case <-runCtx.Done():
	}
	// A dial has a timer of its own for the same deadline, which may fire before that of the context.
	if runCtx.Err() != nil || (!o.OK && time.Since(began) >= timeout) {
		if t.clock.Suspended() != suspended || time.Since(began) > timeout+maxLateness {
			return // This process has stood still, so the timeout says nothing about the service.
		}
		o = outcome{Text: "timed out after " + timeout.String(), NoResponse: true}
	}
	o.Began = began
	if ctx.Err() == nil {
		record(o)
	}
}
