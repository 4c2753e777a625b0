package fence

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/poll"
	"vipd/vip/clock"
	"vipd/vip/internal/nstest"
)

// A stallingClock is clock.Now, but can delay the caller after it has read the time, as if the process had been stopped
// there.
type stallingClock struct {
	stalls map[int]func() // by the number of the reading, starting at 1
	reads  int
}

func (c *stallingClock) now() int64 {
	c.reads++
	now := clock.Now()
	if stall := c.stalls[c.reads]; stall != nil {
		stall()
	}
	return now
}

// arm delays the n-th reading from now.
func (c *stallingClock) arm(n int, stall func()) {
	c.reads = 0
	c.stalls = map[int]func(){n: stall}
}

// until returns a function that sleeps until an instant.
func until(instant int64) func() {
	return func() { <-time.After(time.Duration(instant - clock.Now())) }
}

// awaitTick returns when the kernel has counted a timer tick after an instant. Timeouts in nftables are counted in ticks,
// which stop while a hypervisor does not run the CPU that counts them. The profile's margin allows for that.
func awaitTick(tb testing.TB, instant int64) {
	tb.Helper()
	until(instant)()
	var now, lastTick unix.Timespec
	check(tb, unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
	for lastTick.Nano() < now.Nano() {
		runtime.Gosched()
		check(tb, unix.ClockGettime(unix.CLOCK_MONOTONIC_COARSE, &lastTick))
	}
}

// openBriefly opens the fence for a few tenths of a second, and returns the deadline.
func (f *Fence) openBriefly(tb testing.TB) (end int64) {
	tb.Helper()
	inTime(tb, 300*time.Millisecond, func(e int64) error {
		end = e
		return f.Open(end)
	})
	return end
}

func TestExtendAfterShortStall(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	clock := &stallingClock{}
	f := l.create(t, Options{Now: clock.now})
	var end int64
	inTime(t, 600*time.Millisecond, func(e int64) error {
		end = e
		check(t, f.Block(vips))
		check(t, f.Open(after(waitTimeout)))
		check(t, f.Pass(vips))
		clock.arm(1, until((after(0)+end)/2))
		return f.Extend(end)
	})
	// If the first attempt counted, the fence would stay open for half the lease after the end.
	awaitTick(t, end)
	wantReplies(t, p, "after the end", nil, vips...)
}

func TestExtendAfterLongStall(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	clock := &stallingClock{}
	f := l.create(t, Options{Now: clock.now})
	first := f.openBriefly(t)
	check(t, f.Pass(vips))

	clock.arm(1, func() { awaitTick(t, first) })
	if err := f.Extend(after(waitTimeout)); !errors.Is(err, ErrShut) {
		t.Errorf("Extend stalled beyond the lease: %v, want ErrShut", err)
	}
	wantReplies(t, p, "after the stale extension", nil, vips...)
}

// The process is stopped after writing the spare timers and before checking the time. That write must not take effect.
func TestStaleWriteDoesNotCount(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	clock := &stallingClock{}
	f := l.create(t, Options{Now: clock.now})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	first := after(2 * time.Second) // The write below has to begin before then.
	check(t, f.Extend(first))

	written := make(chan struct{})
	resume := make(chan struct{})
	extended := make(chan error)
	clock.arm(2, func() { close(written); <-resume })
	go func() {
		check(t, nstest.Join(l.host))
		extended <- f.Extend(after(waitTimeout))
	}()
	select {
	case <-written:
	case err := <-extended:
		t.Fatalf("Extend returned before it had written the timers: %v", err)
	}
	awaitTick(t, first)
	wantReplies(t, p, "an extension is written but not confirmed", nil, vips...)
	close(resume)
	if err := <-extended; !errors.Is(err, ErrShut) {
		t.Errorf("Extend stopped halfway: %v, want ErrShut", err)
	}
	wantReplies(t, p, "after the extension", nil, vips...)
}

// The process is stopped between reading the clock and writing, and is then never scheduled again. The late write must
// not keep the fence open beyond the deadline, whether the process opened the fence or adopted it.
func TestLateWriteIsCappedByThePreviousDeadline(t *testing.T) {
	for _, tt := range []struct {
		extensions int // decides which timer is the limiter
		adopt      bool
	}{{1, false}, {2, false}, {1, true}, {2, true}} {
		l := newLab(t)
		p := l.prober(t)
		f := l.create(t, Options{})
		// A write that is late by a whole minute looks to the kernel like a timeout of a minute.
		writeLate := func() error { return f.lease.renewer.restart(f.lease.spareUpdates(maxTimeout)) }
		var end int64
		inTime(t, 300*time.Millisecond, func(e int64) error {
			end = e
			check(t, errors.Join(f.Block(vips), f.Open(after(waitTimeout)), f.Pass(vips)))
			for range tt.extensions {
				if err := f.Extend(end); err != nil {
					return err
				}
			}
			if writeLate() != nil {
				return ErrShut
			}
			if !tt.adopt {
				return nil
			}
			successor, err := l.adopt(t)
			if err != nil {
				return err
			}
			f = successor
			if writeLate() != nil {
				return ErrShut
			}
			return nil
		})
		awaitTick(t, end)
		wantReplies(t, p, "after the deadline", nil, vips...)
	}
}

func TestExtendStallsOnEveryAttempt(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	var skew, stall time.Duration // each reading of the clock seems to take as long as stall
	f := l.create(t, Options{Now: func() int64 {
		skew += stall
		return after(skew)
	}})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	stall = 2 * time.Second
	if err := f.Extend(after(2 * waitTimeout)); !errors.Is(err, ErrStalled) {
		t.Errorf("Extend stalled on every attempt: %v, want ErrStalled", err)
	}
	wantReplies(t, p, "the previous lease is still valid", all(vips...), vips...)
	stall = 0
	check(t, f.Extend(after(skew+waitTimeout)))
}

// An acknowledgement that arrives very late neither extends nor shortens the current lease.
func TestExtendWithLittleLeft(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	passed := time.Duration(0) // added to the real time
	f := l.create(t, Options{Now: func() int64 { return after(passed) }})
	end := after(waitTimeout)
	check(t, f.Open(end))
	check(t, f.Pass(vips))
	passed = waitTimeout - minTimeout
	if err := f.Extend(end + 1); !errors.Is(err, ErrStalled) {
		t.Errorf("Extend with %v left: %v, want ErrStalled", minTimeout, err)
	}
	wantReplies(t, p, "the previous lease is still valid", all(vips...), vips...)
}

// The kernel treats a timeout shorter than a jiffy as no timeout.
func TestShortLeaseDoesNotStayOpen(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{})
	for _, left := range []time.Duration{-time.Hour, 0, 1, time.Millisecond, minTimeout} {
		if err := f.Open(after(left)); !errors.Is(err, ErrShut) {
			t.Errorf("Open with %v left: %v, want ErrShut", left, err)
		}
		check(t, f.Open(after(waitTimeout)))
		check(t, f.Pass(vips))
		if err := f.Extend(after(left)); !errors.Is(err, ErrShut) {
			t.Errorf("Extend with %v left: %v, want ErrShut", left, err)
		}
		wantReplies(t, p, "nothing left", nil, vips...)
		check(t, f.Block(vips))
	}
	// The shortest accepted lease does expire.
	for range 20 {
		err := f.Open(after(minTimeout*8/7 + writeAllowance + 500*time.Microsecond))
		if err != nil && !errors.Is(err, ErrShut) && !errors.Is(err, ErrStalled) {
			t.Fatal(err)
		}
		check(t, f.Pass(vips))
		poll.Until(t, "fence shuts", func() bool { return len(p.replies(vips...)) == 0 })
		check(t, f.Block(vips))
	}
	if err := f.Open(after(time.Hour)); err == nil {
		t.Error("a lease of an hour was accepted")
	}
}

// The kernel takes an RCU grace period to reject a transaction, which can be seconds on an overloaded host. So a late
// renewal must be detected without one.
func TestLateExtensionNeedsNoTransaction(t *testing.T) {
	f := newLab(t).create(t, Options{})
	awaitTick(t, f.openBriefly(t))
	f.lease.renewer.writer.close()
	if err := f.Extend(after(waitTimeout)); !errors.Is(err, ErrShut) {
		t.Errorf("Extend after the deadline: %v, want ErrShut", err)
	}
	if f.lease.renewer.session == 0 || f.lease.renewer.writer.conn != nil {
		t.Error("Extend attempted a transaction")
	}
}
