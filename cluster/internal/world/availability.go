package world

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
)

// The simulator checks three rules in every scenario that does not call judgeOnlySafety:
//
//  1. A healthy holder that reaches a quorum is never interrupted, except by a planned move.
//  2. Any other group has a holder one lease after the last fault, plus a margin. Without a recent fault, a group is down
//     only for the moment of a handover.
//  3. A group leaves a holder whose service or switch port has failed, if a healthy host could take it.
//
// exceptions.go computes when the rules do not apply. A loss of quorum is such a time, so checkNewVoters makes sure that the
// cluster does not bring one about by itself. checkFlapping detects a rapid series of interruptions that the rules would
// allow one by one. The first rule does not protect a successor before the log names it, so checkUnassignment does.

const (
	// checkInterval is the interval at which the rules are evaluated.
	checkInterval = 10 * time.Millisecond
	// checksPerSample is how many evaluations pass between two samples for the statistics.
	checksPerSample = 50

	// handoverTime limits the downtime of a planned move on a fast network. It includes the age of the members' status.
	handoverTime = statusInterval + 30*time.Millisecond

	// maxReleasesPerSecond limits how often hosts may release an address while its assignment stays the same.
	maxReleasesPerSecond = 10

	// checkFailoverTime limits the time from the failure of a service until its group moves. The check runs once a
	// second.
	checkFailoverTime = 1500 * time.Millisecond

	// portFailoverTime limits the time from the failure of a switch port until its group moves. It is keepalived's
	// failover time with default settings.
	portFailoverTime = 3600 * time.Millisecond

	// voterChangeTime limits the time from the leader's choice of new voters until the commit, including an election.
	voterChangeTime = 15 * time.Second
)

// groupHistory is what the availability check remembers about a group.
type groupHistory struct {
	address   netip.Addr
	spec      *state.Group // nil while the address is not in the specification
	changedAt time.Time    // when the group's specification last changed, apart from its common priority
	hosts     map[*Host]*placeHistory

	generation   uint64
	reassignedAt time.Time
	// targetFailedAt is when the leader could know that the log names a holder that cannot take the group.
	targetFailedAt  time.Time
	hasFailedTarget bool

	occupiedAt  time.Time // a host outside the cluster had the address
	probedAt    time.Time // a conflict probe began, for a reason
	unclaimedAt time.Time // the group was down under an exception that can make the voters forget its holder
	hookRanAt   time.Time // a prepare or release script was running
	// isProbeUnreported is set while the host that probed last has had no quorum to tell of the result.
	isProbeUnreported bool

	holder      *Host // the host that served the group last
	heldSince   time.Time
	servedAt    time.Time
	excused     excuse // the longest one during the current outage, among those whose conditions have held
	wasExcused  bool   // an exception has applied during the current outage
	interrupted []interruption
	releasedAt  []time.Time // when hosts have recently stopped serving the group
}

// isProbedElsewhere reports whether a host other than the named one was running the group's conflict probe at the last check.
func (g *groupHistory) isProbedElsewhere(name string) bool {
	for h, own := range g.hosts {
		if h.Name != name && own.probedAt.After(g.servedAt) && time.Since(own.probedAt) <= probeTime+checkInterval {
			return true
		}
	}
	return false
}

// placeHistory is what the availability check remembers about a host's place in line for a group, by its own view.
type placeHistory struct {
	isAssigned    bool
	unassignedAt  time.Time
	outOfLineAt   time.Time
	nextHolderAt  time.Time // no running host was ahead of it among the successors
	firstInLineAt time.Time // that was the case, or the host served the group
	assignment    *state.Assignment
	probedAt      time.Time

	// grantedAt is the last time at which the host may have had each voter's grant for the group.
	grantedAt map[*Host]time.Time

	prepareFailures int // in a row
	backsOffUntil   time.Time
}

// interruption is a moment at which a host stopped serving a group. It is judged after handoverTime, when the check
// knows whether a move caused it.
type interruption struct {
	holder *Host
	at     time.Time
}

