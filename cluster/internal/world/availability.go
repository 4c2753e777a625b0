package world

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// The simulator checks three rules in every scenario:
//
//  1. A healthy holder that reaches a quorum is never interrupted, except by a planned move.
//  2. Any other group has a holder one lease after the last fault, plus a margin. Without a recent fault, a group is down
//     only for the moment of a handover.
//  3. A group leaves a holder whose service or switch port has failed, if a healthy host could take it.
//
// exceptions.go lists the situations in which the rules do not apply.

const (
	// checkInterval is the interval at which the rules are evaluated.
	checkInterval = 10 * time.Millisecond

	// handoverTime limits the downtime of a planned move on a fast network. It includes the age of the members' status.
	handoverTime = statusInterval + 30*time.Millisecond

	// checkFailoverTime limits the time from the failure of a service until its group moves. The check runs once a
	// second.
	checkFailoverTime = 1500 * time.Millisecond

	// portFailoverTime limits the time from the failure of a switch port until its group moves. It is keepalived's
	// failover time with default settings.
	portFailoverTime = 3600 * time.Millisecond
)

// groupHistory is what the availability check remembers about a group.
type groupHistory struct {
	address   netip.Addr
	spec      *state.Group // nil while the address is not in the specification
	changedAt time.Time    // when the group's specification last changed, apart from its common priority

	generation   uint64
	reassignedAt time.Time
	outOfLineAt  map[*Host]time.Time // when each host last was neither the holder nor a successor, by its own view

	holder      *Host // the host that served the group last
	heldSince   time.Time
	servedAt    time.Time
	excusedAt   time.Time
	exception   exception // the one that applied last during the current outage
	interrupted []interruption
}

// interruption is a moment at which a host stopped serving a group. It is judged after handoverTime, when the check
// knows whether a move caused it.
type interruption struct {
	holder *Host
	at     time.Time
}

// availabilityStats describes how often the rules were put to the test.
type availabilityStats struct {
	outages        int           // that ended without any exception having applied
	excusedOutages int           // to which an exception applied at some time
	longestOutage  time.Duration // among the former
}

func (s *availabilityStats) add(other availabilityStats) {
	s.outages += other.outages
	s.excusedOutages += other.excusedOutages
	s.longestOutage = max(s.longestOutage, other.longestOutage)
}

// startAvailabilityCheck enforces the rules until the world ends. If a cluster is running, it must be healthy and
// settled.
func (w *World) startAvailabilityCheck() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sampleFaults()
	w.history.lastFault = time.Time{}
	w.history.leasesExpireAt = time.Time{}
	w.history.votersChangedAt = time.Time{}
	for _, h := range w.hosts {
		h.faults = hostHistory{member: h.faults.member}
	}
	for _, ip := range w.addresses() {
		g := w.groupHistory(ip)
		if holder := w.serverOf(ip); holder != nil {
			w.followAssignment(g)
			w.recordServed(g, holder)
			g.changedAt = time.Time{}
			g.reassignedAt = time.Time{}
		}
	}
	w.background.Go(func() {
		for w.checkAvailability() {
			time.Sleep(checkInterval)
		}
	})
}

func (w *World) groupHistory(ip netip.Addr) *groupHistory {
	if w.groups[ip] == nil {
		w.groups[ip] = &groupHistory{address: ip, changedAt: time.Now(), outOfLineAt: map[*Host]time.Time{}}
	}
	return w.groups[ip]
}

// recordInterruption records that a host has just stopped serving an address. The caller holds mu.
func (w *World) recordInterruption(h *Host, ip netip.Addr) {
	if g := w.groups[ip]; g != nil {
		g.interrupted = append(g.interrupted, interruption{holder: h, at: time.Now()})
	}
}

// checkAvailability evaluates the rules once. It returns false when the world has ended or failed.
func (w *World) checkAvailability() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over || len(w.failures) > 0 {
		return false
	}
	w.sampleFaults()
	if w.history.view == nil {
		return true // there is no cluster yet
	}
	for _, ip := range w.addresses() {
		g := w.groupHistory(ip)
		w.followAssignment(g)
		if holder := w.serverOf(ip); holder != nil {
			w.recordServed(g, holder)
			w.checkHolderIsUseful(g)
		} else {
			w.checkOutage(g)
		}
		w.checkInterruptions(g)
	}
	return true
}

// followAssignment records changes of a group's specification, its assigned holder and its successors.
func (w *World) followAssignment(g *groupHistory) {
	now := time.Now()
	view := w.history.view
	spec := view.GroupOf(g.address)
	if spec != g.spec && !sameButForPriority(spec, g.spec) || w.network.occupied[g.address] {
		g.changedAt = now
	}
	g.spec = spec
	if spec == nil {
		g.holder = nil
		return
	}
	if generation := view.Assignments[spec.Name].Generation; generation != g.generation {
		g.generation = generation
		g.reassignedAt = now
	}
	for _, h := range w.hosts {
		own := h.memberStatus().view
		if own == nil || own.Assignments[spec.Name] == nil || own.Assignments[spec.Name].Place(h.Name) < 0 {
			g.outOfLineAt[h] = now
		}
	}
}

func sameButForPriority(a, b *state.Group) bool {
	if a == nil || b == nil {
		return a == b
	}
	other := *b
	other.Priority = a.Priority
	return reflect.DeepEqual(*a, other)
}

