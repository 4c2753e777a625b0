package health

import (
	"time"

	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

const (
	// minVerdictTime keeps a group without damping from returning to a failed node at once.
	minVerdictTime = 5 * time.Second
	maxProbation   = time.Hour
)

// Probation says for how long a node is held responsible after a group has failed on it. The zero value means that it has not.
//
// The only sure way to test the node again is to give it the group. So its verdict ends after the group's damping time, whether or not
// anything was repaired. A test that fails costs clients an outage, so the node waits twice as long each time before it asks for
// another one by preempting.
type Probation struct {
	generation uint64 // of the last assignment under which the group failed
	failedAt   uptime.Instant
	repeats    int // how many earlier tenures have failed in a row
}

// Failed returns the probation of a group that is failing on this node now.
func (p Probation) Failed(generation uint64, now uptime.Instant) Probation {
	if p.failedAt != 0 && p.generation != generation {
		p.repeats++
	}
	return Probation{generation: generation, failedAt: now, repeats: p.repeats}
}

// Extended returns the probation of a failure that has gone on until now.
func (p Probation) Extended(now uptime.Instant) Probation { return p.Failed(p.generation, now) }

// HasVerdict reports whether the last failure of a group still counts against the node.
func (p Probation) HasVerdict(g *state.Group, now uptime.Instant) bool {
	return p.failedAt != 0 && now.Sub(p.failedAt) < ProbationTime(g)
}

// IsWaiting reports whether it is too early to test the node with a group again.
func (p Probation) IsWaiting(g *state.Group, now uptime.Instant) bool {
	const maxDoublings = 10
	wait := max(ProbationTime(g), min(ProbationTime(g)<<min(p.repeats, maxDoublings), maxProbation))
	return p.failedAt != 0 && now.Sub(p.failedAt) < wait
}

// ProbationTime returns for how long a failure of a group counts against a node that no longer holds it.
func ProbationTime(g *state.Group) time.Duration {
	return max(placement.DampingTime(g), minVerdictTime)
}
