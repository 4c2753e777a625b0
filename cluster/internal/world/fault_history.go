package world

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/wiring"
	"vipd/vip/fence"
)

// faultHistory records when the network and the cluster as a whole were last disturbed. The world's mu guards it.
type faultHistory struct {
	view    *state.State // the newest committed state that any node has had; nil before the first one
	quorums [][]*Host    // every smallest quorum of its voters

	// newestVoters is the log index of the newest committed change of the voters, even if a rollback has since lost it.
	newestVoters    uint64
	votersChangedAt time.Time // when that change was committed

	lastFault      time.Time // when a fault of a host or the network last began or ended
	leasesExpireAt time.Time // by then, every failover that the faults so far have caused is complete
	// probersChangedAt is when a host last came up, sent its first hellos or went down. The others then begin again to compare
	// what they hear.
	probersChangedAt time.Time
	cutAt            linkTimes
	retransmitsAt    linkTimes // when TCP retransmits what it has lost last
	// worstQuality is the quality of the links, or a worse one that they have had since degradedAt.
	worstQuality LinkQuality
	degradedAt   time.Time
	heavyLossAt  time.Time
	// slowQueriesAt is when loss or delay could last make a node's query to a peer time out.
	slowQueriesAt time.Time
	pausedAt      time.Time // by the committed state
	// A daemon may request the default lease until it has replayed its log. initialLeaseAt is when such a lease was last seen to
	// outlast that of the current profile.
	initialLeaseAt time.Time

	// earlierPortOutageAt is when a service port, on any host, was last down before the latest such outage began.
	earlierPortOutageAt time.Time

	// These cache results until the next sample. Computing them each time would take most of the simulator's time.
	voterExcuses map[*Host]excuse
	leaseExcuses map[*Host]excuse
}

// hostHistory records when a host was last in each state that limits what the cluster can expect of it.
type hostHistory struct {
	member    *wiring.Member // the one that ran at the last sample
	clusterID string         // of the last member that ran
	view      *state.State   // of the member at the last sample
	sampledAt time.Time

	longestLog consensus.LogPosition // the most that the disk has ever had

	lostDatagrams []time.Time // when lossy links dropped the latest ones from or to the host

	isSilent bool // for a drill
	// cannotHandOver is set while the node acts on a state that the others do not share: its log has diverged, or it has not
	// learned of a move or of its own removal. The groups that it then gives up need a failover.
	cannotHandOver bool

	isUp         bool
	hadLease     bool
	downAt       time.Time // the daemon was not running as a member, or received no datagrams
	goneAt       time.Time // like downAt, except while an exiting daemon still responded
	lapsedAt     time.Time // lost or late packets, or the former voters, were costing the node its lease
	lostDataAt   time.Time // the disk had lost data, and the node had not rejoined yet
	rolledBackAt time.Time // the disk was restored from a backup
	stalledAt    time.Time // the node could not follow the Raft log
	crashedAt    time.Time
	diskFailedAt time.Time // the member could not write, and so had to restart without committing a handover
	startedAt    time.Time // the current member started
	ranAt        time.Time // any member was running
	replayingAt  time.Time // the host had no running member, or its member was still replaying the log

	amnesiaAt      time.Time     // the voter lost track of its grants, by a boot, a suspension or a recovery
	postponedTo    time.Time     // the result of waitsFrom when the voter's machine was last paused
	waitsUntil     time.Time     // the end of the longest lease that the voter may have granted before amnesiaAt
	waitsFor       time.Duration // the length of that lease
	hadWaitedAt    time.Time     // the voter was registered, and past that wait
	unregisteredAt time.Time     // the node's own log did not name its process
	hasSavedGrants bool          // a process of this boot has registered, and so leaves its grants to the next one

	grantedLease time.Duration // the longest lease for which one of the voter's grants may still be running
	grantedAt    time.Time     // the voter could last grant a lease of that length

	isOutdated    bool      // the node does not know the current voters
	outdatedSince time.Time // when that last began
	outdatedAt    time.Time // that had lasted for longer than an undisturbed commit takes
	changingAt    time.Time // a voter was waiting for a change of the voters that had not stalled

	couldReceiveAt time.Time // BlockUDP was not in effect

	nonVoterAt time.Time // the node was not among the committed voters
	// claimants are the successors that may have a grant from this node by mistake; see sampleClaimants.
	claimants    []*Host
	misgrantedAt time.Time // the node lost contact with one of them

	behindSince time.Time // since when the node and the log have disagreed about a group; zero while they agree
	behindAt    time.Time // that had lasted for longer than an undisturbed commit takes

	excludedAt    time.Time // drained, leaving or a witness
	pausedAt      time.Time // by the node's own view
	reloadingAt   time.Time // another program held the nftables lock
	serviceDownAt time.Time
	serviceUpAt   time.Time
	portDownAt    time.Time
	filteredAt    time.Time // the switch port dropped only the virtual IPs
	portUpAt      time.Time
	misledAt      time.Time // the node considered itself isolated, while it may have had reports from before its return

	restartHold   holdPeriod // the latest one
	holdIndex     uint64     // of the command that last began or cancelled one
	holdChangedAt time.Time
}

