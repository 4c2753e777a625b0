package clock

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// An Alarm is a kernel timer that one process keeps postponing while another waits for it. The waiting process uses no
// CPU time until the first one misses its deadline.
type Alarm struct{ timer *Timer }

// NewAlarm returns an Alarm that is not set. The caller closes it.
func NewAlarm() (*Alarm, error) {
	timer, err := NewTimer()
	if err != nil {
		return nil, err
	}
	return &Alarm{timer}, nil
}

// InheritAlarm returns the Alarm whose [Alarm.File] this process has inherited as a file descriptor.
func InheritAlarm(fd int) (*Alarm, error) {
	if err := unix.TimerfdGettime(fd, new(unix.ItimerSpec)); err != nil {
		return nil, fmt.Errorf("file descriptor %d is not an alarm: %w", fd, err)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, fmt.Errorf("inherit an alarm: %w", err)
	}
	timer, err := timerOf(fd)
	if err != nil {
		return nil, err
	}
	return &Alarm{timer}, nil
}

// File returns the file to pass to another process. The Alarm still owns it.
func (a *Alarm) File() *os.File { return a.timer.file }

// Set makes the alarm ring no later than a time of [Now], instead of at the previous one. The alarm is up to an eighth
// of the wait early; see [TimeoutWithin]. Delaying the caller does not delay the alarm.
func (a *Alarm) Set(by int64) error {
	return a.timer.set(unix.TFD_TIMER_ABSTIME, unix.NsecToTimespec(bootTimeBefore(by)))
}

// bootTimeBefore returns a time of CLOCK_BOOTTIME that comes no later than a time of [Now].
func bootTimeBefore(by int64) int64 {
	start := read(unix.CLOCK_BOOTTIME) // read first, so that a delay between the readings makes the result earlier
	return start + max(int64(TimeoutWithin(time.Duration(by-Now()))), 0)
}

// Remaining returns the time until the alarm rings. It returns 0 if the alarm has rung, was never set or is closed.
func (a *Alarm) Remaining() time.Duration {
	var spec unix.ItimerSpec
	_ = a.timer.raw.Control(func(fd uintptr) { _ = unix.TimerfdGettime(int(fd), &spec) })
	return time.Duration(spec.Value.Nano())
}

// Wait calls rang each time the alarm rings, until this process closes it. Only one process may wait.
func (a *Alarm) Wait(rang func()) { a.timer.Wait(rang) }

// Close ends Wait. It does not affect other processes.
func (a *Alarm) Close() error { return a.timer.Close() }