// startAvailabilityCheck enforces the rules until the world ends. If a cluster is running, it must be healthy and
// settled.
func (w *World) startAvailabilityCheck() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sampleFaults()
	w.history.lastFault = time.Time{}
	w.history.leasesExpireAt = time.Time{}
	for _, h := range w.hosts {
		h.faults = hostHistory{
			member: h.faults.member, clusterID: h.faults.clusterID, isUp: h.faults.isUp, hasSavedGrants: h.faults.hasSavedGrants,
			couldReceiveAt: h.faults.couldReceiveAt,
		}
	}
	for _, ip := range w.addresses() {
		g := w.groupHistory(ip)
		if holder := w.serverOf(ip); holder != nil {
			w.followGroup(g)
			w.recordServed(g, holder)
			g.changedAt = time.Time{}
			g.reassignedAt = time.Time{}
		}
	}
	w.background.Go(func() {
		for i := 0; w.checkAvailability(i%checksPerSample == 0); i++ {
			time.Sleep(checkInterval)
		}
	})
}

// judgeOnlySafety ends the availability check.
func (w *World) judgeOnlySafety() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.safetyOnly = true
}

// groupHistory returns the history of the group with an address. The caller holds mu.
func (w *World) groupHistory(ip netip.Addr) *groupHistory {
	if w.groups[ip] == nil {
		w.groups[ip] = &groupHistory{address: ip, changedAt: time.Now(), hosts: map[*Host]*placeHistory{}}
		for _, h := range w.hosts {
			w.groups[ip].hosts[h] = &placeHistory{outOfLineAt: time.Now()}
		}
	}
	return w.groups[ip]
}

// recordInterruption records that a host has just stopped serving an address. The caller holds mu.
func (w *World) recordInterruption(h *Host, ip netip.Addr) {
	g := w.groups[ip]
	if g == nil || g.holder == nil {
		return
	}
	g.interrupted = append(g.interrupted, interruption{holder: h, at: time.Now()})
	if h.faults.cannotHandOver {
		w.allowFailover()
	}
	w.checkUnassignment(h, g)
}

// checkUnassignment fails the scenario if a successor has just released a group because the log says that no node is
// eligible, although that successor has long been healthy and in line. The caller holds mu.
func (w *World) checkUnassignment(h *Host, g *groupHistory) {
	member := h.memberStatus().member
	if w.safetyOnly || member == nil || g.spec == nil {
		return
	}
	// This reads the current view, because the cached status may miss a short unassignment.
	a := member.View().Assignments[g.spec.Name]
	if a == nil || !a.Reason.NoCandidate || a.Last == h.Name {
		return
	}
	fitSince := latest(w.ineligibleAt(h, g), w.eligibleAt(h, g), w.leaseExcuse(h, 0).until, g.hosts[h].outOfLineAt)
	if a.Since.Sub(fitSince) > recoveryTime {
		w.fail("the log leaves %s without a holder, although %s has taken it over", g.address, h.Name)
	}
}

// recordPrepare records the result of a prepare script. After a failure the node backs off for 2 s, doubling up to 30 s.
// The caller holds mu.
func (w *World) recordPrepare(h *Host, ip netip.Addr, succeeded bool) {
	own := w.groupHistory(ip).hosts[h]
	if succeeded {
		own.prepareFailures = 0
		return
	}
	own.backsOffUntil = time.Now().Add(min(2*time.Second<<min(own.prepareFailures, 4), 30*time.Second))
	own.prepareFailures++
}

// recordProbe records that a host begins a conflict probe. A host that probes again, although nothing has happened to the
// group or the cluster since its last probe, gets no more time. The caller holds mu.
func (w *World) recordProbe(h *Host, ip netip.Addr) {
	g := w.groupHistory(ip)
	own := g.hosts[h]
	lastReason := latest(g.servedAt, g.changedAt, g.occupiedAt, g.unclaimedAt, w.history.lastFault)
	if !own.probedAt.After(lastReason) {
		g.probedAt = time.Now()
	}
	own.probedAt = time.Now()
}

