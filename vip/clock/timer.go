package clock

import (
	"errors"
	"fmt"
	"math"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Timer fires at a given time of this clock. If that time passes while the machine is suspended, the Timer fires on
// resume, whereas Go's own timers would keep waiting.
//
// The kernel measures the wait on a clock that NTP may adjust, so a Timer can fire early or late by up to a ninth of
// the wait. The caller must read the clock and set the Timer again if it was early.
type Timer struct {
	file *os.File // a timerfd(2) that Go's poller watches
	raw  syscall.RawConn
}

// NewTimer returns a timer that is not set. The caller closes it.
func NewTimer() (*Timer, error) { return newTimer(unix.CLOCK_BOOTTIME) }

func newTimer(clock int) (*Timer, error) {
	fd, err := unix.TimerfdCreate(clock, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("create a timer: %w", err)
	}
	return timerOf(fd)
}

// timerOf returns a Timer that owns a non-blocking timerfd.
func timerOf(fd int) (*Timer, error) {
	file := os.NewFile(uintptr(fd), "timer")
	raw, err := file.SyscallConn()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create a timer: %w", err), file.Close())
	}
	return &Timer{file: file, raw: raw}, nil
}

// NewResumeTimer returns a timer that fires only when the machine resumes or when the system time is set. The caller
// closes it.
func NewResumeTimer() (*Timer, error) {
	t, err := newTimer(unix.CLOCK_REALTIME)
	if err != nil {
		return nil, err
	}
	const end = math.MaxInt // the last representable second, which is in 2038 on 32-bit systems
	if err := t.set(unix.TFD_TIMER_ABSTIME|unix.TFD_TIMER_CANCEL_ON_SET, unix.Timespec{Sec: end}); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

// Set makes the timer fire once at a time of [Now], instead of the previous one. If that time has passed, it fires at
// once. It returns [os.ErrClosed] after Close.
func (t *Timer) Set(at int64) error {
	wait := at - Now()
	// The frequency of most clocks is adjusted all the time, by at most 500 ppm (MAXFREQ in the kernel's timex.h).
	// Waiting that much longer avoids a second wake-up.
	wait = max(wait+wait/2000, 1) // zero would disarm it
	return t.set(0, unix.NsecToTimespec(wait))
}

func (t *Timer) set(flags uintptr, at unix.Timespec) error {
	spec := unix.ItimerSpec{Value: at}
	var errno syscall.Errno
	err := t.raw.Control(func(fd uintptr) {
		_, _, errno = unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, fd, flags, uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
	})
	if err != nil {
		return os.ErrClosed
	}
	if errno != 0 {
		return fmt.Errorf("set a timer: %w", errno)
	}
	return nil
}

// Wait calls fired each time the timer fires, until the timer is closed.
func (t *Timer) Wait(fired func()) {
	_ = t.raw.Read(func(fd uintptr) bool { // ends when the timer is closed
		if expired(fd) {
			fired()
		}
		return false
	})
}

// expired reports whether a timer has fired since the last call. For NewResumeTimer, that includes a change of the
// clock.
func expired(fd uintptr) bool {
	var times uint64
	_, _, errno := unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&times)), unsafe.Sizeof(times))
	return errno == 0 || errno == unix.ECANCELED
}

// Close ends Wait.
func (t *Timer) Close() error { return t.file.Close() }
