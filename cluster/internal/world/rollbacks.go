package world

import (
	"slices"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
)

// A disk that is rolled back can lose what it has acknowledged, and storage/README.md says when an operator then has to step in.
// This file follows the log closely enough for the operator of a random schedule to recognize those cases.

// logHistory is what the cluster has committed. The world's mu guards it.
type logHistory struct {
	view *state.State // the newest committed state that any node has had; nil before the first one
	// newestVoters is the log index of the newest committed change of the voters, even if a rollback has since lost it.
	newestVoters    uint64
	votersChangedAt time.Time
	lostVoterChange bool // a leader has been elected without that change
}

// diskHistory records the longest log that a host has stored, and whether it has lost any of it. The world's mu guards it.
type diskHistory struct {
	backup       Snapshot // an earlier state of the disk, for random schedules
	longestLog   consensus.LogPosition
	rolledBackAt time.Time
	lostData     bool      // the disk has been rolled back or damaged, and the node has not rejoined yet
	startedAt    time.Time // when the host's newest member started
}

// followLog updates the histories with a host's newest status. The caller holds mu.
func (w *World) followLog(h *Host) {
	status := h.memberStatus()
	if status.member == nil {
		return
	}
	w.followCommits()
	h.startedAt = status.startedAt
	h.longestLog = consensus.Newest(h.longestLog, status.logEnd)

	// If a node wrongly takes itself for the only voter, its log forks from the cluster's, so registering there is no rejoin.
	newest := w.log.view
	leadsOwnLog := status.isOnlyVoter && status.view.Index < newest.Index && !slices.Equal(newest.Voters.Names, []string{h.Name})
	hasRejoined := status.registered && status.mayGrant && !leadsOwnLog
	h.lostData = status.rolledBack || (h.lostData && !hasRejoined)

	leadsWithoutChange := status.leadsSince.After(w.log.votersChangedAt) && status.newestConfig < w.log.newestVoters
	if leadsWithoutChange && !w.log.lostVoterChange && w.mayHaveMissedARollback(w.log.votersChangedAt) {
		w.note("a rollback that no node could notice has lost a change of the voters")
		w.log.lostVoterChange = true
	}
}

// followCommits records the newest state of any node. It also runs before each fault, because a leader may commit and die
// between two readings of its status. The caller holds mu.
func (w *World) followCommits() {
	for _, h := range w.hosts {
		if m := h.memberStatus().member; m != nil && (w.log.view == nil || m.View().Index > w.log.view.Index) {
			w.log.view = m.View()
		}
	}
	if w.log.view != nil && w.log.view.Voters.Index > w.log.newestVoters {
		w.log.newestVoters = w.log.view.Voters.Index
		w.log.votersChangedAt = time.Now()
	}
}

// mayHaveMissedARollback reports whether a disk has been rolled back since the given time, and every other node has restarted
// since that time too. No node then needs to remember what that disk had. The caller holds mu.
func (w *World) mayHaveMissedARollback(since time.Time) bool {
	remembers := func(h *Host) bool { return h.startedAt.Before(since) }
	return slices.ContainsFunc(w.hosts, func(h *Host) bool {
		wasRolledBack := !h.rolledBackAt.IsZero() && !h.rolledBackAt.Before(since)
		return wasRolledBack && !slices.ContainsFunc(w.Hosts(h), remembers)
	})
}

// isVoterChangeLost reports whether a rollback has lost a change of the voters.
func (w *World) isVoterChangeLost() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.lostVoterChange
}

// isIndispensableAndRolledBack reports whether a host has lost data, and no quorum exists without it.
func (w *World) isIndispensableAndRolledBack(h *Host) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	voters := w.log.view.Voters.Names
	return h.lostData && len(voters) <= 2 && slices.Contains(voters, h.Name)
}

// newestLogIfNoElection returns the host on which to run `vipctl recover` if a rollback keeps the cluster from electing a
// leader. That is the host with the newest log. The result is nil if an election is possible, or while a daemon is not running.
//
// A voter that was rolled back votes only for a candidate that has all the entries and the term that the voter has lost. So
// no election is possible if only learners have them, or if the voter's old configuration names no other voter.
func (w *World) newestLogIfNoElection(rolledBack *Host) *Host {
	w.mu.Lock()
	defer w.mu.Unlock()
	newest := w.hosts[0]
	if slices.Contains(w.fullNodes(), rolledBack) {
		newest = rolledBack
	}
	for _, h := range w.hosts {
		status := h.memberStatus()
		hasAllEntries := !rolledBack.longestLog.IsNewer(status.logEnd)
		knowsTerm := status.logEnd.CurrentTerm >= rolledBack.longestLog.CurrentTerm
		mayBeElected := hasAllEntries && knowsTerm && w.log.view.Votes(h.Name) && !rolledBack.memberStatus().isOnlyVoter
		if status.member == nil || mayBeElected {
			return nil
		}
		isWitness := !slices.Contains(w.fullNodes(), h) // A host that recovers fetches the witness's log if that is newer.
		if !isWitness && status.logEnd.IsNewer(newest.memberStatus().logEnd) {
			newest = h
		}
	}
	return newest
}