// checkAvailability evaluates the rules once. It returns false when the world has ended or failed, or when
// docs/design.md promises no availability until an operator has restarted all nodes.
func (w *World) checkAvailability(takeSample bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over || w.safetyOnly || len(w.failures) > 0 {
		return false
	}
	w.sampleFaults()
	if w.history.view == nil {
		return true // there is no cluster yet
	}
	if w.hasLostAVoterChange() {
		w.note("a rollback that no node could notice has lost a change of the voters; only safety is checked from now on")
		w.lostVoterChange = true
		w.safetyOnly = true
		return false
	}
	for _, ip := range w.addresses() {
		g := w.groupHistory(ip)
		w.followGroup(g)
		if holder := w.serverOf(ip); holder != nil {
			w.recordServed(g, holder)
			w.checkHolderIsUseful(g)
		} else {
			w.checkOutage(g)
		}
		w.checkInterruptions(g)
		if takeSample && g.spec != nil {
			w.sampleRules(g)
		}
	}
	return true
}

// checkNewVoters fails the scenario if a change of the voters has cost the cluster a quorum that was working.
//
// A host whose firewall drops incoming datagrams looks alive, because it still sends them, but it cannot grant a lease. The
// leader must not choose voters whose every quorum needs such a host. The caller holds mu.
func (w *World) checkNewVoters(formerQuorums [][]*Host) {
	chosenAfter := time.Now().Add(-voterChangeTime)
	hasWorked := func(quorum []*Host) bool {
		return !slices.ContainsFunc(quorum, func(h *Host) bool { return w.apartAt(h, quorum).After(chosenAfter) })
	}
	mayWork := func(quorum []*Host) bool {
		return !slices.ContainsFunc(quorum, func(h *Host) bool { return h.faults.couldReceiveAt.Before(chosenAfter) })
	}
	if !w.safetyOnly && slices.ContainsFunc(formerQuorums, hasWorked) && !slices.ContainsFunc(w.history.quorums, mayWork) {
		w.fail("the new voters %v have no quorum that receives datagrams", w.history.view.Voters.Names)
	}
}

// sampleRules records which rules would report a violation now.
func (w *World) sampleRules(g *groupHistory) {
	isServed := g.servedAt.Equal(time.Now())
	w.stats.samples++
	for rule, applies := range [rules]bool{
		isServed && w.mustKeep(g.holder, g, time.Now()),
		!w.excuseFor(g).applies(),
		isServed && w.replacementFor(g, false) != nil,
	} {
		if applies {
			w.stats.applied[rule]++
		}
	}
}

// followGroup records changes of a group's specification, its assigned holder, its successors and its scripts.
func (w *World) followGroup(g *groupHistory) {
	now := time.Now()
	view := w.history.view
	spec := view.GroupOf(g.address)
	if spec != g.spec && !sameButForPriority(spec, g.spec) {
		g.changedAt = now
	}
	g.spec = spec
	if w.network.occupied[g.address] {
		g.occupiedAt = now
	}
	if spec == nil {
		g.holder = nil
		for _, own := range g.hosts {
			*own = placeHistory{outOfLineAt: now}
		}
		return
	}
	// The leader may unassign a group whose holder is ineligible, if no other node can take over.
	if g.holder != nil && wasUnassigned(g, view) && time.Since(w.ineligibleAt(g.holder, g)) < recoveryTime {
		g.unclaimedAt = now
	}
	assignment := view.Assignments[spec.Name]
	if assignment.Generation != g.generation {
		g.generation = assignment.Generation
		g.reassignedAt = now
		g.hasFailedTarget = false
		if g.isProbedElsewhere(assignment.Holder) {
			g.probedAt = now // The new holder has to begin its own probe, even if it has probed before.
		}
	}
	w.followTarget(g, assignment)
	for _, h := range w.hosts {
		w.followPlace(h, g)
		if h.runsHookFor(g.address) && !isReleaseOverdue(h, g) {
			g.hookRanAt = now
		}
	}
}

// wasUnassigned reports whether the log has left a group without a holder at any time since the previous sample.
//
// If such a commit has to wait for an election, the holder may have recovered by then. The leader then assigns the group
// again at once, and only the history shows the gap.
func wasUnassigned(g *groupHistory, view *state.State) bool {
	assignment := view.Assignments[g.spec.Name]
	if assignment.Holder == "" {
		return true
	}
	isNewUnassignment := func(e *state.Event) bool {
		return e.Kind == state.EventHolder && e.Group == g.spec.Name && e.Node == "" && e.Generation > g.generation
	}
	return assignment.Generation != g.generation && slices.ContainsFunc(view.History, isNewUnassignment)
}

