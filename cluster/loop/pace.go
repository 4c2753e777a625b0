package loop

import (
	"context"
	"slices"
	"time"
)

// A Pace rests for a multiple of the time that the work has taken, or of the usual wait for a CPU if that gives more.
const (
	restFactor     = 5
	overloadFactor = 20
	timerSlack     = 3 * time.Millisecond // by which the timers of an idle host are late too
)

// Pace makes work that every change causes rest in between. An overloaded host would otherwise spend its CPU time on reporting and
// explaining lost leases, and so lose more of them. One goroutine at a time may use a Pace.
//
// A real-time thread keeps its CPU once it has one, so an overload shows less in slow work than in late wake-ups. A single delay of
// either kind is a stall and not an overload, and the work is urgent after that.
type Pace struct {
	// Limit is the longest rest in an overload.
	Limit time.Duration

	lateness [3]time.Duration // of the last wake-ups
}

// Rest sleeps after work that began at the given time. Unless the host is overloaded, that takes no longer than afterStall.
func (p *Pace) Rest(ctx context.Context, began time.Time, afterStall time.Duration) {
	lateness := p.lateness
	slices.Sort(lateness[:])
	rest := max(min(restFactor*time.Since(began), afterStall), min(overloadFactor*(lateness[1]-timerSlack), p.Limit))
	due := time.Now().Add(rest)
	Sleep(ctx, rest)
	p.lateness = [3]time.Duration{time.Since(due), p.lateness[0], p.lateness[1]}
}
