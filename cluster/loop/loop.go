// Package loop has the concurrency primitives that the components of a node share: a loop that runs a step function
// when it is woken or due, and topics that wake such loops.
package loop

import (
	"context"
	"math/rand/v2"
	"time"
)

// Wake wakes the receivers of channels of capacity one. Several calls before one wakes count as one.
func Wake(channels ...chan<- struct{}) {
	for _, c := range channels {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// Woken reports whether a channel was woken since it was last read. It does not wait.
func Woken(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Run takes a step, and further ones until ctx ends. Each returns how long to wait for the next, unless wake receives before.
func Run(ctx context.Context, wake <-chan struct{}, step func() time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for goOn := true; goOn; goOn = ctx.Err() == nil {
		ResetTimer(timer, step())
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-wake:
		}
	}
}

// ResetTimer makes t fire after d, or at once if d is negative.
func ResetTimer(t *time.Timer, d time.Duration) { t.Reset(max(d, 0)) }

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// Tick is how often the parts of a daemon check their state although nothing has woken them.
const Tick = time.Second

// NextBeat returns the first instant after a time at which the time of day is a multiple of an interval. What happens again and again does
// so at these instants. Then a host wakes once for all of it, and a voter once for all hosts whose clocks agree. Nothing else depends on
// the time of day being right.
func NextBeat(after time.Time, each time.Duration) time.Time {
	return after.Add(each - (time.Duration(after.UnixNano())%each+each)%each)
}

// tickPhase keeps the ticks of daemons apart. Each is at a beat of the default profile's renewals.
var tickPhase = rand.N[time.Duration](10) * Tick / 10

// UntilTick returns how long to wait for the next tick, a quarter of one at least. All parts wait for the same
// instants, so that an idle daemon wakes once for all of them, like the kernel's round_jiffies.
func UntilTick() time.Duration {
	now := time.Now()
	return NextBeat(now.Add(Tick/4+tickPhase), Tick).Sub(now) - tickPhase
}