// followTarget records what delays a move to an assigned holder that does not serve the group. If that node has failed, the
// leader has to wait for its lease, which a restart-hold extends. Otherwise the move has to reach it.
func (w *World) followTarget(g *groupHistory, assignment *state.Assignment) {
	hadFailed := g.hasFailedTarget
	g.hasFailedTarget = false
	if g.holder == nil || assignment.Holder == "" || assignment.Holder == g.holder.Name {
		return
	}
	now := time.Now()
	target := w.Host(assignment.Holder)
	g.hasFailedTarget = w.hostExcuse(target, g).until.Sub(now) > placementTime
	switch {
	case g.hasFailedTarget && !hadFailed:
		g.targetFailedAt = latest(now.Add(w.failoverTime()), w.restartHoldEnd(target))
	case !g.hasFailedTarget && w.commitExcuse(target, time.Time{}).applies():
		g.targetFailedAt = latest(g.targetFailedAt, now)
	}
}

func (w *World) followPlace(h *Host, g *groupHistory) {
	now := time.Now()
	own := g.hosts[h]
	if h.isPaused() && own.backsOffUntil.After(now) {
		own.backsOffUntil = own.backsOffUntil.Add(checkInterval)
	}
	view := h.memberStatus().view
	if view != nil { // The claims of a node outlive it.
		own.assignment = view.Assignments[g.spec.Name]
	}
	place := -1
	if own.assignment != nil {
		place = own.assignment.Place(h.Name)
	}
	own.isAssigned = place == 0
	if !own.isAssigned {
		own.unassignedAt = now
	}
	if view == nil || place < 0 {
		own.outOfLineAt = now
	}
	votersRefuseUntil := latestOf(w.hosts, func(f *hostHistory) time.Time { return f.waitsUntil })
	for _, other := range w.hosts {
		votersRefuseUntil = latest(votersRefuseUntil, w.restartHoldEnd(other))
	}
	if latest(votersRefuseUntil, h.faults.reloadingAt).Before(now) {
		return // Only a startup wait, a restart-hold and a firewall reload need the following, which is expensive.
	}
	isAhead := func(other *Host) bool {
		otherPlace := own.assignment.Place(other.Name)
		return otherPlace > 0 && otherPlace < place && !w.hostExcuse(other, g).applies()
	}
	isNext := place >= 0 && !slices.ContainsFunc(w.hosts, isAhead)
	if isNext {
		own.nextHolderAt = now
	}
	if isNext || h == g.holder || h.runsHookFor(g.address) {
		own.firstInLineAt = now
	}
	for _, voter := range w.hosts {
		w.followGrant(voter, h, g)
	}
}

// followGrant records whether a voter may have granted a group to a host. That is possible if the host is first in line,
// unless another host still has the voter's grant. The grant then lasts for as long as a cut link prevents the release from
// reaching the voter.
func (w *World) followGrant(voter, h *Host, g *groupHistory) {
	now := time.Now()
	own := g.hosts[h]

	isGrantedToAnother := g.holder != h && w.holderKeepsGrant(voter, g)
	mayObtainGrant := own.firstInLineAt.Equal(now) && !isGrantedToAnother

	hadGrant := now.Sub(own.grantedAt[voter]) <= w.history.view.Profile.Renew+w.margin()
	isCutOff := now.Sub(w.cutAt(h, []*Host{voter})) <= checkInterval
	mayMissRelease := hadGrant && isCutOff

	if !mayObtainGrant && !mayMissRelease {
		return
	}
	if own.grantedAt == nil {
		own.grantedAt = map[*Host]time.Time{}
	}
	own.grantedAt[voter] = now
}

