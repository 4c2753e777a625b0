// Package uptime has the type of the readings of a machine's lease clock. That clock runs at the rate of the hardware, includes
// suspensions and never jumps. A node reads it through platform.Clock.
package uptime

import (
	"math"
	"time"
)

// Instant is a time in nanoseconds on the lease clock. Only instants from the same boot of the same machine can be compared.
type Instant int64

// Never is later than any instant that a clock returns.
const Never = Instant(math.MaxInt64)

// Add returns t+d.
func (t Instant) Add(d time.Duration) Instant { return t + Instant(d) }

// Sub returns t-u.
func (t Instant) Sub(u Instant) time.Duration { return time.Duration(t - u) }

// Before reports whether t is earlier than u.
func (t Instant) Before(u Instant) bool { return t < u }

// After reports whether t is later than u.
func (t Instant) After(u Instant) bool { return t > u }
