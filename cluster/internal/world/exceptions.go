package world

import (
	"slices"
	"time"

	"vipd/cluster/state"
)

// exception is a reason why a group may be down for longer than a failover. The values are the entries of the list
// "When a failover takes longer" in docs/design.md, and a test keeps the two equal.
type exception string

const (
	noException      exception = ""
	lostQuorum       exception = "Loss of quorum"
	noEligibleNode   exception = "No eligible node"
	paused           exception = "Pause"
	diedDuringHold   exception = "Restart-hold"
	startupWait      exception = "Startup wait"
	notInLine        exception = "A node that has just returned"
	membershipChange exception = "Membership change"
	newAddress       exception = "A new address"
	noLeader         exception = "No leader"
	runningHooks     exception = "Hooks"

	// The simulator cannot recognize the following, so scenarios declare them with [World.expect].
	missedPromotions exception = "A voter that missed promotions"
	lostData         exception = "Lost data"

	// Simulated hosts have no other firewall, so this one never applies.
	firewallReload exception = "A firewall reload"
)

// recoveryTime is how long a connected quorum may need until its nodes are registered in the log and in line for the
// groups. It usually takes one election. The limit allows for a split vote, or for TCP's backoff after a partition.
const recoveryTime = 12 * time.Second

// expect turns the availability check off for the rest of a scenario that provokes the given exception.
func (w *World) expect(e exception) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expected = e
}

// exceptionFor returns why a group that has lost its holder may stay down, if it may. The caller holds mu.
func (w *World) exceptionFor(g *groupHistory) exception {
	switch {
	case w.expected != noException:
		return w.expected
	case g.spec == nil || w.network.occupied[g.address]:
		return newAddress
	case w.history.view.Paused != nil:
		return paused
	case hasHooks(g.spec):
		return runningHooks
	case slices.ContainsFunc(w.hosts, func(h *Host) bool { return w.failedDuringRestartHold(h, g) }):
		return diedDuringHold
	}
	reason := noEligibleNode
	for _, h := range w.hosts {
		switch obstacle := w.obstacle(h, g); {
		case obstacle == noException:
			return noException
		case obstacle != noEligibleNode && (reason == noEligibleNode || reason == lostQuorum):
			reason = obstacle
		}
	}
	return reason
}

// failedDuringRestartHold reports whether the voters may be keeping the group for a host that cannot serve it.
func (w *World) failedDuringRestartHold(h *Host, g *groupHistory) bool {
	hold := h.faults.restartHold
	if time.Now().After(hold.to) {
		return false
	}
	return !h.faults.crashedAt.Before(hold.from) || w.obstacle(h, g) != noException
}

// obstacle returns why a host cannot be expected to take over a group. The caller holds mu.
//
// A host is ready if it is in line for the group and has had a lease for long enough to claim it. It also counts as
// ready, whatever the log says, once the cluster has had the time to put it in line.
func (w *World) obstacle(h *Host, g *groupHistory) exception {
	eligibleSince := latest(w.eligibleSince(h, g), g.changedAt)
	if time.Since(latest(eligibleSince, h.faults.downAt)) <= checkInterval {
		return noEligibleNode
	}
	if w.hasRecovered(h, eligibleSince) {
		return noException
	}
	if obstacle := w.leaseObstacle(h); obstacle != noException {
		return obstacle
	}
	switch {
	case time.Since(g.changedAt) < recoveryTime && g.holder == nil:
		return newAddress
	case time.Since(latest(eligibleSince, g.outOfLineAt[h])) < w.failoverTime()+detectionTime(g.spec):
		return notInLine
	}
	return noException
}

// eligibleSince returns since when nothing about a host itself has kept it from holding a group.
func (w *World) eligibleSince(h *Host, g *groupHistory) time.Time {
	if entry := w.history.view.Nodes[h.Name]; entry == nil || g.spec.Excludes(entry) != "" {
		return time.Now()
	}
	since := h.faults.excludedAt
	if usesServiceCheck(g.spec) {
		since = latest(since, h.faults.serviceDownAt)
	}
	if g.spec.Probe {
		since = latest(since, h.faults.portDownAt)
	}
	return since
}

// hasRecovered reports whether a host and a quorum are connected, and have been able to commit for recoveryTime since
// they connected and since the given time. Their disks may have failed afterwards.
func (w *World) hasRecovered(h *Host, since time.Time) bool {
	return w.anyQuorum(func(quorum []*Host) bool {
		hosts := append(quorum, h)
		since := latest(since, w.connectedSince(hosts), w.history.votersChangedAt)
		return !w.inStartupWait(quorum) && couldCommitFor(recoveryTime, hosts, since)
	})
}

// leaseObstacle returns why a host cannot be expected to have had a lease for the time of a failover.
func (w *World) leaseObstacle(h *Host) exception {
	obstacle := lostQuorum
	hasLease := w.anyQuorum(func(quorum []*Host) bool {
		hosts := append(quorum, h)
		if time.Since(w.connectedSince(hosts)) < w.failoverTime()+w.history.view.Profile.Renew {
			return false
		}
		switch {
		case w.inStartupWait(quorum) || slices.ContainsFunc(hosts, w.isUnregistered):
			obstacle = startupWait
		case w.votersAreChanging(hosts):
			obstacle = membershipChange
		default:
			return true
		}
		return false
	})
	if hasLease {
		return noException
	}
	return obstacle
}

func (w *World) inStartupWait(voters []*Host) bool {
	return slices.ContainsFunc(voters, func(h *Host) bool {
		return time.Since(h.faults.amnesiaAt) < w.history.longestLease+w.margin()+w.history.longestLease/50
	})
}

// isUnregistered reports whether a host's process is missing from its own log, or has only just appeared there.
func (w *World) isUnregistered(h *Host) bool {
	registeredAt := h.memberStatus().registeredAt
	return registeredAt.IsZero() || time.Since(registeredAt) < w.failoverTime()
}

// votersAreChanging reports whether hosts may disagree about the voters. Without a fault, a change is never noticeable.
func (w *World) votersAreChanging(hosts []*Host) bool {
	changedAt := w.history.votersChangedAt
	if couldCommitFor(recoveryTime, hosts, latest(changedAt, w.connectedSince(hosts))) {
		return false
	}
	lags := slices.ContainsFunc(hosts, func(h *Host) bool {
		return h.memberStatus().view.Voters.Index != w.history.view.Voters.Index
	})
	if !lags && time.Since(changedAt) > recoveryTime {
		return false
	}
	return !w.undisturbedSince(changedAt.Add(-recoveryTime))
}

// undisturbedSince reports whether all hosts have been up, connected and able to follow the log since a time.
func (w *World) undisturbedSince(t time.Time) bool {
	stalled := slices.ContainsFunc(w.hosts, func(h *Host) bool { return h.faults.stalledAt().After(t) })
	return !stalled && !w.connectedSince(w.hosts).After(t)
}

func hasHooks(g *state.Group) bool { return g.Prepare != nil || g.Release != nil }

func usesServiceCheck(g *state.Group) bool {
	return slices.ContainsFunc(g.Checks, func(use state.CheckUse) bool { return use.Name == ServiceCheck().Name })
}

// detectionTime returns how long a node may take to notice that it has become able to hold a group.
func detectionTime(g *state.Group) time.Duration {
	switch {
	case g.Probe:
		return portFailoverTime
	case len(g.Checks) > 0:
		return checkFailoverTime
	}
	return 0
}
