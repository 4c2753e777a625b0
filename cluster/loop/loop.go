// Package loop has the concurrency primitives that the components of a node share.
//
// A component is one goroutine that calls [Run] with a step function. It subscribes to the [Topic] of everything it
// depends on, and each step reads the current state afresh. No data travels through the channels, so a slow component
// never blocks a fast one and never works through a backlog.
package loop

import (
	"context"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"
)

// UntilWoken is what a step function returns if only a wake-up can give it more work.
const UntilWoken = time.Hour

// Run calls step repeatedly until ctx ends, and at least once. step returns how long to wait before the next call. A
// value on wake ends the wait early.
func Run(ctx context.Context, wake <-chan struct{}, step func() time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		ResetTimer(timer, step())
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-wake:
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// RunAll runs components concurrently, and returns when all have returned. The first error ends the context of the others
// and is the result.
func RunAll(ctx context.Context, components ...func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range components {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

// Wake signals channels of capacity one without blocking. Signals that arrive before the receiver runs are coalesced.
func Wake(channels ...chan<- struct{}) {
	for _, c := range channels {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// Woken consumes a pending signal on c and reports whether there was one. It does not block.
func Woken(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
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

// Tick is the interval at which components do periodic work.
const Tick = time.Second

// NextBeat returns the first instant after the given time at which the wall clock is a multiple of interval. Periodic
// work is aligned to these instants, so that a host wakes once for all of it. Correctness never depends on the wall
// clock.
func NextBeat(after time.Time, interval time.Duration) time.Time {
	sinceBeat := (time.Duration(after.UnixNano())%interval + interval) % interval
	return after.Add(interval - sinceBeat)
}

// tickPhase is a random offset that keeps the daemons of a cluster from all ticking at the same instant.
var tickPhase = rand.N[time.Duration](10) * Tick / 10

// UntilTick returns the time until the daemon's next tick, which is at least a quarter of a Tick away. All components
// share these instants, as timers do with the kernel's round_jiffies.
func UntilTick() time.Duration {
	now := time.Now()
	return NextBeat(now.Add(Tick/4+tickPhase), Tick).Sub(now) - tickPhase
}
