package clock

import (
	"fmt"
	"math"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Deadline is like an [Alarm], but lives in the first bytes of a file on a tmpfs. It therefore outlasts the process that sets it,
// and the next one can go on postponing it. Once it has passed, it stays passed. Only one process may set it at a time.
type Deadline struct {
	memory []byte
	at     *atomic.Int64  // by CLOCK_BOOTTIME; 0 until it is first set
	wakes  *atomic.Uint32 // a futex that changes whenever the deadline becomes earlier
}

// DeadlineSize is how much of its file a Deadline uses.
const DeadlineSize = 16

// The operations of futex(2), which package unix lacks.
const (
	futexWait = 0
	futexWake = 1
)

// MapDeadline returns the Deadline in a file, which must have at least DeadlineSize bytes. Zeros mean that it is not set.
func MapDeadline(file *os.File) (*Deadline, error) {
	if _, err := file.ReadAt(make([]byte, DeadlineSize), 0); err != nil {
		return nil, fmt.Errorf("read the deadline in %s: %w", file.Name(), err)
	}
	memory, err := unix.Mmap(int(file.Fd()), 0, DeadlineSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", file.Name(), err)
	}
	return &Deadline{
		memory: memory,
		at:     (*atomic.Int64)(unsafe.Pointer(&memory[0])),
		wakes:  (*atomic.Uint32)(unsafe.Pointer(&memory[8])),
	}, nil
}

// Set is like [Alarm.Set]. It has no effect on a deadline that has passed.
func (d *Deadline) Set(by int64) error {
	at := bootTimeBefore(by)
	for {
		old := d.at.Load()
		if old != 0 && old <= read(unix.CLOCK_BOOTTIME) {
			return nil
		}
		if d.at.CompareAndSwap(old, at) {
			if at < old {
				d.wake()
			}
			return nil
		}
	}
}

// Expire makes the deadline pass now.
func (d *Deadline) Expire() {
	d.at.Store(1)
	d.wake()
}

func (d *Deadline) wake() {
	d.wakes.Add(1)
	_, _, _ = unix.Syscall(unix.SYS_FUTEX, uintptr(unsafe.Pointer(d.wakes)), futexWake, math.MaxInt32)
}

// Remaining returns the time until the deadline. It returns 0 if that has passed, or was never set.
func (d *Deadline) Remaining() time.Duration {
	now := read(unix.CLOCK_BOOTTIME) // read first, so that a delay between the readings cannot hide a postponement
	return time.Duration(max(d.at.Load()-now, 0))
}

// Wait returns when the deadline has passed.
func (d *Deadline) Wait() {
	for {
		wakes := d.wakes.Load()
		left := d.Remaining()
		if left == 0 {
			return
		}
		// The kernel's timeout ignores a suspension, so a long one is taken in steps.
		timeout := unix.NsecToTimespec(int64(min(left, time.Second)))
		_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(d.wakes)), futexWait, uintptr(wakes),
			uintptr(unsafe.Pointer(&timeout)), 0, 0)
	}
}

// Close does not change the deadline. No other method may be called during or after it.
func (d *Deadline) Close() error { return unix.Munmap(d.memory) }
