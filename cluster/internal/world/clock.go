package world

import (
	"math"
	"os"
	"sync"
	"time"

	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/vip/clock"
)

// driftingClock is a clock that runs at its own rate.
type driftingClock struct {
	rate  float64   // relative to virtual time; 0 stops the clock
	at    int64     // this clock's reading when the rate last changed
	since time.Time // the virtual time of that change
}

func (c *driftingClock) now() int64 { return c.at + int64(float64(time.Since(c.since))*c.rate) }

// set changes the rate without making the clock jump.
func (c *driftingClock) set(rate float64) {
	c.at = c.now()
	c.since = time.Now()
	c.rate = rate
}

// until returns the virtual time that passes until this clock reads at. It returns math.MaxInt64 for a stopped clock.
func (c *driftingClock) until(at int64) time.Duration {
	if c.rate == 0 {
		return math.MaxInt64
	}
	return time.Duration(math.Ceil(float64(at-c.now()) / c.rate))
}

// processClock is a host's clock, as seen by a process.
type processClock struct{ *process }

// Now implements platform.Clock.
func (c processClock) Now() uptime.Instant {
	w := c.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	return uptime.Instant(c.host.hardware.now())
}

// NewTimer implements platform.Clock.
func (c processClock) NewTimer() (platform.Timer, error) { return c.host.newTimer(c.process), nil }

// NewResumeTimer implements platform.Clock.
func (c processClock) NewResumeTimer() (platform.Timer, error) {
	t := c.host.newTimer(c.process)
	t.firesOnResume = true
	return t, nil
}

// Suspended implements platform.Clock. Every step of the lease manager begins with this call, so a stopped process waits
// here. Its goroutines would otherwise keep stepping the manager whenever one of Go's own timers fires.
func (c processClock) Suspended() time.Duration {
	w := c.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	for c.stopped && !c.dead {
		c.continued.Wait()
	}
	return time.Duration(c.host.asleep)
}

// timer measures its wait with the kernel's adjusted clock, like the real one. The world's mu guards it.
type timer struct {
	owner         *process
	changed       *sync.Cond
	firesOnResume bool
	set           bool  // the timer has been set and has not expired yet
	at            int64 // when it expires, on the kernel's clock
	due           bool  // it has fired, and Wait has not reported that yet
	closed        bool
	running       *time.Timer // calls expire
}

func (h *Host) newTimer(owner *process) *timer {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	t := &timer{owner: owner, changed: sync.NewCond(&h.world.mu)}
	h.timers[t] = true
	return t
}

// Set implements platform.Timer.
func (t *timer) Set(at int64) error {
	h := t.owner.host
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	if t.closed {
		return os.ErrClosed
	}
	wait := max(at-h.hardware.now(), 0)
	t.at = h.kernelTime.now() + wait
	t.set = true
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

// expire fires the timer, or arms it again if the clock has slowed down since it was armed.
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

// Wait implements platform.Timer.
func (t *timer) Wait(fired func()) {
	for t.awaitFiring() {
		fired()
	}
}

// awaitFiring blocks until the timer has fired and its process is running. It returns false once the timer is closed.
func (t *timer) awaitFiring() bool {
	t.owner.host.world.mu.Lock()
	defer t.owner.host.world.mu.Unlock()
	for !t.closed && (!t.due || t.owner.stopped) {
		t.changed.Wait()
	}
	t.due = false
	return !t.closed
}

// Close implements platform.Timer.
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

// alarm is a timer that a daemon sets and its helper process waits for. The world's mu guards it.
type alarm struct {
	daemon  *process
	ring    func()
	at      int64 // on the kernel's clock; 0 unless the alarm is set
	running *time.Timer
}

// Set implements platform.Alarm.
func (a *alarm) Set(by int64) error {
	h := a.daemon.host
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	at := h.kernelTime.now() + int64(clock.TimeoutWithin(time.Duration(by-h.hardware.now())))
	a.daemon.act(func() {
		a.at = at
		a.arm()
	})
	return nil
}

// arm schedules the alarm for the current rate of the clock.
func (a *alarm) arm() {
	if a.running != nil {
		a.running.Stop()
	}
	h := a.daemon.host
	if wait := h.kernelTime.until(a.at); a.at != 0 && wait != math.MaxInt64 {
		a.running = h.world.after(max(wait, 0), a.expire)
	}
}

func (a *alarm) expire() {
	if a.daemon.host.kernelTime.now() < a.at {
		a.arm()
		return
	}
	a.at = 0
	a.ring()
}
