// Package clock provides the clock that measures leases. It runs at the rate of the hardware, ignores changes of the
// system time, and includes the time during which the machine was suspended.
//
// The kernel's other clocks, its timers and its jiffies all run slower or faster while NTP adjusts the time. A lease
// measured by them could outlast the voters' promises.
package clock

import (
	"math"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now returns the time in nanoseconds: CLOCK_MONOTONIC_RAW plus the time during which the machine was suspended, which
// that clock omits. Values from the same boot can be compared across processes.
func Now() int64 {
	asleep := host.total() // read first, so that a suspension between the two readings is not included
	return read(unix.CLOCK_MONOTONIC_RAW) + asleep
}

// Suspended returns how long the machine has been suspended since boot. After each suspension, Now may be wrong by up
// to a second. So if this value has changed, times from before and after cannot be compared.
func Suspended() time.Duration { return time.Duration(host.total()) }

// TimeoutWithin returns the longest timeout to give the kernel for something that must end within d. It is an eighth
// shorter, because the kernel's clock may run slow. kernel/time/ntp.c limits the adjustment: up to 10 % by the tick
// (chrony uses up to 8.3 %) and another 0.05 % by the frequency (MAXFREQ), or up to 12.5 % by the kernel's own loop
// (half a second, MAXPHASE, a quarter of it per second; systemd-timesyncd reaches 5 %).
func TimeoutWithin(d time.Duration) time.Duration { return d - d/8 }

// read reads one of the kernel's clocks. It does not notify Go's scheduler, since the call never waits.
func read(clock uintptr) int64 {
	var ts unix.Timespec
	_, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, clock, uintptr(unsafe.Pointer(&ts)), 0)
	if errno != 0 {
		panic("read the clock: " + errno.Error()) // these clocks exist since Linux 2.6.39; nothing is safe without them
	}
	return ts.Nano()
}

// suspensions measures how long the machine has been suspended since boot. That is the difference between
// CLOCK_BOOTTIME and CLOCK_MONOTONIC, which are otherwise the same clock, adjustments included. The kernel reads the
// duration of a suspension from the hardware's clock. Most of those count whole seconds, so each suspension adds an
// error of up to one second, in either direction. A suspension without a tick of that clock cannot be detected.
type suspensions struct {
	boot, monotonic func() int64 // read the clocks
	sum             atomic.Int64 // exact or slightly too large
}

var host = suspensions{
	boot:      func() int64 { return read(unix.CLOCK_BOOTTIME) },
	monotonic: func() int64 { return read(unix.CLOCK_MONOTONIC) },
}

// precision is the precision of comparing clocks. Every suspension is longer.
const precision = int64(100 * time.Microsecond)

// total returns how long the machine has been suspended so far. A delay between the two readings makes their difference
// smaller, and so is never mistaken for a suspension.
func (s *suspensions) total() int64 {
	sum := s.sum.Load()
	if s.boot()-s.monotonic() > sum+precision {
		s.sum.CompareAndSwap(sum, s.measure())
	}
	return s.sum.Load()
}

// measure returns the difference between CLOCK_BOOTTIME and CLOCK_MONOTONIC, or slightly more. It takes the minimum of
// several attempts, because the process may be delayed between two readings.
func (s *suspensions) measure() int64 {
	ahead := int64(math.MaxInt64)
	for range 10 {
		before := s.monotonic()
		ahead = min(ahead, s.boot()-before)
	}
	return ahead
}