// waitsFrom returns the time from which a voter's startup wait counts. That is amnesiaAt, plus the time for which the
// voter's clock has stood still since then.
func (f *hostHistory) waitsFrom() time.Time { return latest(f.amnesiaAt, f.postponedTo) }

// holdPeriod is the time for which the log permits a node an extended lease.
type holdPeriod struct {
	from, to time.Time
	left     time.Duration // by the node's own clock
	// stoodStill is for how long some voter was frozen in that time. Its grants last that much longer.
	stoodStill time.Duration
}

// fault applies a change that begins or ends a fault, and notes it in the journal.
func (w *World) fault(change func(), format string, args ...any) {
	w.note(format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sampleFaults()
	change()
	w.history.lastFault = time.Now()
	w.allowFailover()
	w.sampleFaults()
}

// allowFailover gives the groups whose holder has just been disturbed the time for one failover. The caller holds mu.
func (w *World) allowFailover() {
	if w.history.view != nil {
		w.history.leasesExpireAt = latest(w.history.leasesExpireAt, time.Now().Add(w.failoverTime()))
	}
}

// noteRetransmission records that TCP waits before it tries a route again. The caller holds mu.
func (w *World) noteRetransmission(from, to netip.Addr, wait time.Duration) {
	w.history.retransmitsAt.record(route{from, to}, time.Now().Add(wait))
}

// sampleFaults brings all histories up to date. The caller holds mu.
func (w *World) sampleFaults() {
	now := time.Now()
	w.sampleView()
	if w.history.view == nil {
		return
	}
	for route, faults := range w.network.cuts {
		if faults > 0 {
			w.history.cutAt.record(route, now)
		}
	}
	if w.history.view.Paused != nil {
		w.history.pausedAt = now
	}
	w.sampleQuality(now)
	for _, h := range w.hosts {
		h.sampleFaults(now)
	}
	for _, h := range w.hosts {
		h.sampleLateRollback(now)
		h.sampleClaimants(now)
		h.sampleLeaseLoss(now)
	}
	clear(w.history.voterExcuses)
	clear(w.history.leaseExcuses)
}

// sampleQuality remembers bad links for one lease, because a lost renewal matters for that long.
func (w *World) sampleQuality(now time.Time) {
	history := &w.history
	quality := w.network.quality
	if quality.Loss >= heavyLoss {
		history.heavyLossAt = now
	}
	if quality.Loss > 0 || w.slowestDelay() > slowestQueryDelay {
		history.slowQueriesAt = now
	}
	if now.Sub(history.degradedAt) > w.longestOrdinaryLease() {
		history.worstQuality = quality
	}
	history.worstQuality.Loss = max(history.worstQuality.Loss, quality.Loss)
	history.worstQuality.Delay = max(history.worstQuality.Delay, quality.Delay)
	if quality.Loss == history.worstQuality.Loss && quality.Delay == history.worstQuality.Delay {
		history.degradedAt = now
	}
}

func (w *World) sampleView() {
	history := &w.history
	previous := history.view
	for _, h := range w.hosts {
		// The status is too old for this: a leader may commit a move and die before the next sample.
		if m := h.memberStatus().member; m != nil && (history.view == nil || m.View().Index > history.view.Index) {
			history.view = m.View()
		}
	}
	view := history.view
	if previous == view {
		return
	}
	if view.Voters.Index > history.newestVoters {
		history.newestVoters = view.Voters.Index
		history.votersChangedAt = time.Now()
	}
	if previous == nil {
		history.quorums = w.quorumsOf(view.Voters.Names)
		return
	}
	if previous.Voters.Index != view.Voters.Index {
		w.followVoterChange(previous.Voters.Names)
	}
	// A failover that is in progress continues with the new lease.
	isRemoved := func(h *Host) bool { return removesWithoutHandover(previous, view, h) }
	if previous.ProfileIndex != view.ProfileIndex || slices.ContainsFunc(w.hosts, isRemoved) {
		w.allowFailover()
	}
}

// followVoterChange switches to the quorums of the voters that have just been committed. The caller holds mu.
func (w *World) followVoterChange(formerVoters []string) {
	// A host that could not reach a quorum of the former voters may lose its lease only after the change. The new quorums
	// would not excuse that, so it is recorded as a lapse first.
	for _, h := range w.hosts {
		h.faults.lapsedAt = latest(h.faults.lapsedAt, earliest(time.Now(), w.quorumExcuse(h).until))
	}
	formerQuorums := w.history.quorums
	w.history.quorums = w.quorumsOf(w.history.view.Voters.Names)
	w.checkNewVoters(formerQuorums)
	w.excuseReturningVoter(formerVoters)
	// New voters can turn an earlier fault into a partition of a holder.
	if !w.isUndisturbed() {
		w.allowFailover()
	}
}

// excuseReturningVoter permits a failover if a voter returns from a reboot at the moment when the voters change.
//
// A holder bridges such a change with the grants of the former voters, and drops those when one of them turns out to have
// restarted. The leader postpones the change if it knows of the restart, but here it cannot know yet. The caller holds mu.
func (w *World) excuseReturningVoter(formerVoters []string) {
	isReturning := func(name string) bool {
		voter := &w.Host(name).faults
		return voter.isUp && voter.waitsUntil.After(time.Now()) && time.Since(voter.unregisteredAt) <= 2*statusInterval
	}
	if !slices.ContainsFunc(formerVoters, isReturning) {
		return
	}
	for _, h := range w.hosts {
		h.faults.outdatedAt = time.Now()
	}
	w.allowFailover()
}

// mayHaveMissedARollback reports whether a disk has been rolled back since the given time, and every other node has restarted
// since that time too. No node then needs to remember what that disk had; see storage/README.md. The caller holds mu.
func (w *World) mayHaveMissedARollback(since time.Time) bool {
	remembers := func(h *Host) bool { return h.faults.startedAt.Before(since) }
	return slices.ContainsFunc(w.hosts, func(h *Host) bool {
		wasRolledBack := !h.faults.rolledBackAt.IsZero() && !h.faults.rolledBackAt.Before(since)
		return wasRolledBack && !slices.ContainsFunc(w.Hosts(h), remembers)
	})
}

// hasLostAVoterChange reports whether a leader has been elected without the newest committed change of the voters, after a
// rollback that no node could notice. The caller holds mu.
func (w *World) hasLostAVoterChange() bool {
	history := &w.history
	leadsWithoutIt := func(h *Host) bool {
		status := h.memberStatus()
		return status.leadsSince.After(history.votersChangedAt) && status.newestConfig < history.newestVoters
	}
	return slices.ContainsFunc(w.hosts, leadsWithoutIt) && w.mayHaveMissedARollback(history.votersChangedAt)
}

// isFailingOverSince reports whether a failover is in progress now, or whether one that was not yet due at the given time
// has still not brought its group back.
func (w *World) isFailingOverSince(since time.Time) bool {
	if w.history.leasesExpireAt.After(time.Now()) {
		return true
	}
	return slices.ContainsFunc(w.addresses(), func(ip netip.Addr) bool {
		isDown := w.history.view.GroupOf(ip) != nil && w.serverOf(ip) == nil
		return isDown && w.failoverDueAt(w.groupHistory(ip)).After(since)
	})
}

// failoverDueAt returns when the latest failover of a group is due. If its holder or the next in line has crashed during a
// restart-hold, the failover is not due before the end of that hold.
func (w *World) failoverDueAt(g *groupHistory) time.Time {
	dueAt := w.history.leasesExpireAt
	for _, h := range w.hosts {
		if h.faults.crashedAt.After(h.faults.restartHold.from) {
			dueAt = latest(dueAt, w.restartHoldExcuse(h, g).until)
		}
	}
	return dueAt
}

// isUndisturbed reports whether all hosts are up and connected to each other.
func (w *World) isUndisturbed() bool {
	return !slices.ContainsFunc(w.hosts, func(h *Host) bool { return time.Since(w.apartAt(h, w.Hosts(h))) <= checkInterval })
}

// isAnotherHostDisturbed reports whether a host other than h is down, or cut off from some host.
func (w *World) isAnotherHostDisturbed(h *Host) bool {
	return slices.ContainsFunc(w.Hosts(h), func(other *Host) bool {
		return time.Since(latest(other.faults.downAt, w.cutAt(other, w.hosts))) <= checkInterval
	})
}

// removesWithoutHandover reports whether the removal of a node begins between two states, although that node has not
// handed over its groups as `vipctl leave` does. The voters ignore it from then on, so its lease has to expire.
func removesWithoutHandover(before, after *state.State, h *Host) bool {
	isMember := func(entry *state.Node) bool { return entry != nil && !entry.Leaving }
	// The status may be older than a whole leave.
	handsOver := h.memberStatus().stopping || (h.process != nil && h.process.leaveRequests.Load() > 0)
	waitsForScript := len(h.hooks) > 0
	return isMember(before.Nodes[h.Name]) && !isMember(after.Nodes[h.Name]) && (!handsOver || waitsForScript)
}

func (h *Host) sampleFaults(now time.Time) {
	history := &h.faults
	status := h.memberStatus()
	entry := h.world.history.view.Nodes[h.Name]
	mark := func(at *time.Time, holds bool) {
		if holds {
			*at = now
		}
	}

	// A member whose failed disk works again is about to restart.
	restarting := status.member != history.member || (status.diskFailed && h.disk.broken == nil)
	isRecovered := status.member != nil && history.clusterID != "" && status.member.Identity.ClusterID != history.clusterID
	mark(&history.amnesiaAt, isRecovered)
	hasStarted := status.member != history.member && status.member != nil
	hadFailed := latest(history.crashedAt, history.diskFailedAt).After(history.startedAt)
	mark(&history.diskFailedAt, status.diskFailed)
	mark(&history.startedAt, hasStarted)
	mark(&history.amnesiaAt, hasStarted && !history.hasSavedGrants)
	// A voter trusts only the grants that the previous start has saved. A start that fails on a full disk saves none.
	failsToStart := h.process != nil && status.member == nil && h.disk.broken != nil
	history.hasSavedGrants = (history.hasSavedGrants || status.registered) && !failsToStart
	// The return of a daemon ends a fault. A clean restart alone costs nothing, but it can prolong a failover that another
	// fault causes: the new process keeps the grants of its predecessor for one more lease.
	if hasStarted && (hadFailed || h.world.isFailingOverSince(history.ranAt) || h.world.isAnotherHostDisturbed(h)) {
		h.world.allowFailover()
	}
	mark(&history.ranAt, status.member != nil)
	history.member = status.member
	if status.member != nil {
		history.clusterID = status.member.Identity.ClusterID
	}
	isMember := status.member != nil && entry != nil && !entry.Leaving && entry.DataDirID == status.member.Self.DataDirID
	isUp := isMember && !restarting && !status.stopping && !h.process.stopped && h.udpBlocked == 0
	inDrill := h.world.history.view.Drill.Rehearses(h.Name)
	isDown := !isUp || inDrill
	mark(&history.downAt, isDown)
	mark(&history.goneAt, isDown && !h.respondsWhileExiting())
	mark(&h.world.history.probersChangedAt, isUp != history.isUp)
	history.isUp = isUp
	if status.silent != history.isSilent { // The silence of a drill is a fault, which begins and ends.
		h.world.allowFailover()
	}
	history.isSilent = status.silent
	isBehind := status.view != nil && status.view.Index < h.world.history.view.Index
	hasMissedAMove := now.Sub(history.behindAt) <= statusInterval
	history.cannotHandOver = status.diverged || hasMissedAMove || (!isMember && isBehind)
	if isUp && status.isAboutToLapse(h.world.history.view.Profile) && h.world.linksHaveCostALease(h) {
		history.lapsedAt = now
		h.world.allowFailover()
	}

	history.longestLog = consensus.Newest(history.longestLog, status.logEnd)
	// If a node wrongly takes itself for the only voter, its log forks from the cluster's, so registering there is no rejoin.
	leadsOwnLog := status.isOnlyVoter && isBehind && !slices.Equal(h.world.history.view.Voters.Names, []string{h.Name})
	if h.lostData && isUp && status.registered && status.mayGrant && !leadsOwnLog {
		h.lostData = false
	}
	mark(&history.lostDataAt, h.lostData)
	mark(&history.couldReceiveAt, h.udpBlocked == 0)
	mark(&history.nonVoterAt, !h.world.history.view.Votes(h.Name))
	mark(&history.stalledAt, h.disk.latency >= hangingSync || h.disk.broken != nil || h.tcpBlocked+h.connectBlocked > 0)
	mark(&history.unregisteredAt, !status.registered)
	mark(&history.replayingAt, !status.caughtUp)
	mark(&h.world.history.initialLeaseAt, h.hasInitialLease(status))
	if status.member != nil {
		h.sampleRemovals(status)
		h.sampleStartupWait(status)
		h.sampleGrantedLease(now)
		h.sampleVoters(now, status)
		h.sampleAssignments(now, status)
		mark(&history.pausedAt, status.view.Paused != nil)
	}

	mark(&history.excludedAt, entry == nil || entry.Drained || !slices.Contains(h.world.fullNodes(), h))
	mark(&history.reloadingAt, h.reloads > 0)
	mark(&history.serviceDownAt, h.serviceDown.Load())
	mark(&history.serviceUpAt, !h.serviceDown.Load())
	mark(&history.portDownAt, h.unplugged+h.vipsFiltered > 0)
	mark(&history.filteredAt, h.vipsFiltered > 0 || h.world.blackout)
	mark(&history.portUpAt, h.unplugged == 0)
	mark(&history.misledAt, status.isolated && now.Sub(history.downAt) <= health.MaxReportAge)
	if entry != nil && entry.ExtendedAt != history.holdIndex {
		history.holdIndex = entry.ExtendedAt
		history.holdChangedAt = now
	}
	if entry != nil && entry.ExtendedLease != 0 {
		h.sampleRestartHold(now, entry)
	}
	h.sampleClocks(now)
}

// hasInitialLease reports whether a daemon that has just started may have a longer lease than the current profile allows.
//
// Until a daemon has replayed its log, it does not know the profile and requests the default lease. One voter that grants
// this lease in full can delay a failover, even if the other voters grant a shorter one.
func (h *Host) hasInitialLease(status memberStatus) bool {
	// The simulator only polls the status, so a daemon can obtain the lease and finish its replay between two polls.
	wasReplaying := time.Since(h.faults.replayingAt) <= statusInterval
	if !wasReplaying || status.leaseLeft <= 0 {
		return false
	}
	view := h.world.history.view
	permitsLongerLease := func(other *Host) bool {
		voter := other.memberStatus()
		isOtherVoter := other != h && voter.member != nil && view.Votes(other.Name)
		return isOtherVoter && (!voter.caughtUp || voter.view.MaxLeaseOf(h.Name) > view.Profile.Lease)
	}
	return status.leaseLeft > view.Profile.Lease || slices.ContainsFunc(h.world.hosts, permitsLongerLease)
}

// sampleLateRollback marks a node's data as lost again if the node learns of its rollback only after it has rejoined. That can
// happen after a start in a partition; see storage/README.md. Only the first discovery of a rollback counts, and only until
// the node has had the time to query all its peers. The histories of all hosts must be up to date.
func (h *Host) sampleLateRollback(now time.Time) {
	if !h.hasUnnoticedRollback {
		return
	}
	// The status may never show the rollback, because a node that has caught up can recover between two readings.
	if now.After(h.world.peersQueriedBy(h)) {
		h.hasUnnoticedRollback = false
		return
	}
	if !h.memberStatus().rolledBack {
		return
	}
	h.hasUnnoticedRollback = false
	if !h.lostData {
		h.lostData = true
		h.faults.lostDataAt = now
		h.world.allowFailover()
	}
}

// peersQueriedBy returns the time by which every peer must have responded to the query that a host sends after its start.
func (w *World) peersQueriedBy(h *Host) time.Time {
	hinderedAt := latestOf(w.hosts, func(f *hostHistory) time.Time { return latest(f.stalledAt, f.lostDataAt) })
	unreachableAt := latest(w.apartAt(h, w.Hosts(h)), w.history.retransmitsAt.latestBetween(h, w.hosts))
	return latest(hinderedAt, unreachableAt, w.history.slowQueriesAt).Add(lateQueryTime + w.margin())
}

// sampleClaimants follows the first moments of a new voter. Until the holder's next renewal arrives, that voter may grant a
// group to a successor, which then gives the grant back. If the successor fails first, the grant has to expire. The
// histories of all hosts must be up to date.
func (h *Host) sampleClaimants(now time.Time) {
	w := h.world
	view := w.history.view
	history := &h.faults
	before := history.claimants
	history.claimants = nil
	if !view.Votes(h.Name) || now.Sub(history.nonVoterAt) > view.Profile.Renew+w.margin() {
		return
	}
	isApart := func(other *Host) bool { return !w.apartAt(other, []*Host{h}).Before(now) }
	if slices.ContainsFunc(before, isApart) {
		history.misgrantedAt = now
	}
	for _, other := range w.Hosts(h) {
		if isSuccessor(view, other) && !isApart(other) {
			history.claimants = append(history.claimants, other)
		}
	}
}

// sampleLeaseLoss extends the loss of quorum of a host whose lease expires although a quorum has just become reachable. A
// voter grants nothing before the host has started a session with it, which takes two round trips. The histories of all
// hosts must be up to date.
func (h *Host) sampleLeaseLoss(now time.Time) {
	history := &h.faults
	hasLease := h.memberStatus().hasLease
	hasLostLease := history.hadLease && !hasLease
	history.hadLease = hasLease
	if !hasLostLease {
		return
	}
	roundTrip := 2 * h.world.slowestDelay()
	if reachableAt := h.world.quorumExcuse(h).until; reachableAt.Before(now) {
		history.lapsedAt = latest(history.lapsedAt, earliest(now, reachableAt.Add(2*roundTrip)))
	}
}

// isSuccessor reports whether a host is in line for some group that it does not hold.
func isSuccessor(view *state.State, h *Host) bool {
	for _, assignment := range view.Assignments {
		if assignment.Place(h.Name) > 0 {
			return true
		}
	}
	return false
}

// sampleRemovals allows a failover when a voter that lags behind learns of the removal of a host that still serves or claims
// addresses. The voter keeps its grants to that host for one more lease.
func (h *Host) sampleRemovals(status memberStatus) {
	w := h.world
	before := h.faults.view
	h.faults.view = status.view
	hasAdvanced := before != nil && status.view.Index > before.Index // After a restart, the view goes back.
	if !hasAdvanced || !w.history.view.Votes(h.Name) {
		return
	}
	for _, other := range w.Hosts(h) {
		isActive := len(other.hooks) > 0 || slices.ContainsFunc(w.addresses(), other.serves)
		entry := w.history.view.Nodes[other.Name]
		mayStillClaim := other.memberStatus().member != nil && (entry == nil || entry.Leaving)
		if (isActive || mayStillClaim) && removesWithoutHandover(before, status.view, other) {
			w.allowFailover()
		}
	}
}

// sampleClocks prolongs the waits that a fault has interrupted. The clock of a paused virtual machine stands still, which
// prolongs this voter's startup wait and the initial leases that this voter has granted. A frozen peer grants the queued
// renewals after it has resumed, which prolongs this host's restart-hold.
func (h *Host) sampleClocks(now time.Time) {
	w := h.world
	history := &h.faults
	elapsed := min(now.Sub(history.sampledAt), checkInterval)
	history.sampledAt = now
	if h.isPaused() {
		history.postponedTo = history.waitsFrom().Add(elapsed)
	}
	if h.isPaused() && history.waitsUntil.After(now) {
		history.waitsUntil = history.waitsUntil.Add(elapsed)
	}
	if h.isPaused() && w.history.view.Votes(h.Name) && w.initialLeaseMayRun() {
		w.history.initialLeaseAt = earliest(now, w.history.initialLeaseAt.Add(elapsed))
	}
	isFrozenVoter := func(other *Host) bool { return other != h && other.isFrozen() && w.history.view.Votes(other.Name) }
	if now.Before(w.restartHoldEnd(h)) && slices.ContainsFunc(w.hosts, isFrozenVoter) {
		history.restartHold.stoodStill += elapsed
	}
}

// sampleStartupWait records when a voter's startup wait ends at the latest. The voter computes the length of the wait from its
// disk and the log, once it has registered. A suspension restarts the wait with the same length. A restarted daemon
// continues the wait of its predecessor, and computes a new length only if it finds no saved grants.
func (h *Host) sampleStartupWait(status memberStatus) {
	history := &h.faults
	startsWithoutGrants := history.startedAt.After(history.sampledAt) && !history.amnesiaAt.Before(history.startedAt)
	if startsWithoutGrants {
		history.grantedLease = 0
	}
	if startsWithoutGrants || history.amnesiaAt.After(history.waitsUntil) {
		history.waitsFor = 0
	}
	isDeciding := time.Since(latest(history.unregisteredAt, history.amnesiaAt)) <= 2*statusInterval
	if !isDeciding && time.Now().After(history.waitsUntil) {
		history.hadWaitedAt = time.Now()
	}
	if isDeciding && !history.hadWaitedAt.After(history.amnesiaAt) {
		// The node may pass through the newest state between two readings of its status.
		inLog := max(h.world.history.view.MaxLeaseInUse(), h.world.briefHold())
		history.waitsFor = max(history.waitsFor, history.grantedLease, status.maxLease, inLog)
		history.waitsUntil = latest(history.waitsUntil, history.waitsFrom().Add(h.world.grantTime(history.waitsFor)))
	}
}

// sampleGrantedLease records the longest lease for which a voter may still have a grant. After a change to a faster profile,
// the log lowers its longest lease as soon as no node relies on the former one. The voter lowers its own value later, when
// its grants of the former length have expired.
func (h *Host) sampleGrantedLease(now time.Time) {
	if h.isFrozen() {
		return
	}
	history := &h.faults
	permitted := h.world.history.view.MaxLease
	haveGrantsExpired := now.Sub(history.grantedAt) > h.world.grantTime(history.grantedLease)
	if permitted >= history.grantedLease || haveGrantsExpired {
		history.grantedLease = permitted
		history.grantedAt = now
	}
}

// briefHold returns the length of a restart-hold that the log has just recorded, although it may have been cancelled before the
// next sample. It returns 0 if there is none.
func (w *World) briefHold() (lease time.Duration) {
	for _, h := range w.hosts {
		if time.Since(h.faults.holdChangedAt) <= statusInterval {
			lease = max(lease, time.Duration(h.requestedHold.Load()))
		}
	}
	return lease
}

// sampleVoters records whether a node lags behind a change of the voters, or has one that is not committed.
func (h *Host) sampleVoters(now time.Time, status memberStatus) {
	history := &h.faults
	view := h.world.history.view
	// A lease bridges the commit only if that leaves time for the renewal after it, which takes a round trip. A new voter
	// needs one more, to start a session. The samples miss the beginning and the end of the wait.
	const unobserved = statusInterval + checkInterval
	roundTrip := 2 * h.world.slowestDelay()
	spare := h.world.shortestFenceTime() - view.Profile.Renew - roundTrip - unobserved
	mayVote := view.Votes(h.Name) || status.newestConfig > view.Voters.Index
	isNewVoter := mayVote && now.Sub(history.nonVoterAt) <= view.Profile.Lease
	if isNewVoter {
		spare -= roundTrip
	}
	switch {
	case status.newestConfig == view.Voters.Index && status.view.Voters.Index == view.Voters.Index:
		history.isOutdated = false
	case !history.isOutdated:
		history.isOutdated = true
		history.outdatedSince = now
	case now.Sub(history.outdatedSince) > min(view.Profile.Renew, spare):
		hasJustBegun := history.outdatedAt.Before(history.outdatedSince)
		if hasJustBegun && h.lagCanCostALease(status) {
			h.world.allowFailover()
		}
		history.outdatedAt = now
	case view.Votes(h.Name) && status.caughtUp: // The replay after a restart is no change.
		history.changingAt = now
	}
}

// lagCanCostALease reports whether a holder may just have had its last renewal, because this node lags behind a change of the
// voters. The holder's groups then need a failover.
//
// A voter refuses all renewals while the commit of a change stalls. A voter that has missed a committed change refuses a
// holder from the renewal at which that holder learns of the change, which matters only if another fault is present.
func (h *Host) lagCanCostALease(status memberStatus) bool {
	view := h.world.history.view
	isCommitStalled := status.newestConfig > view.Voters.Index
	wasGranting := view.Votes(h.Name) && h.faults.downAt.Before(h.faults.outdatedSince)
	hasMissedTheChange := wasGranting && status.newestConfig < view.Voters.Index
	return isCommitStalled || (hasMissedTheChange && !h.world.isUndisturbed())
}

// shortestFenceTime returns for how long one lease renewal keeps the fence open on the host whose system time runs fastest.
func (w *World) shortestFenceTime() time.Duration {
	fastest := 1.0
	for _, h := range w.hosts {
		fastest = max(fastest, h.kernelTime.rate)
	}
	return time.Duration(float64(fence.Timeout(w.history.view.Profile.Lease)) / fastest)
}

// sampleAssignments records whether a node claims a group by an assignment that has been replaced, or has taken one over
// without being able to commit that.
func (h *Host) sampleAssignments(now time.Time, status memberStatus) {
	history := &h.faults
	view := h.world.history.view
	isSame := func(a, b *state.Assignment) bool { return a.Generation == b.Generation }
	servesUnassigned := slices.ContainsFunc(h.world.addresses(), func(ip netip.Addr) bool {
		g := view.GroupOf(ip)
		return g != nil && h.serves(ip) && view.Assignments[g.Name].Holder != h.Name
	})
	switch {
	case maps.EqualFunc(status.view.Assignments, view.Assignments, isSame) && !servesUnassigned:
		history.behindSince = time.Time{}
	case history.behindSince.IsZero():
		history.behindSince = now
	case now.Sub(history.behindSince) > view.Profile.Renew:
		history.behindAt = now
	}
}

// sampleRestartHold records that the log permits the node an extended lease. The hold ends by the node's own clock, so a
// node that has been frozen asks for the rest of it afterwards.
func (h *Host) sampleRestartHold(now time.Time, entry *state.Node) {
	hold := &h.faults.restartHold
	if h.faults.holdChangedAt.Equal(now) {
		if h.world.restartHoldEnd(h).Before(now) {
			*hold = holdPeriod{from: now}
		}
		hold.left = entry.ExtendedLease
		hold.to = latest(hold.to, now.Add(hold.left))
		return
	}
	if !h.isFrozen() {
		hold.left -= min(now.Sub(h.faults.sampledAt), checkInterval)
	}
	if h.faults.isUp && hold.left > 0 {
		hold.to = latest(hold.to, now.Add(hold.left))
	}
}

// negligible is the probability below which the check assumes that bad luck does not happen.
const negligible = 1e-8

// lostAttempts returns how many round trips in a row may be lost on the current links. The caller holds mu.
func (w *World) lostAttempts() int {
	delivered := 1 - w.history.worstQuality.Loss
	if delivered == 1 {
		return 0
	}
	return int(math.Log(negligible) / math.Log(1-delivered*delivered))
}

// slowestDelay returns the longest time that a packet can take. The caller holds mu.
func (w *World) slowestDelay() time.Duration {
	var slowest time.Duration
	for _, delay := range w.network.delays {
		slowest = max(slowest, delay)
	}
	return slowest + w.history.worstQuality.Delay
}

// noteLostDatagram records that a lossy link has dropped a datagram. The caller holds mu.
func (w *World) noteLostDatagram(from, to netip.Addr) {
	for _, h := range w.hosts {
		if h.ip == from || h.ip == to {
			h.faults.lostDatagrams = append(h.faults.lostDatagrams, time.Now())
		}
	}
}

// linksHaveCostALease reports whether the links have just lost or delayed enough of a host's datagrams for its fence to close
// between two renewals, although it is connected to a quorum. The caller holds mu.
func (w *World) linksHaveCostALease(h *Host) bool {
	profile := w.history.view.Profile
	isOld := func(at time.Time) bool { return time.Since(at) > w.longestOrdinaryLease() }
	h.faults.lostDatagrams = slices.DeleteFunc(h.faults.lostDatagrams, isOld)
	longestGap := time.Duration(1+len(h.faults.lostDatagrams))*profile.Renew + 2*w.slowestDelay()
	isConnectedTo := func(quorum []*Host) bool { return time.Since(w.disconnectedAt(h, quorum)) > checkInterval }
	return longestGap > profile.Lease*3/4 && slices.ContainsFunc(w.history.quorums, isConnectedTo)
}

// cutAt returns when a host was last cut off from one of others, in either direction. The caller holds mu.
func (w *World) cutAt(h *Host, others []*Host) time.Time {
	return w.history.cutAt.latestBetween(h, others)
}

func (w *World) quorumsOf(names []string) (all [][]*Host) {
	for set := range 1 << len(names) {
		var quorum []*Host
		for i, name := range names {
			if set&(1<<i) != 0 {
				quorum = append(quorum, w.Host(name))
			}
		}
		if len(quorum) == len(names)/2+1 {
			all = append(all, slices.Clip(quorum))
		}
	}
	return all
}

// latestOf returns the latest time that at returns for one of hosts.
func latestOf(hosts []*Host, at func(*hostHistory) time.Time) (t time.Time) {
	for _, h := range hosts {
		t = latest(t, at(&h.faults))
	}
	return t
}

func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }
func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
