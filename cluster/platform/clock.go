// Package platform defines the interfaces between a node and its host: the lease clock, the network and the kernel. The
// same node therefore runs on Linux and in the simulator.
//
// It also has the limits that protect listeners from hostile peers.
package platform

import (
	"time"

	"vipd/cluster/uptime"
	"vipd/vip/clock"
)

// Clock is the monotonic clock by which leases are measured.
type Clock interface {
	Now() uptime.Instant
	// NewTimer returns a stopped timer. The caller closes it.
	NewTimer() (Timer, error)
	// NewResumeTimer returns a timer that fires when the machine resumes after a suspension. It may also fire at other
	// times. The caller closes it.
	NewResumeTimer() (Timer, error)
	// Suspended returns how long the machine has been suspended since boot. The value changes only with the next
	// suspension.
	Suspended() time.Duration
}

// Timer fires once for each Set. It may be early or late by up to a ninth of the delay, so the caller must read the
// clock and set the timer again if it was early.
type Timer interface {
	// Set schedules the timer for a [uptime.Instant], replacing any earlier one. If that time has passed, the timer
	// fires at once. Set returns os.ErrClosed after Close.
	Set(at int64) error
	// Wait calls fired each time the timer fires, until the timer is closed.
	Wait(fired func())
	Close() error
}

// Alarm tells another process when a deadline has passed, like [clock.Alarm].
type Alarm interface {
	// Set makes the alarm ring no later than a [uptime.Instant], instead of at the previous one. It never blocks.
	Set(by int64) error
}

// Alarms make the daemon's helper process do what a daemon that hangs or is dead could not.
type Alarms struct {
	// Scripts kills the prepare and release scripts that rely on a lease.
	Scripts Alarm
	// Addresses removes the virtual IPs. It rings later than Scripts while groups are held without a lease.
	Addresses Alarm
}

// NoAlarms returns Alarms that no process listens to.
func NoAlarms() Alarms { return Alarms{Scripts: noAlarm{}, Addresses: noAlarm{}} }

type noAlarm struct{}

func (noAlarm) Set(int64) error { return nil }

// HostClock returns this host's clock.
func HostClock() Clock { return hostClock{} }

type hostClock struct{}

func (hostClock) Now() uptime.Instant            { return uptime.Instant(clock.Now()) }
func (hostClock) NewTimer() (Timer, error)       { return clock.NewTimer() }
func (hostClock) NewResumeTimer() (Timer, error) { return clock.NewResumeTimer() }
func (hostClock) Suspended() time.Duration       { return clock.Suspended() }

// Suspensions detects when the host has been suspended.
type Suspensions struct {
	clock Clock
	total time.Duration // the value of clock.Suspended at the previous call
}

// SuspensionsOf starts detecting suspends with the given clock.
func SuspensionsOf(c Clock) *Suspensions { return &Suspensions{c, c.Suspended()} }

// Backdate makes the next call of Since report all suspends after the host had been suspended for the given total.
func (s *Suspensions) Backdate(total time.Duration) { s.total = total }

// Total returns how long the host had been suspended at the last call of Since.
func (s *Suspensions) Total() time.Duration { return s.total }

// Since returns how long the host was suspended since the previous call, or zero.
func (s *Suspensions) Since() time.Duration {
	before := s.total
	s.total = s.clock.Suspended()
	return s.total - before
}
