package world

import (
	"slices"
	"time"

	"vipd/cluster/member"
	"vipd/cluster/state"
)

// slowSync is the latency of a sync from which a disk delays elections and commits noticeably.
const slowSync = 20 * time.Millisecond

// faultHistory records when the network and the cluster as a whole were last disturbed. The world's mu guards it.
type faultHistory struct {
	view *state.State // the newest committed state that any node has had; nil before the first one

	lastFault       time.Time // when a fault of a host or the network last began or ended
	leasesExpireAt  time.Time // by then, every failover that the faults so far have caused is complete
	cutAt           map[route]time.Time
	degradedAt      time.Time
	votersChangedAt time.Time     // includes the time in which a change was not committed yet
	longestLease    time.Duration // of all profiles and restart-holds so far
}

// hostHistory records when a host was last in each state that limits what the cluster can expect of it.
type hostHistory struct {
	member *member.Member // the one that ran at the last sample

	downAt        time.Time // the daemon was not running as a member, or received no datagrams
	amnesiaAt     time.Time // the voter lost track of its grants, by a boot or a suspension
	crashedAt     time.Time
	stoppedAt     time.Time // the daemon was asked to stop
	excludedAt    time.Time // drained, leaving or a witness
	serviceDownAt time.Time
	serviceUpAt   time.Time
	portDownAt    time.Time
	portUpAt      time.Time
	restartHold   period   // the latest one
	stalls        []period // in which the node could not follow the Raft log at full speed, oldest first
}

type period struct{ from, to time.Time }

