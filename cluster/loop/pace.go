package loop

import (
	"context"
	"time"
)

// restFactor is how long a Pace rests, as a multiple of the time that the work and the wait for a CPU have taken.
const restFactor = 5

// Pace makes work that every change causes rest in between. An overloaded host would otherwise spend its CPU time on reporting and
// explaining lost leases, and so lose more of them.
//
// A real-time thread keeps its CPU once it has one, so an overload shows less in slow work than in late wake-ups. A single one is a
// stall and not an overload, and the work is urgent after that. The zero Pace is ready to use, by one goroutine.
type Pace struct{ lateness [2]time.Duration }

// Rest sleeps after work that began at the given time, for no longer than limit.
func (p *Pace) Rest(ctx context.Context, began time.Time, limit time.Duration) {
	rest := min(restFactor*(time.Since(began)+min(p.lateness[0], p.lateness[1])), limit)
	due := time.Now().Add(rest)
	Sleep(ctx, rest)
	p.lateness = [2]time.Duration{time.Since(due), p.lateness[0]}
}