// holderKeepsGrant reports whether a voter must still be granting a group to its last holder. That is the case if the
// holder has been assigned, eligible and in contact with the voter for longer than a lease.
func (w *World) holderKeepsGrant(voter *Host, g *groupHistory) bool {
	view := w.history.view
	holder := g.holder
	if holder == nil || view.Assignments[g.spec.Name].Holder != holder.Name {
		return false
	}
	lastReason := latest(g.reassignedAt, w.ineligibleAt(holder, g), w.apartAt(holder, []*Host{voter}))
	return time.Since(lastReason) > view.Profile.Lease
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
	if holder != g.holder || now.Sub(g.servedAt) > checkInterval {
		g.holder = holder
		g.heldSince = now
	}
	g.servedAt = now
	g.excused = excuse{}
	g.wasExcused = false
	g.isProbeUnreported = g.isProbeUnreported && w.leaseExcuse(holder, 0).applies()
}

// checkInterruptions enforces the first rule.
func (w *World) checkInterruptions(g *groupHistory) {
	for len(g.interrupted) > 0 && time.Since(g.interrupted[0].at) >= handoverTime {
		first := g.interrupted[0]
		g.interrupted = g.interrupted[1:]
		if w.mustKeep(first.holder, g, first.at) {
			w.fail("%s stopped serving %s, although it is healthy and reaches a quorum", first.holder.Name, g.address)
		}
	}
}

// checkFlapping records that a host has just released an address, and fails the scenario if that happens in a loop. The
// caller holds mu.
func (w *World) checkFlapping(ip netip.Addr) {
	g := w.groups[ip]
	if g == nil || w.safetyOnly {
		return
	}
	since := latest(time.Now().Add(-time.Second), g.reassignedAt)
	g.releasedAt = slices.DeleteFunc(g.releasedAt, since.After)
	g.releasedAt = append(g.releasedAt, time.Now())
	if len(g.releasedAt) > maxReleasesPerSecond {
		w.fail("%s was released %d times within a second, without a new assignment", ip, len(g.releasedAt))
		g.releasedAt = nil
	}
}

// mustKeep reports whether a holder had no reason to stop serving a group at a time. A loss of quorum can take a lease
// to have an effect, and so can a move whose target has failed.
func (w *World) mustKeep(holder *Host, g *groupHistory, at time.Time) bool {
	if g.spec == nil || w.history.view.Assignments[g.spec.Name].Holder != holder.Name {
		return false
	}
	blackhole, isBlackholed := holder.memberStatus().blackholes[g.spec.Name]
	if isBlackholed && blackhole.Generation == g.generation && holder.mayMissProbes() {
		return false
	}
	ineligibleAt := latest(w.ineligibleAt(holder, g), w.eligibleAt(holder, g))
	lastReason := latest(g.reassignedAt, ineligibleAt, holder.faults.behindAt, w.grantExcuse(holder, g).until)
	for _, other := range w.Hosts(holder) {
		lastReason = latest(lastReason, w.restartHoldExcuse(other, g).until)
	}
	if g.spec.Probe {
		lastReason = latest(lastReason, w.outsideMainPartAt(holder).Add(portFailoverTime))
	}
	return at.After(lastReason.Add(w.failoverTime()))
}

// outsideMainPartAt returns when a cut link last put a host outside the main part of its segment, which has more than half
// of the hosts. Such a host may yield to the main part; see health.Segment. The hosts of a pair never yield for this reason.
func (w *World) outsideMainPartAt(h *Host) time.Time {
	hosts := w.fullNodes()
	if len(hosts) <= 2 {
		return time.Time{}
	}
	var missedAt []time.Time
	for _, peer := range hosts {
		if peer != h {
			missedAt = append(missedAt, latest(w.cutAt(h, []*Host{peer}), peer.faults.portDownAt, peer.faults.downAt))
		}
	}
	slices.SortFunc(missedAt, func(a, b time.Time) int { return b.Compare(a) })
	half := (len(hosts) + 1) / 2
	return earliest(w.cutAt(h, hosts), missedAt[half-1])
}

