package fence

import (
	"errors"
	"testing"
	"time"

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
	c.reads, c.stalls = 0, map[int]func(){n: stall}
}

func until(instant int64) func() {
	return func() { <-time.After(time.Duration(instant - clock.Now())) }
}

// openBriefly opens the fence for some tenths of a second, and returns when that ends.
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
	f := l.open(t, Options{Now: clock.now})
	var end int64
	inTime(t, 600*time.Millisecond, func(e int64) error {
		end = e
		check(t, f.Block(vips))
		check(t, f.Open(after(patience)))
		check(t, f.Hold(vips))
		clock.arm(1, until((after(0)+end)/2))
		return f.Extend(end)
	})
	// If the first attempt counted, the fence would stay open for half the lease after the end.
	until(end + int64(50*time.Millisecond))()
	wantAnswers(t, p, "after the end", nil, vips...)
}

func TestExtendAfterLongStall(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	clock := &stallingClock{}
	f := l.open(t, Options{Now: clock.now})
	first := f.openBriefly(t)
	check(t, f.Hold(vips))

	clock.arm(1, until(first+int64(50*time.Millisecond)))
	if err := f.Extend(after(patience)); !errors.Is(err, ErrShut) {
		t.Errorf("Extend held up beyond the lease: %v, want ErrShut", err)
	}
	wantAnswers(t, p, "after the stale extension", nil, vips...)
}

// A process is stopped twice, before and after it writes. Its late write must not take effect.
func TestStaleWriteDoesNotCount(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	clock := &stallingClock{}
	f := l.open(t, Options{Now: clock.now})
	first := f.openBriefly(t)
	check(t, f.Hold(vips))

	written, resume, extended := make(chan struct{}), make(chan struct{}), make(chan error)
	clock.arm(2, func() { close(written); <-resume })
	go func() {
		check(t, nstest.Join(l.host))
		extended <- f.Extend(after(patience))
	}()
	<-written
	until(first + int64(50*time.Millisecond))()
	wantAnswers(t, p, "an extension is written but not confirmed", nil, vips...)
	close(resume)
	if err := <-extended; !errors.Is(err, ErrShut) {
		t.Errorf("Extend stopped halfway: %v, want ErrShut", err)
	}
	wantAnswers(t, p, "after the extension", nil, vips...)
}

func TestExtendNeverGetsThrough(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	clock := &stallingClock{stalls: map[int]func(){}}
	f := l.open(t, Options{Now: clock.now})
	check(t, f.Open(after(patience)))
	check(t, f.Hold(vips))
	clock.reads = 0
	for attempt := range maxAttempts {
		clock.stalls[2*attempt+1] = func() { until(after(200 * time.Millisecond))() }
	}
	if err := f.Extend(after(patience / 2)); !errors.Is(err, ErrStalled) {
		t.Errorf("Extend held up each time: %v, want ErrStalled", err)
	}
	wantAnswers(t, p, "the older lease still lives", all(vips...), vips...)
	check(t, f.Extend(after(patience)))
}

// An answer of the voters that arrives late extends nothing and does not shorten the current lease.
func TestExtendWithLittleLeft(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	passed := time.Duration(0) // added to the real time
	f := l.open(t, Options{Now: func() int64 { return after(passed) }})
	end := after(patience)
	check(t, f.Open(end))
	check(t, f.Hold(vips))
	passed = patience - minTimeout
	if err := f.Extend(end + 1); !errors.Is(err, ErrStalled) {
		t.Errorf("Extend with %v left: %v, want ErrStalled", minTimeout, err)
	}
	wantAnswers(t, p, "the older lease still lives", all(vips...), vips...)
}

// The kernel treats a timeout shorter than a jiffy as no timeout.
func TestShortLeaseDoesNotStayOpen(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.open(t, Options{})
	for _, left := range []time.Duration{-time.Hour, 0, 1, time.Millisecond, minTimeout} {
		if err := f.Open(after(left)); !errors.Is(err, ErrShut) {
			t.Errorf("Open with %v left: %v, want ErrShut", left, err)
		}
		check(t, f.Open(after(patience)))
		check(t, f.Hold(vips))
		if err := f.Extend(after(left)); !errors.Is(err, ErrShut) {
			t.Errorf("Extend with %v left: %v, want ErrShut", left, err)
		}
		wantAnswers(t, p, "nothing left", nil, vips...)
		check(t, f.Block(vips))
	}
	// The shortest accepted lease does expire.
	for range 20 {
		if err := f.Open(after(minTimeout*8/7 + firstSlack + 500*time.Microsecond)); err != nil && !errors.Is(err, ErrShut) &&
			!errors.Is(err, ErrStalled) {
			t.Fatal(err)
		}
		check(t, f.Hold(vips))
		eventually(t, "fence shuts", func() bool { return len(p.answers(vips...)) == 0 })
		check(t, f.Block(vips))
	}
	if err := f.Open(after(time.Hour)); err == nil {
		t.Error("a lease of an hour was accepted")
	}
}

// The kernel takes a grace period of RCU to reject a transaction, and the daemon stands still meanwhile, also as a voter. On an overloaded
// machine that was seconds, so one late renewal cost all members their leases.
func TestLateExtensionIsNotLeftToTheKernel(t *testing.T) {
	f := newLab(t).open(t, Options{})
	until(f.openBriefly(t))()
	socket := f.writer.socket // a rejection closes it
	if err := f.Extend(after(patience)); !errors.Is(err, ErrShut) || f.writer.socket != socket {
		t.Errorf("Extend after the end: %v, want ErrShut; rejected by the kernel: %t", err, f.writer.socket != socket)
	}
}
