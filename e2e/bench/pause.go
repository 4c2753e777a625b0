package main

import (
	"context"
	"slices"
	"time"
)

// pauseRuns is the number of consecutive pauses that a product must survive to tolerate their length.
const pauseRuns = 5

// pauseSteps returns the pause lengths that are tried, longest first: nine per decade, from 75 s down to 10 ms.
func pauseSteps() []time.Duration {
	var steps []time.Duration
	for decade := 10 * time.Millisecond; decade <= 10*time.Second; decade *= 10 {
		for _, tenths := range []time.Duration{10, 15, 20, 25, 30, 40, 50, 60, 75} {
			steps = append(steps, decade*tenths/10)
		}
	}
	slices.Reverse(steps)
	return steps
}

// longestPause returns the longest pause of the holder that causes no failover, or 0 if even the shortest step does.
func (c *cluster) longestPause(ctx context.Context) (time.Duration, error) {
	// A pause looks like a cut cable to the other hosts, so the failover time is an upper bound.
	cut, err := c.runTrial(ctx, cableCut)
	if err != nil {
		return 0, err
	}
	for _, pause := range pauseSteps() {
		if pause > cut.Downtime {
			continue
		}
		if tolerated, err := c.tolerates(ctx, pause); tolerated || err != nil {
			return pause, err
		}
	}
	return 0, nil
}

func (c *cluster) tolerates(ctx context.Context, pause time.Duration) (bool, error) {
	for range pauseRuns {
		t, err := c.runTrial(ctx, fault{id: longestPauseID, inject: pauseFor(pause), transient: true})
		if err != nil || t.Moved || t.EndedDown {
			return false, err
		}
	}
	return true, nil
}
