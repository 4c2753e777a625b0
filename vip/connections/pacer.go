package connections

import (
	"context"
	"time"
)

// rest is the pause after each burst of work.
const rest = time.Millisecond

// pacer divides work into bursts.
type pacer struct {
	perBurst int // the number of steps that take about a millisecond
	steps    int
}

// step counts a step, and rests if it ends a burst. It returns an error if ctx has ended by then.
func (p *pacer) step(ctx context.Context) error {
	p.steps++
	if p.steps%p.perBurst != 0 {
		return nil
	}
	time.Sleep(rest)
	return ctx.Err()
}
