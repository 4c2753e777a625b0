package history

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
)

// evidence is what this node and its peers know about the outage that a takeover has ended.
type evidence struct {
	// observed has the length of the outage according to each node that saw it begin. Each is an upper bound.
	observed []time.Duration
	// quorumLosses has the duration of the loss of quorum that has just ended, by each peer that had one.
	quorumLosses map[string]time.Duration
	// beganEarlier is set if the previous holder was unreachable or had lost its lease before it released the group.
	beganEarlier bool
	// lostLease is set if the previous holder is running, but has lost its lease for another reason than a drill.
	lostLease bool
	// isUnreachable is set if this node cannot be reached either, so the takeover has not ended the outage.
	isUnreachable bool
}

func (r *Recorder) gatherEvidence(view *state.State, reports map[string]health.Report, t serving.Takeover) evidence {
	e := evidence{quorumLosses: map[string]time.Duration{}}
	if length, ok := r.opts.Observer.lastOutage(t.Group, t.At); ok {
		e.observed = append(e.observed, length)
	}
	for node, report := range reports {
		if node == r.opts.Node {
			continue
		}
		if outage := report.Outages[t.Group]; outage.EndedBy == r.opts.Node {
			e.observed = append(e.observed, outage.Length)
		}
		if report.QuorumLostFor != 0 {
			e.quorumLosses[node] = report.QuorumLostFor
		}
	}
	if g := view.Groups[t.Group]; g != nil {
		reason := view.Assignments[t.Group].Reason
		previous := reports[reason.Node]
		e.lostLease = previous.NoLease && reason.Cause != state.ByDrill
		e.beganEarlier = previous.UnreachableFor(g) > 0 || previous.NoLease || previous.QuorumLostFor != 0
		e.isUnreachable = reports[r.opts.Node].UnreachableFor(g) > 0
	}
	return e
}

// downtime returns an upper bound on the outage that a takeover ended, or zero if none is known. It also returns the
// cause of the outage, unless the previous holder was the cause.
func (r *Recorder) downtime(
	view *state.State, reports map[string]health.Report, t serving.Takeover,
) (time.Duration, state.Reason) {
	e := r.gatherEvidence(view, reports, t)
	lostQuorum := t.After.Since != 0
	why := t.After.Why
	if lostQuorum && len(e.quorumLosses) > 0 {
		why = state.Reason{Cause: state.QuorumLost}
	}
	switch {
	case e.isUnreachable:
		return 0, why
	case lostQuorum:
		return e.afterQuorumLoss(view, r.opts.Node, t), why
	}
	return e.afterHandover(view, t), why
}

// previousHolder returns the node that served a group before a takeover, or "" if the history does not say.
func previousHolder(view *state.State, t serving.Takeover) string {
	for _, e := range slices.Backward(view.History) {
		switch {
		case e.Group != t.Group || e.Generation != t.Generation:
		case e.ServedSince().IsZero():
			return e.From
		default:
			return e.Node
		}
	}
	return ""
}

// afterQuorumLoss returns the downtime before a takeover by a node that had lost its quorum, or zero if it is unknown.
func (e evidence) afterQuorumLoss(view *state.State, self string, t serving.Takeover) time.Duration {
	if len(e.observed) > 0 {
		return slices.Min(e.observed)
	}
	if len(e.quorumLosses)+1 < len(view.Voters.Names) {
		return 0
	}
	// All voters have restarted, and know from their disks when they last had a quorum. The group went down when the
	// last of them lost it, or earlier if its holder failed first.
	losses := maps.Clone(e.quorumLosses)
	losses[self] = t.After.Duration()
	shortest := slices.Min(slices.Collect(maps.Values(losses)))
	return t.At.Sub(t.After.Until) + max(shortest, losses[previousHolder(view, t)])
}

// afterHandover returns the downtime before a takeover by a node that had a lease throughout, or zero if it is unknown.
func (e evidence) afterHandover(view *state.State, t serving.Takeover) time.Duration {
	profile := view.Profile
	// t.Gap counts from the last renewal, but a node in a drill keeps serving until its fence closes.
	servedAfterRenewal := profile.FailoverTime() - profile.FencedGap() - profile.Margin
	a := view.Assignments[t.Group]
	if a != nil && a.Generation == t.Generation && a.Reason.Cause == state.ByDrill && t.Gap > servedAfterRenewal {
		return t.Gap - servedAfterRenewal
	}

	gapIsDowntime := t.Gap > 0 && !e.beganEarlier
	if len(e.observed) == 0 {
		if gapIsDowntime && t.Gap <= 2*profile.Lease {
			return t.Gap
		}
		return 0
	}
	shortest := slices.Min(e.observed)
	if e.lostLease {
		// The observers may have seen the takeover before the report of the lost lease, see service.endWithLease.
		return max(shortest, profile.FailoverTime())
	}
	// Observers see a holder only once per renewal. If that is all they disagree by, the handover itself is exact.
	if gapIsDowntime && shortest-t.Gap <= profile.Renew+batchDelay {
		return min(shortest, t.Gap)
	}
	return shortest
}
