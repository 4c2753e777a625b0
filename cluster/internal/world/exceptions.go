package world

import (
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// exception is a reason why a group may be down for longer than a failover, or stay on a failing holder.
type exception string

// These are the terms of the rules themselves. While one of them is not met, docs/design.md promises nothing.
const (
	lostQuorum     exception = "Loss of quorum"
	lostData       exception = "Lost data"
	noEligibleNode exception = "No eligible node"
	noLeader       exception = "No leader" // delays only planned moves
)

// These are the entries of the list "When a failover takes longer" in docs/design.md. A test keeps the two equal.
const (
	paused           exception = "Pause"
	diedDuringHold   exception = "Restart-hold"
	startupWait      exception = "Startup wait"
	notInLine        exception = "A node that has just returned"
	membershipChange exception = "Membership change"
	runningHooks     exception = "Hooks"
	newAddress       exception = "A new address"
	firewallReload   exception = "A firewall reload"
)

var (
	listedExceptions = []exception{
		paused, diedDuringHold, startupWait, notInLine, membershipChange, runningHooks, newAddress, firewallReload,
	}
	allExceptions = append([]exception{lostQuorum, lostData, noEligibleNode, noLeader}, listedExceptions...)
)

// The times that docs/design.md gives for the exceptions.
const (
	// placementTime is how long a leader that can commit may take to register a node or to put it in line.
	placementTime = 2 * time.Second
	// recoveryTime is how long that may take if a leader has to be elected first. It allows for split votes.
	recoveryTime = 12 * time.Second
	// guardTime is how long a node waits for the others to block a new address.
	guardTime = time.Second
	// conflictRetryTime is how long it takes to notice that another host has given up an address.
	conflictRetryTime = 2*time.Second + probeTime
	// releaseAfterFailure is how long a release script may run after a failed check, if it ignores SIGTERM.
	releaseAfterFailure = 2*time.Second + ignoresSIGTERMFor
)

// syncsPerPlacement is how many syncs in a row an election, a registration and a placement can take together.
const syncsPerPlacement = 16

// hangingSync is the latency of a sync from which an election may not finish within its timeout.
const hangingSync = 400 * time.Millisecond

// lateQueryTime is how long after the end of a partition a node may learn of its rollback; see storage/README.md.
const lateQueryTime = 6 * time.Second

// slowestQueryDelay is the one-way delay up to which that node's query surely finishes within its timeout of 500 ms. The
// query needs a new TLS connection, and so takes several round trips.
const slowestQueryDelay = 50 * time.Millisecond

// An excuse says until when an exception applies. That is a fixed time after its condition last held, so it moves on
// while the condition lasts.
type excuse struct {
	exception exception
	until     time.Time
}

// after returns the excuse for a condition that last held at a time, and whose effect lasts for d longer.
func (e exception) after(at time.Time, d time.Duration) excuse { return excuse{e, at.Add(d)} }

func (e excuse) applies() bool { return !time.Now().After(e.until) }

func compareExcuses(a, b excuse) int    { return a.until.Compare(b.until) }
func longest(excuses ...excuse) excuse  { return slices.MaxFunc(excuses, compareExcuses) }
func shortest(excuses ...excuse) excuse { return slices.MinFunc(excuses, compareExcuses) }

// All following methods need the world's mu.

// excuseFor returns until when a group may be without a holder: until the first host could take it, unless a single
// host is in the way of all.
func (w *World) excuseFor(g *groupHistory) excuse {
	if g.spec == nil {
		return newAddress.after(time.Now(), 0)
	}
	first := noEligibleNode.after(time.Now(), time.Hour)
	blocked := longest(newAddress.after(g.occupiedAt, conflictRetryTime), runningHooks.after(g.hookRanAt, 0))
	for _, h := range w.hosts {
		first = shortest(first, w.hostExcuse(h, g))
		blocked = longest(blocked, w.restartHoldExcuse(h, g))
		// A lease bridges a short change of the voters, but a handover waits for the first renewal after the commit.
		blocked = longest(blocked, membershipChange.after(h.faults.changingAt, w.history.view.Profile.Renew))
		if g.hosts[h].isAssigned || g.hosts[h].nextHolderAt.Equal(time.Now()) {
			blocked = longest(blocked, w.refusingQuorumExcuse(h, g))
		}
		if h == g.holder || !g.hosts[h].firstInLineAt.Before(g.servedAt) {
			blocked = longest(blocked, firewallReload.after(h.faults.reloadingAt, 0))
		}
	}
	// If the voters know of no holder, the address is probed like a new one.
	if g.unclaimedAt.After(g.servedAt) || g.isProbeUnreported {
		blocked = longest(blocked, newAddress.after(g.probedAt, probeTime))
	}
	return longest(w.attribute(first), blocked)
}

// attribute tells a loss of quorum from a quorum without an eligible node.
func (w *World) attribute(e excuse) excuse {
	if !e.applies() || (e.exception != lostQuorum && e.exception != noEligibleNode) {
		return e
	}
	isNow := func(at time.Time) bool { return time.Since(at) <= checkInterval }
	hasQuorum := slices.ContainsFunc(w.hosts, func(h *Host) bool {
		return slices.ContainsFunc(w.history.quorums, func(quorum []*Host) bool { return !isNow(w.apartAt(h, quorum)) })
	})
	if !hasQuorum {
		e.exception = lostQuorum
	}
	return e
}

// restartHoldExcuse returns until when the voters may keep a group for a host that failed during its restart-hold.
func (w *World) restartHoldExcuse(h *Host, g *groupHistory) excuse {
	if !mayHaveExtendedGrant(h, g) {
		return excuse{}
	}
	end := w.restartHoldEnd(h)
	if h.faults.crashedAt.Before(h.faults.restartHold.from) {
		end = earliest(end, w.hostExcuse(h, g).until)
	}
	return excuse{diedDuringHold, end}
}

// mayHaveExtendedGrant reports whether a voter may have granted a group to a host during a recent restart-hold.
func mayHaveExtendedGrant(h *Host, g *groupHistory) bool {
	hold := h.faults.restartHold
	return time.Since(hold.to) <= time.Minute && !g.hosts[h].firstInLineAt.Before(hold.from)
}

// missedReleaseExcuse returns until when a voter may refuse a group to a claimant, because a cut link has kept the voter from
// learning that another host has released the group during its restart-hold.
func (w *World) missedReleaseExcuse(voter, claimant *Host, g *groupHistory) excuse {
	view := w.history.view
	var until time.Time
	for _, other := range w.hosts {
		// The cut link may also keep the other host from learning that the group has moved. The assignment therefore comes
		// from the newest committed state, not from that host's copy.
		isAssigned := view.Assignments[g.spec.Name].Holder == other.Name
		if other == claimant || isAssigned || !mayHaveExtendedGrant(other, g) {
			continue
		}
		missedAt := earliest(w.cutAt(other, []*Host{voter}), g.hosts[other].grantedAt[voter])
		learnsAt := missedAt.Add(view.Profile.Renew)
		until = latest(until, earliest(learnsAt, w.restartHoldEnd(other)))
	}
	return excuse{diedDuringHold, until}
}

// restartHoldEnd returns when the latest restart-hold of a host ends by the voters' clocks.
func (w *World) restartHoldEnd(h *Host) time.Time {
	hold := h.faults.restartHold
	return hold.from.Add(w.grantTime(hold.to.Sub(hold.from)) + hold.stoodStill)
}

// isReleaseOverdue reports whether a host whose service has failed runs a release script that it should have terminated.
func isReleaseOverdue(h *Host, g *groupHistory) bool {
	return usesServiceCheck(g.spec) && slices.ContainsFunc(h.hooks, func(run *hookRun) bool {
		isAfterFailure := run.isRelease && slices.Contains(run.addresses, g.address) && h.faults.serviceUpAt.Before(run.beganAt)
		return isAfterFailure && time.Since(run.beganAt) > releaseAfterFailure
	})
}

// refusingQuorumExcuse returns until when every quorum that a host reaches has a voter that refuses to grant a group. A voter
// refuses during its startup wait, or if it has missed the group's release by another host. The host still renews its
// lease in that time, so the grants that it has from the remaining voters do not expire.
func (w *World) refusingQuorumExcuse(h *Host, g *groupHistory) excuse {
	var refusals []excuse
	for _, quorum := range w.history.quorums {
		apartAt := latest(latestOf(quorum, func(f *hostHistory) time.Time { return f.goneAt }), w.cutAt(h, quorum))
		// A host whose disk has failed counts as down, but it renews its lease until it restarts.
		if !h.memberStatus().diskFailed {
			apartAt = latest(apartAt, h.faults.downAt, h.faults.lapsedAt)
		}
		if !apartAt.Before(time.Now()) {
			continue
		}
		var refusal excuse
		for _, voter := range quorum {
			refusal = longest(refusal, excuse{startupWait, voter.faults.waitsUntil}, w.missedReleaseExcuse(voter, h, g))
		}
		refusals = append(refusals, refusal)
	}
	if len(refusals) == 0 {
		return excuse{}
	}
	return shortest(refusals...)
}

// hostExcuse returns until when a host cannot be expected to take a group.
func (w *World) hostExcuse(h *Host, g *groupHistory) excuse {
	eligibleAt := w.eligibleAt(h, g)
	if !time.Now().After(latest(w.ineligibleAt(h, g), h.faults.downAt).Add(checkInterval)) {
		return noEligibleNode.after(time.Now(), time.Hour)
	}
	own := g.hosts[h]
	pause := excuse{}
	if !own.isAssigned {
		pause = paused.after(h.faults.pausedAt, 0)
	}
	// untilClaimed adds the time in which the host claims the group once it can.
	untilClaimed := func(e excuse) excuse {
		claimsAt := e.until.Add(w.longestOrdinaryLease()) // Successors leave the first lease to the assigned holder.
		if own.isAssigned {
			claimsAt = latest(e.until, earliest(claimsAt, own.unassignedAt))
		}
		return e.exception.after(claimsAt, w.history.view.Profile.Renew)
	}

	// The leader has to put the node in line, and to do that again if the nodes in line fail.
	placed := w.commitExcuse(h, latest(eligibleAt, g.changedAt, w.history.lastFault))
	placed.until = earliest(placed.until, latest(own.outOfLineAt, h.faults.unregisteredAt))
	placed = placed.as(notInLine)
	if g.holder == nil {
		placed = newAddress.after(placed.until, guardTime)
	}
	return longest(
		excuse{notInLine, eligibleAt},
		placed,
		untilClaimed(excuse{placed.exception, earliest(placed.until, h.faults.unregisteredAt)}),
		pause,
		untilClaimed(w.leaseExcuse(h, 0)),
	)
}

// as names the exception that waits for a commit, unless a more specific one prevents the commit.
func (e excuse) as(waiting exception) excuse {
	if e.exception == noLeader {
		e.exception = waiting
	}
	return e
}

// ineligibleAt returns when something about a host itself last kept it from holding a group.
func (w *World) ineligibleAt(h *Host, g *groupHistory) time.Time {
	if entry := w.history.view.Nodes[h.Name]; entry == nil || g.spec.Excludes(entry) != "" {
		return time.Now()
	}
	at := latest(h.faults.excludedAt, g.hosts[h].backsOffUntil)
	if usesServiceCheck(g.spec) {
		at = latest(at, h.faults.serviceDownAt)
	}
	if g.spec.Probe {
		at = latest(at, h.faults.portDownAt)
	}
	return at
}

// eligibleAt returns when a host must have noticed that it can hold a group.
func (w *World) eligibleAt(h *Host, g *groupHistory) time.Time {
	at := latest(h.faults.excludedAt, g.hosts[h].backsOffUntil)
	if usesServiceCheck(g.spec) {
		at = latest(at, latest(h.faults.serviceDownAt, g.changedAt, h.faults.downAt).Add(checkFailoverTime))
	}
	if g.spec.Probe {
		at = latest(at, h.faults.portDownAt.Add(portFailoverTime), h.faults.misledAt.Add(handoverTime))
	}
	return at
}

// leaseExcuse returns until when no quorum can be expected to grant a host anything. claimTime is how long the host
// needs to claim a group once a quorum responds.
func (w *World) leaseExcuse(h *Host, claimTime time.Duration) excuse {
	e := cached(w.history.leaseExcuses, h, w.quorumExcuse)
	return e.exception.after(e.until, claimTime)
}

func cached(cache map[*Host]excuse, h *Host, compute func(*Host) excuse) excuse {
	if _, isCached := cache[h]; !isCached {
		cache[h] = compute(h)
	}
	return cache[h]
}

// quorumExcuse returns until when no quorum can be expected to respond to a host's renewals.
func (w *World) quorumExcuse(h *Host) excuse {
	return w.firstQuorumExcuse(h, w.cachedVoterExcuse)
}

// grantExcuse returns until when no quorum can be expected to grant a host one particular group.
func (w *World) grantExcuse(h *Host, g *groupHistory) excuse {
	return w.firstQuorumExcuse(h, func(voter *Host) excuse {
		return longest(w.cachedVoterExcuse(voter), w.missedReleaseExcuse(voter, h, g))
	})
}

// firstQuorumExcuse returns the earliest time at which some quorum can be expected to grant a host's request. The host must
// reach all voters of that quorum, and the excuse that excuseOf returns for each of them must have ended.
func (w *World) firstQuorumExcuse(h *Host, excuseOf func(voter *Host) excuse) excuse {
	first := lostQuorum.after(time.Now(), time.Hour)
	for _, quorum := range w.history.quorums {
		apartAt := w.apartAt(h, quorum)
		if apartAt.Equal(time.Now()) {
			continue
		}
		lostDataAt := latestOf(append(quorum, h), func(f *hostHistory) time.Time { return f.lostDataAt })
		e := longest(excuse{lostData, lostDataAt}, excuse{lostQuorum, apartAt})
		for _, voter := range quorum {
			e = longest(e, excuseOf(voter))
		}
		first = shortest(first, e)
	}
	return first
}

// apartAt returns when a host last could not exchange renewals with all voters of a quorum.
func (w *World) apartAt(h *Host, quorum []*Host) time.Time {
	return latest(w.disconnectedAt(h, quorum), h.faults.lapsedAt)
}

// disconnectedAt is like apartAt, but ignores lost and late packets.
func (w *World) disconnectedAt(h *Host, quorum []*Host) time.Time {
	downAt := latestOf(append(quorum, h), func(f *hostHistory) time.Time { return f.downAt })
	return latest(downAt, w.cutAt(h, quorum))
}

func (w *World) cachedVoterExcuse(voter *Host) excuse {
	return cached(w.history.voterExcuses, voter, w.voterExcuse)
}

// voterExcuse returns until when a voter that is running and reachable may grant nothing.
func (w *World) voterExcuse(voter *Host) excuse {
	history := &voter.faults
	e := longest(
		excuse{startupWait, history.waitsUntil},
		membershipChange.after(history.misgrantedAt, w.grantTime(w.longestOrdinaryLease())),
	)
	// untilCommitted ends an excuse for what was last observed at a time, once the commit that it waits for is overdue.
	untilCommitted := func(observed, since time.Time) excuse {
		if time.Since(observed) > time.Minute {
			return excuse{}
		}
		commit := w.commitExcuse(voter, since)
		return excuse{commit.exception, earliest(commit.until, observed)}
	}
	var lagsSince time.Time
	if history.isOutdated {
		lagsSince = history.outdatedSince
	}
	return longest(
		e,
		untilCommitted(history.unregisteredAt, lagsSince).as(startupWait),
		// A lag that has just ended may already have cost a holder its lease.
		untilCommitted(history.outdatedAt, history.outdatedSince).as(membershipChange),
	)
}

// commitExcuse returns until when it may take to commit a command about a host that became necessary at a time, and to
// bring it to that host. A leader that exists must be quick. Otherwise a quorum has recoveryTime.
func (w *World) commitExcuse(h *Host, since time.Time) excuse {
	return w.commitOrElectionExcuse(h, since, since)
}

// commitOrElectionExcuse is like commitExcuse, but the time for an election begins no earlier than electionSince.
func (w *World) commitOrElectionExcuse(h *Host, since, electionSince time.Time) excuse {
	first := noLeader.after(time.Now(), time.Hour)
	for _, quorum := range w.history.quorums {
		hosts := append(quorum, h)
		ready := latest(since, latestOf(hosts, func(f *hostHistory) time.Time {
			return latest(f.downAt, f.stalledAt, f.lostDataAt, f.lapsedAt)
		}))
		slowness := 2*w.margin() + syncsPerPlacement*slowestDisk(hosts)

		connected := latest(ready, electionSince)
		for _, member := range hosts {
			linked := latest(ready, w.cutAt(member, hosts), w.history.retransmitsAt.latestBetween(member, hosts))
			connected = latest(connected, linked)
			if leadsSince := member.memberStatus().leadsSince; !leadsSince.IsZero() && slices.Contains(quorum, member) {
				first = shortest(first, noLeader.after(latest(linked, leadsSince), placementTime+slowness))
			}
		}
		first = shortest(first, noLeader.after(connected, recoveryTime+slowness))
	}
	return first
}

func slowestDisk(hosts []*Host) (latency time.Duration) {
	for _, h := range hosts {
		latency = max(latency, h.disk.latency)
	}
	return latency
}

func usesServiceCheck(g *state.Group) bool {
	return slices.ContainsFunc(g.Checks, func(use state.CheckUse) bool { return use.Name == ServiceCheck().Name })
}