// checkOutage enforces the second rule for a group that no host serves.
func (w *World) checkOutage(g *groupHistory) {
	now := time.Now()
	if g.servedAt.Add(checkInterval).Equal(now) {
		w.recordInterruption(g.holder, g.address) // a fence closes without a system call
	}
	current := w.excuseFor(g)
	if current.applies() {
		if current.exception != g.excused.exception {
			w.note("%s may be down: %s", g.address, current.exception)
		}
		g.excused = excuse{current.exception, now}
		g.wasExcused = true
		isProbing := current == newAddress.after(g.probedAt, probeTime)
		if !isProbing && current.exception != runningHooks && current.exception != firewallReload {
			g.unclaimedAt = now
		}
	}

	ordinaryEnd := latest(g.servedAt.Add(w.margin()), w.history.leasesExpireAt)
	isFirstLease := now.Sub(g.servedAt) <= w.failoverTime()
	switch {
	case g.spec == nil:
	case !g.wasExcused || (isFirstLease && !now.After(ordinaryEnd)):
		w.stats.addDowntime("", checkInterval)
	default:
		w.stats.addDowntime(g.excused.exception, checkInterval)
	}
	if now.After(latest(ordinaryEnd, g.excused.until.Add(w.margin()))) {
		for _, h := range w.hosts {
			e := w.hostExcuse(h, g)
			w.note("the last exception for %s (%s) ended %v ago", h.Name, e.exception, now.Sub(e.until))
		}
		w.fail("%s has been down for %v, and the last fault was %v ago", g.address, now.Sub(g.servedAt), now.Sub(w.history.lastFault))
	}
}

// checkHolderIsUseful enforces the third rule for a group that is being served.
func (w *World) checkHolderIsUseful(g *groupHistory) {
	if g.spec == nil {
		return
	}
	holder := g.holder
	failingFor := func(workedAt time.Time) time.Duration {
		return time.Since(latest(workedAt, g.heldSince, g.changedAt)) - w.margin() - syncsPerPlacement*slowestDisk(w.hosts)
	}
	var problem string
	switch {
	case usesServiceCheck(g.spec) && failingFor(holder.faults.serviceUpAt) > checkFailoverTime:
		problem = "service"
	case g.spec.Probe && failingFor(latest(holder.faults.portUpAt, w.history.probersChangedAt, w.aloneAt(holder))) > portFailoverTime:
		problem = "switch port"
	default:
		return
	}
	if h := w.replacementFor(g, problem == "service"); h != nil {
		w.fail("%s still serves %s after its %s has failed, although %s is healthy", holder.Name, g.address, problem, h.Name)
	}
}

// aloneAt returns when a host was last cut off from all other hosts, so that it could not compare its probes with theirs.
func (w *World) aloneAt(h *Host) time.Time {
	at := time.Now()
	for _, peer := range w.fullNodes() {
		if peer != h {
			at = earliest(at, w.cutAt(h, []*Host{peer}))
		}
	}
	return at
}

// replacementFor returns a host to which a group must be able to move now, or nil. With byPriority, the specification
// must also prefer that host to a holder whose service is down.
func (w *World) replacementFor(g *groupHistory, byPriority bool) *Host {
	holder := g.holder
	postponed := longest(
		paused.after(latest(w.history.pausedAt, holder.faults.pausedAt), placementTime),
		firewallReload.after(holder.faults.reloadingAt, w.margin()),
	)
	if postponed.applies() || w.isMovingAcrossCutLink(g) {
		return nil
	}
	detectedAt := holder.faults.downAt.Add(checkFailoverTime)
	// The limits for a failed check or port include a commit by a leader that exists, but not an election.
	failedAt := holder.faults.portUpAt
	if byPriority {
		failedAt = holder.faults.serviceUpAt
	}
	reported := w.commitOrElectionExcuse(holder, latest(g.targetFailedAt, detectedAt), failedAt)
	for _, h := range w.Hosts(holder) {
		if byPriority && !w.outranksFailingHolder(h, g) {
			continue
		}
		ready := w.hostExcuse(h, g)
		needed := longest(ready, reported, w.commitExcuse(h, ready.until))
		if byPriority && w.yieldsWithoutLeader(g, h) {
			needed = excuse{ready.exception, latest(ready.until, detectedAt, w.sharedQuorumSince(holder, h)).Add(w.margin())}
		}
		if !needed.applies() {
			return h
		}
	}
	return nil
}

