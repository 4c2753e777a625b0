package health

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// Blackhole records that no prober could reach a group while this node held it. The node remembers that until it holds
// the group again and is reachable, or the verdict ends; see [Probation].
type Blackhole struct {
	Generation uint64 `json:"generation"` // of the assignment under which the node held the group
	Why        string `json:"why"`
	// Everywhere is set if the group was unreachable on another node too. Moving it again would not help.
	Everywhere bool `json:"everywhere,omitempty"`
	// For is how long the group has been unreachable. It is zero unless the node holds the group and the probes fail.
	For time.Duration `json:"for,omitempty"`
}

// blackholeClearTime is how long a group must be on a node without a failed probe before it counts as reachable there.
// The probers need some seconds to detect and report a failure.
const blackholeClearTime = 10 * time.Second

// blackholes are the groups that were unreachable on this node, and have not been reachable on it since, by name.
type blackholes map[string]*blackholeState

type blackholeState struct {
	Blackhole
	probation    Probation
	hasEnded     bool           // the verdict no longer counts, and only the probation remains
	failingSince uptime.Instant // zero unless the group is unreachable here now
	passingSince uptime.Instant // zero unless the group is here and no probe fails
}

// update applies the current probe results and returns the entries for this node's report.
func (b blackholes) update(view *state.State, self string, reports map[string]Report, now uptime.Instant) map[string]Blackhole {
	verdicts := ProbeVerdicts(view, reports)
	maps.DeleteFunc(verdicts, func(_ string, verdict *ProbeVerdict) bool { return verdict.Holder != self })
	// A retest has to be passed, so even a verdict that a lossy link makes doubtful counts then.
	fails := func(group string) bool {
		isRetest := b[group] != nil && b[group].hasEnded
		return verdicts[group].IsBlackholed() || (isRetest && verdicts[group].AllFailed())
	}
	for group, verdict := range verdicts {
		if fails(group) {
			b.detect(group, view.Assignments[group].Generation, verdict, now)
		}
	}

	entries := map[string]Blackhole{}
	for group, entry := range b {
		// The probers' verdict ends as soon as the group is reassigned or released, but its next holder needs to know of it.
		assignment := view.Assignments[group]
		isLeaving := assignment != nil && (assignment.Holder != self || reports[self].Holds[group] == 0)
		handingOver := entry.failingSince != 0 && isLeaving && now.Sub(entry.probation.failedAt) < MaxReportAge
		if verdicts[group].IsBlackholed() || handingOver { // A doubtful verdict fails a retest, but does not count as downtime.
			entry.For = now.Sub(entry.failingSince)
		} else {
			entry.For = 0
			entry.failingSince = 0
		}
		elsewhere := len(blackholedOn(reports, group, self)) > 0
		switch {
		case assignment == nil || !view.Groups[group].Probe:
			delete(b, group)
		case assignment.Holder != self && entry.Everywhere && !elsewhere && !entry.hasEnded:
			delete(b, group) // the network dropped the group on every node, and has been repaired
		case assignment.Holder != self:
			entry.Everywhere = elsewhere
			entry.passingSince = 0
		case verdicts[group] != nil || lacksProber(view, reports, view.Groups[group], self):
			entry.passingSince = 0
		case entry.passingSince == 0:
			entry.passingSince = now
		case now.Sub(entry.passingSince) >= blackholeClearTime:
			delete(b, group)
		}
		if b[group] == nil {
			continue
		}
		// While the group fails on its new holder too, a retest would only pass it back and forth.
		stillCounts := entry.probation.HasVerdict(view.Groups[group], now) || reports[assignment.Holder].Blackholed[group].For != 0
		if entry.hasEnded = entry.hasEnded || !stillCounts; !entry.hasEnded {
			entries[group] = entry.Blackhole
		}
	}
	return entries
}

// waiting returns the groups whose verdict has ended, but for which this node must not ask for a retest yet.
func (b blackholes) waiting(view *state.State, now uptime.Instant) (groups []string) {
	for group, entry := range b {
		if entry.hasEnded && entry.probation.IsWaiting(view.Groups[group], now) {
			groups = append(groups, group)
		}
	}
	return groups
}

// lacksProber reports whether no node can probe some address of a group, so that the absence of failures proves nothing.
func lacksProber(view *state.State, reports map[string]Report, group *state.Group, holder string) bool {
	return group.Probe && slices.ContainsFunc(group.Addresses, func(address state.Address) bool {
		return len(Probers(view, reports, address.Interface, holder)) == 0
	})
}

// detect records that a group is unreachable on this node.
func (b blackholes) detect(group string, generation uint64, verdict *ProbeVerdict, now uptime.Instant) {
	known := cmp.Or(b[group], &blackholeState{})
	b[group] = &blackholeState{
		Blackhole:    Blackhole{Generation: generation, Why: verdict.String(), Everywhere: len(verdict.BlackholedOn) > 0},
		probation:    known.probation.Failed(generation, now),
		failingSince: cmp.Or(known.failingSince, now.Add(-verdict.DetectionTime)),
	}
}

// blackholedOn returns the nodes on which a group was unreachable, sorted and without except.
func blackholedOn(reports map[string]Report, group, except string) []string {
	var nodes []string
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		if _, ok := reports[node].Blackholed[group]; ok && node != except {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
