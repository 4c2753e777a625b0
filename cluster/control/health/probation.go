package health

import (
	"maps"
	"time"

	"vipd/cluster/control/placement"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
)

const (
	// minVerdictTime keeps a group without damping from returning to a failed node at once.
	minVerdictTime = 5 * time.Second
	maxProbation   = time.Hour
)

// Probations says for how long a node is held responsible after a group has failed on it. The map is keyed by group.
//
// The only way to test the node again is to give it the group. So its verdict ends after the group's damping time, whether or not
// anything was repaired. A test that fails costs clients an outage, so the node waits twice as long each time before it asks for
// another one by preempting.
type Probations map[string]probation

type probation struct {
	generation uint64 // of the last assignment under which the group failed
	failedAt   promise.Instant
	repeats    int // how many earlier tenures have failed in a row
}

// Fail records that a group is failing on this node now.
func (p Probations) Fail(group string, generation uint64, now promise.Instant) {
	last, hasFailed := p[group]
	if hasFailed && last.generation != generation {
		last.repeats++
	}
	p[group] = probation{generation: generation, failedAt: now, repeats: last.repeats}
}

// Extend records that the last failure of a group still goes on.
func (p Probations) Extend(group string, now promise.Instant) {
	p.Fail(group, p[group].generation, now)
}

// HasVerdict reports whether the last failure of a group still counts against the node.
func (p Probations) HasVerdict(g *state.Group, now promise.Instant) bool {
	last, hasFailed := p[g.Name]
	return hasFailed && now.Sub(last.failedAt) < verdictTime(g)
}

// IsWaiting reports whether it is too early to test the node with a group again.
func (p Probations) IsWaiting(g *state.Group, now promise.Instant) bool {
	last, hasFailed := p[g.Name]
	const maxDoublings = 10
	wait := max(verdictTime(g), min(verdictTime(g)<<min(last.repeats, maxDoublings), maxProbation))
	return hasFailed && now.Sub(last.failedAt) < wait
}

// Waiting returns the groups for which IsWaiting is true although their verdict has ended. It forgets deleted groups.
func (p Probations) Waiting(view *state.State, now promise.Instant) (groups []string) {
	maps.DeleteFunc(p, func(name string, _ probation) bool { return view.Groups[name] == nil })
	for name := range p {
		if g := view.Groups[name]; p.IsWaiting(g, now) && !p.HasVerdict(g, now) {
			groups = append(groups, name)
		}
	}
	return groups
}

func verdictTime(g *state.Group) time.Duration { return max(placement.DampingTime(g), minVerdictTime) }