// isMovingAcrossCutLink reports whether a group has just been assigned to a host whose link to the holder is cut. No quorum
// can tell the holder of that host's claim, so the holder keeps the group until its first renewal after one lease.
func (w *World) isMovingAcrossCutLink(g *groupHistory) bool {
	if time.Since(g.reassignedAt) > w.failoverTime()+w.history.view.Profile.Renew {
		return false
	}
	return slices.ContainsFunc(w.Hosts(g.holder), func(h *Host) bool {
		return g.hosts[h].isAssigned && !w.cutAt(g.holder, []*Host{h}).Before(g.reassignedAt)
	})
}

// yieldsWithoutLeader reports whether a holder whose service is down must give its group to h without a commit. That
// takes an unweighted check, which both hosts know.
func (w *World) yieldsWithoutLeader(g *groupHistory, h *Host) bool {
	isBehind := func(host *Host) bool { return time.Since(host.faults.behindAt) <= checkFailoverTime }
	isInLine := time.Since(g.hosts[h].outOfLineAt) > w.margin()
	return serviceCheckWeight(g.spec) == 0 && isInLine && !isBehind(g.holder) && !isBehind(h)
}

// sharedQuorumSince returns since when two hosts have both reached the same quorum, whose voters all grant leases.
func (w *World) sharedQuorumSince(a, b *Host) time.Time {
	since := time.Now()
	for _, quorum := range w.history.quorums {
		at := latest(w.apartAt(a, quorum), w.apartAt(b, quorum))
		for _, voter := range quorum {
			at = latest(at, voter.faults.lostDataAt, w.voterExcuse(voter).until)
		}
		since = earliest(since, at.Add(w.failoverTime()))
	}
	return since
}

func serviceCheckWeight(g *state.Group) int {
	i := slices.IndexFunc(g.Checks, func(use state.CheckUse) bool { return use.Name == ServiceCheck().Name })
	return g.Checks[i].Weight
}

// outranksFailingHolder reports whether the specification asks for a move to h when the holder's service is down.
func (w *World) outranksFailingHolder(h *Host, g *groupHistory) bool {
	weight := serviceCheckWeight(g.spec)
	if weight == 0 {
		return true
	}
	mayPreempt := g.spec.Preempt && g.spec.PreemptDelay == 0 && !w.history.view.Assignments[g.spec.Name].Pinned
	isLastChoice := len(h.memberStatus().blackholes) > 0 // checkBlackholeIsReal has accepted the reason
	return mayPreempt && !isLastChoice && g.spec.PriorityOn(h.Name) > g.spec.PriorityOn(g.holder.Name)+weight
}

// longestOrdinaryLease returns the profile's lease, or that of an earlier profile if a node may still be using it. A node
// that has just started may use the default one.
func (w *World) longestOrdinaryLease() time.Duration {
	lease := max(w.history.view.Profile.Lease, w.history.view.MaxLease)
	if w.initialLeaseMayRun() {
		return max(lease, state.LAN.Lease)
	}
	return lease
}

// initialLeaseMayRun reports whether a voter may still keep the default lease that a daemon requested at its start.
func (w *World) initialLeaseMayRun() bool {
	return time.Since(w.history.initialLeaseAt) <= state.LAN.Lease
}

// grantTime returns how long a voter may keep a grant for a lease, on a clock that may be slow.
func (w *World) grantTime(lease time.Duration) time.Duration {
	profile := w.history.view.Profile
	slewedTimer := profile.Renew / 7 // a kernel timer may run an eighth slow
	return promise.Timing{Margin: profile.Margin}.PromiseDuration(lease) + lease/200 + slewedTimer
}

// failoverTime returns the limit for the time from a fault until the next holder serves.
func (w *World) failoverTime() time.Duration {
	return w.grantTime(w.longestOrdinaryLease()) + w.margin()
}

// margin returns the time that a handover may take on the current links: three round trips on the slowest path, and a
// renewal interval for each attempt that may be lost.
func (w *World) margin() time.Duration {
	return handoverTime + 6*w.slowestDelay() + time.Duration(w.lostAttempts())*w.history.view.Profile.Renew
}
