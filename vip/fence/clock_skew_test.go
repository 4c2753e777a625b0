package fence

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/poll"
	"vipd/e2e/vm"
	"vipd/vip/clock"
)

// skewClock makes the virtual machine's clock run faster by a percentage, as an NTP client does. The kernel allows at
// most 10 %. Package vipd/e2e/kernel runs these tests in the virtual machine.
func skewClock(t *testing.T, percent int64) {
	t.Helper()
	if !vm.Inside() {
		t.Skip("runs only in the virtual machine")
	}
	const usual = 10_000 // µs per USER_HZ tick
	set := func(tick int64) {
		_, err := unix.Adjtimex(&unix.Timex{Modes: unix.ADJ_TICK, Tick: tick})
		check(t, err)
	}
	set(usual + usual/100*percent)
	t.Cleanup(func() { set(usual) })

	poll.Until(t, "the speed of the clock has changed", func() bool {
		adjusted := time.Now()
		raw := clock.Now()
		time.Sleep(100 * time.Millisecond)
		off := 100*int64(time.Since(adjusted))/(clock.Now()-raw) - 100
		return off == percent || off == percent-1
	})
}

// The kernel counts the fence's timeout on a clock that runs slow. The fence must still shut in time.
func TestSlowClockDoesNotExtendTheLease(t *testing.T) {
	skewClock(t, -10)
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{})
	const lease = 4 * time.Second
	end := after(lease)
	check(t, f.Open(end))
	check(t, f.Pass(vips))
	poll.Until(t, "fence shuts", func() bool {
		sent := clock.Now()
		replies := p.replies(vips...)
		if late := time.Duration(sent - end); len(replies) > 0 && late > 0 {
			t.Errorf("the host replies %v after the deadline", late)
		}
		return len(replies) == 0
	})
	early := time.Duration(end - clock.Now())
	t.Logf("shut %v before the end of a lease of %v", early, lease)
	if early > lease/5 {
		t.Error("the fence shut too early")
	}
}

// On a fast clock a timer fires early, but by less than a ninth of the wait.
func TestFastClockFiresTimersEarly(t *testing.T) {
	skewClock(t, 10)
	timer, err := clock.NewTimer()
	check(t, err)
	defer timer.Close()
	fired := make(chan int64)
	go timer.Wait(func() { fired <- clock.Now() })
	poll.Until(t, "a timer fires before it is due", func() bool {
		const wait = int64(time.Second)
		due := clock.Now() + wait
		check(t, timer.Set(due))
		early := due - <-fired
		if early > wait/9 {
			t.Fatalf("fired %v early", time.Duration(early))
		}
		return early > 0
	})
}
