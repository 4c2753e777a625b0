package lease

import (
	"sync/atomic"
	"time"

	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

const (
	// minTimer is the shortest wait of the timer. Without it, a deadline that fails to advance would spin on a CPU,
	// which under real-time scheduling stalls the whole host.
	minTimer = 100 * time.Microsecond
	// maxTimer is the longest wait of the timer. The watchdog relies on it; see [Manager.LastTick].
	maxTimer = time.Second
)

// timer wakes the Manager at the next deadline of its state machines. Only lastFired may be called outside a step.
type timer struct {
	host    platform.Timer
	due     uptime.Instant // when it fires, or uptime.Never
	firedAt atomic.Int64
}

func newTimer(now uptime.Instant) *timer {
	t := &timer{}
	t.fired(now)
	return t
}

func (t *timer) set(now, deadline uptime.Instant) error {
	due := min(deadline, t.lastFired().Add(maxTimer))
	if due == t.due {
		return nil
	}
	t.due = due
	return t.host.Set(int64(max(due, now.Add(minTimer))))
}

func (t *timer) fired(now uptime.Instant) {
	t.due = uptime.Never
	t.firedAt.Store(int64(now))
}

func (t *timer) lastFired() uptime.Instant { return uptime.Instant(t.firedAt.Load()) }