// fault applies a change that begins or ends a fault, and notes it in the journal.
func (w *World) fault(change func(), format string, args ...any) {
	w.note(format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sampleFaults()
	change()
	w.recordFault()
}

// recordFault records that a fault has just begun or ended. The caller holds mu.
func (w *World) recordFault() {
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

// sampleFaults brings all histories up to date. The caller holds mu.
func (w *World) sampleFaults() {
	now := time.Now()
	w.sampleView(now)
	for route, faults := range w.network.cuts {
		if faults > 0 {
			w.history.cutAt[route] = now
		}
	}
	if w.network.quality != healthyLink {
		w.history.degradedAt = now
	}
	for _, h := range w.hosts {
		h.sampleFaults(now)
	}
}

func (w *World) sampleView(now time.Time) {
	history := &w.history
	previous := history.view
	var newestConfig uint64
	for _, h := range w.hosts {
		status := h.memberStatus()
		newestConfig = max(newestConfig, status.newestConfig)
		if status.member == nil {
			continue
		}
		// The status is too old for this: a leader may commit a move and die before the next sample.
		if view := status.member.View(); history.view == nil || view.Index > history.view.Index {
			history.view = view
		}
	}
	view := history.view
	if view == nil {
		return
	}
	if newestConfig > view.Voters.Index || previous != nil && previous.Voters.Index != view.Voters.Index {
		history.votersChangedAt = now
	}
	if view != previous {
		history.longestLease = max(history.longestLease, view.MaxLeaseInUse())
	}
	if previous != nil && previous.ProfileIndex != view.ProfileIndex {
		w.allowFailover() // a failover that is in progress continues with the new lease
	}
	if previous != nil && previous != view && w.removesWithoutHandover(previous, view) {
		w.allowFailover()
	}
}

// removesWithoutHandover reports whether the removal of a node begins between two states, although that node has not
// handed over its groups as `vipctl leave` does. The voters ignore it from then on, so its lease has to expire.
func (w *World) removesWithoutHandover(before, after *state.State) bool {
	isMember := func(entry *state.Node) bool { return entry != nil && !entry.Leaving }
	return slices.ContainsFunc(w.hosts, func(h *Host) bool {
		return isMember(before.Nodes[h.Name]) && !isMember(after.Nodes[h.Name]) && !h.memberStatus().stopping
	})
}

func (h *Host) sampleFaults(now time.Time) {
	history := &h.faults
	status := h.memberStatus()
	var entry *state.Node
	if view := h.world.history.view; view != nil {
		entry = view.Nodes[h.Name]
	}

	// A member whose failed disk works again is about to restart.
	restarting := status.member != history.member || status.diskFailed && h.disk.broken == nil
	history.member = status.member
	isMember := status.member != nil && entry != nil && !entry.Leaving && entry.DataDirID == status.member.Self.DataDirID
	isUp := isMember && !restarting && !status.stopping && !h.process.stopped && h.udpBlocked == 0
	if !isUp || h.lostData && !status.mayGrant {
		history.downAt = now
	}
	if entry.InDrill() { // the node pretends to have failed
		history.downAt = now
		h.world.allowFailover()
	}
	if entry == nil || entry.Drained || entry.IsWitness() {
		history.excludedAt = now
	}
	if entry != nil && entry.ExtendedLease != 0 {
		history.extendRestartHold(now, entry.ExtendedLease, isUp)
	}
	if h.disk.latency > slowSync || h.disk.broken != nil || h.tcpBlocked+h.connectBlocked > 0 {
		history.stall(now)
	}
	if h.serviceDown.Load() {
		history.serviceDownAt = now
	} else {
		history.serviceUpAt = now
	}
	if h.unplugged+h.vipsFiltered > 0 {
		history.portDownAt = now
	}
	if h.unplugged == 0 {
		history.portUpAt = now
	}
}

// extendRestartHold records that the log permits the node an extended lease. A node that is down renews nothing, so
// its restart-hold no longer grows.
func (h *hostHistory) extendRestartHold(now time.Time, lease time.Duration, isUp bool) {
	switch {
	case h.restartHold.to.Before(now.Add(-lease)):
		h.restartHold = period{from: now, to: now.Add(lease)}
	case isUp:
		h.restartHold.to = latest(h.restartHold.to, now.Add(lease))
	}
}

func (h *hostHistory) stall(now time.Time) {
	if last := len(h.stalls) - 1; last >= 0 && now.Sub(h.stalls[last].to) <= checkInterval {
		h.stalls[last].to = now
		return
	}
	h.stalls = append(h.stalls, period{from: now, to: now})
}

// stalledAt returns when the node last could not follow the log at full speed.
func (h *hostHistory) stalledAt() time.Time {
	if len(h.stalls) == 0 {
		return time.Time{}
	}
	return h.stalls[len(h.stalls)-1].to
}

// connectedSince returns since when all of hosts have been up and connected to each other. The caller holds mu.
func (w *World) connectedSince(hosts []*Host) time.Time {
	since := w.history.degradedAt
	for _, from := range hosts {
		since = latest(since, from.faults.downAt)
		for _, to := range hosts {
			since = latest(since, w.history.cutAt[route{from.ip, to.ip}])
		}
	}
	return since
}

// couldCommitFor reports whether there has been a period of length d after since in which none of hosts was stalled.
// The caller holds the world's mu.
func couldCommitFor(d time.Duration, hosts []*Host, since time.Time) bool {
	var stalls []period
	for _, h := range hosts {
		stalls = append(stalls, h.faults.stalls...)
	}
	slices.SortFunc(stalls, func(a, b period) int { return a.from.Compare(b.from) })
	for _, stall := range stalls {
		if stall.from.Sub(since) >= d {
			return true
		}
		since = latest(since, stall.to)
	}
	return time.Since(since) >= d
}

// anyQuorum reports whether accept returns true for some quorum of the voters. The caller holds mu.
func (w *World) anyQuorum(accept func(quorum []*Host) bool) bool {
	names := w.history.view.Voters.Names
	for set := range 1 << len(names) {
		var quorum []*Host
		for i, name := range names {
			if set&(1<<i) != 0 {
				quorum = append(quorum, w.Host(name))
			}
		}
		if len(quorum) == len(names)/2+1 && accept(quorum) {
			return true
		}
	}
	return false
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
