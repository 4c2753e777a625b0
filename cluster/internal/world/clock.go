package world

import (
	"math"
	"os"
	"sync"
	"time"

	"vipd/cluster/machine"
	"vipd/cluster/promise"
)

// driftingClock is a clock that runs at its own rate.
type driftingClock struct {
	rate  float64
	at    int64 // the time of this clock at since
	since time.Time
}

func (p *driftingClock) now() int64 { return p.at + int64(float64(time.Since(p.since))*p.rate) }

func (p *driftingClock) set(rate float64) { p.at, p.since, p.rate = p.now(), time.Now(), rate }

// until returns how long it takes until this clock reaches a time. For a clock that stands still, that is forever.
func (p *driftingClock) until(at int64) time.Duration {
	if p.rate == 0 {
		return math.MaxInt64
	}
	return time.Duration(math.Ceil(float64(at-p.now()) / p.rate))
}

// processClock is a host's clock, as seen by a process.
type processClock struct{ *process }

// Now implements machine.Clock.
func (c processClock) Now() promise.Instant {
	w := c.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	return promise.Instant(c.host.hardware.now())
}

// NewTimer implements machine.Clock.
func (c processClock) NewTimer() (machine.Timer, error) { return c.host.newTimer(c.process), nil }

// NewResumeTimer implements machine.Clock.
func (c processClock) NewResumeTimer() (machine.Timer, error) {
	t := c.host.newTimer(c.process)
	t.firesOnResume = true
	return t, nil
}

// Suspended implements machine.Clock.
func (c processClock) Suspended() time.Duration {
	w := c.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Duration(c.host.asleep)
}

// timer measures its wait with the kernel's adjusted clock, like the real one. The world's mu guards it.
type timer struct {
	owner         *process
	changed       *sync.Cond
	firesOnResume bool
	set           bool
	at            int64 // on the kernel's clock
	due           bool
	closed        bool
	running       *time.Timer
}

func (h *Host) newTimer(owner *process) *timer {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	t := &timer{owner: owner, changed: sync.NewCond(&h.world.mu)}
	h.timers[t] = true
	return t
}

// Set implements machine.Timer.
func (t *timer) Set(at int64) error {
	h := t.owner.host
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	if t.closed {
		return os.ErrClosed
	}
	t.at, t.set = h.kernelTime.now()+max(at-h.hardware.now(), 0), true
	t.arm()
	return nil
}

// arm schedules the timer for the current rate of the clock.
func (t *timer) arm() {
	if t.running != nil {
		t.running.Stop()
	}
	if wait := t.owner.host.kernelTime.until(t.at); t.set && wait != math.MaxInt64 {
		t.running = t.owner.host.world.after(max(wait, 0), t.expire)
	}
}

func (t *timer) expire() {
	if !t.set || t.closed {
		return
	}
	if t.owner.host.kernelTime.now() < t.at {
		t.arm()
		return
	}
	t.set = false
	t.fire()
}

func (t *timer) fire() {
	t.due = true
	t.changed.Broadcast()
}

// Wait implements machine.Timer.
func (t *timer) Wait(fired func()) {
	for t.fired() {
		fired()
	}
}

func (t *timer) fired() bool {
	t.owner.host.world.mu.Lock()
	defer t.owner.host.world.mu.Unlock()
	for !t.closed && (!t.due || t.owner.stopped) {
		t.changed.Wait()
	}
	t.due = false
	return !t.closed
}

// Close implements machine.Timer.
func (t *timer) Close() error {
	h := t.owner.host
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	if t.closed {
		return os.ErrClosed
	}
	t.closed = true
	delete(h.timers, t)
	if t.running != nil {
		t.running.Stop()
	}
	t.changed.Broadcast()
	return nil
}