func (w *World) recordServed(g *groupHistory, holder *Host) {
	now := time.Now()
	wasDown := !g.servedAt.IsZero() && now.Sub(g.servedAt) > checkInterval
	switch {
	case g.exception != noException:
		w.stats.excusedOutages++
	case wasDown:
		w.stats.outages++
		w.stats.longestOutage = max(w.stats.longestOutage, now.Sub(g.servedAt))
	}
	if holder != g.holder || wasDown {
		g.holder = holder
		g.heldSince = now
	}
	g.servedAt = now
	g.exception = noException
}

// checkInterruptions enforces the first rule.
func (w *World) checkInterruptions(g *groupHistory) {
	for len(g.interrupted) > 0 && time.Since(g.interrupted[0].at) >= handoverTime {
		first := g.interrupted[0]
		g.interrupted = g.interrupted[1:]
		if w.mustKeep(first.holder, g) {
			w.fail("%s stopped serving %s, although it is healthy and reaches a quorum", first.holder.Name, g.address)
		}
	}
}

// mustKeep reports whether a holder has had no reason to stop serving a group lately.
func (w *World) mustKeep(holder *Host, g *groupHistory) bool {
	if g.spec == nil || w.expected != noException || hasHooks(g.spec) {
		return false
	}
	isAssigned := w.history.view.Assignments[g.spec.Name].Holder == holder.Name
	undisturbedFor := time.Since(latest(g.reassignedAt, w.eligibleSince(holder, g)))
	return isAssigned && undisturbedFor > w.failoverTime()+detectionTime(g.spec) && w.leaseObstacle(holder) == noException
}

// checkOutage enforces the second rule for a group that no host serves.
func (w *World) checkOutage(g *groupHistory) {
	now := time.Now()
	if g.servedAt.Add(checkInterval).Equal(now) && g.holder != nil {
		w.recordInterruption(g.holder, g.address) // a fence closes without a system call
	}
	if exception := w.exceptionFor(g); exception != noException {
		if exception != g.exception {
			w.note("%s may be down: %s", g.address, exception)
		}
		g.exception = exception
		g.excusedAt = now
		return
	}
	deadline := latest(g.servedAt.Add(w.margin()), w.history.leasesExpireAt, g.excusedAt.Add(w.failoverTime()))
	if now.After(deadline) {
		w.fail("%s has been down for %v, and the last fault was %v ago",
			g.address, now.Sub(g.servedAt), now.Sub(w.history.lastFault))
	}
}

// checkHolderIsUseful enforces the third rule for a group that is being served.
func (w *World) checkHolderIsUseful(g *groupHistory) {
	if g.spec == nil || w.expected != noException || w.history.view.Paused != nil {
		return
	}
	holder := g.holder
	failingFor := func(workedAt time.Time) time.Duration { return time.Since(latest(workedAt, g.heldSince, g.changedAt)) }
	var problem string
	switch {
	case usesServiceCheck(g.spec) && failingFor(holder.faults.serviceUpAt) > checkFailoverTime+w.margin():
		problem = "service"
	case g.spec.Probe && failingFor(holder.faults.portUpAt) > portFailoverTime+w.margin():
		problem = "switch port"
	default:
		return
	}
	if w.leaderObstacle() != noException {
		return
	}
	for _, h := range w.hosts {
		isReady := w.hasRecovered(h, w.eligibleSince(h, g))
		if isReady && (problem != "service" || w.outranksFailingHolder(h, g)) {
			w.fail("%s still serves %s after its %s has failed, although %s is healthy", holder.Name, g.address, problem, h.Name)
			return
		}
	}
}

// leaderObstacle returns noLeader unless there must be a leader that hears all running nodes and can commit.
func (w *World) leaderObstacle() exception {
	running := slices.DeleteFunc(w.Hosts(), func(h *Host) bool { return h.process == nil })
	since := latest(w.history.lastFault, w.history.votersChangedAt, w.connectedSince(running))
	for _, h := range w.hosts {
		since = latest(since, h.faults.stalledAt(), h.faults.stoppedAt)
	}
	if time.Since(since) < recoveryTime {
		return noLeader
	}
	return noException
}

// outranksFailingHolder reports whether the specification asks for a move to h when the holder's service is down.
func (w *World) outranksFailingHolder(h *Host, g *groupHistory) bool {
	i := slices.IndexFunc(g.spec.Checks, func(use state.CheckUse) bool { return use.Name == ServiceCheck().Name })
	weight := g.spec.Checks[i].Weight
	if weight == 0 {
		return true
	}
	mayPreempt := g.spec.Preempt && g.spec.PreemptDelay == 0 && !w.history.view.Assignments[g.spec.Name].Pinned
	return mayPreempt && g.spec.PriorityOn(h.Name) > g.spec.PriorityOn(g.holder.Name)+weight
}

// failoverTime returns the limit for the time from a fault until the next holder serves. The caller holds mu.
func (w *World) failoverTime() time.Duration {
	view := w.history.view
	timing := promise.Timing{Margin: view.Profile.Margin}
	slewedTimer := view.Profile.Renew / 7 // a kernel timer may run an eighth slow
	return timing.PromiseDuration(max(view.Profile.Lease, view.MaxLease)) + slewedTimer + w.margin()
}

// margin returns the time that a handover may take on the current network: three round trips on the slowest path.
func (w *World) margin() time.Duration {
	var slowest time.Duration
	for _, delay := range w.network.delays {
		slowest = max(slowest, delay)
	}
	return handoverTime + 6*slowest
}

// availabilityStats returns the statistics of the run so far.
func (w *World) availabilityStats() availabilityStats {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stats
}
