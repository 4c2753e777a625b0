package consensus

import (
	"errors"
	"fmt"
	"sync"

	"vipd/cluster/core/state"
	"vipd/storage"
)

// VoteGuard decides whether this node may vote in Raft elections and grant leases.
//
// A disk that was wiped or rolled back has lost votes that the node cast and entries that it acknowledged. Such a node
// could elect a leader that lacks committed entries, or a second leader in one term. So after every start, the node
// asks its peers what they remember of its disk and passes their responses to Compare.
type VoteGuard struct {
	name      string
	dataDirID string
	log       *trackedLog
	fsm       *fsm
	disk      Disk

	mu         sync.Mutex
	baseline   LogPosition // the disk's position at startup, or after it last caught up from a rollback
	verified   bool        // the peers have responded or timed out
	complete   bool        // enough voters responded that remembered covers everything this disk ever had
	remembered LogPosition // the most that this disk had, or may have had, according to the peers
	required   LogPosition // the newest entry that a peer knew to be committed
	rollback   error       // non-nil while the disk lacks something that it once had
	replaced   bool        // the state at stateIndex has no member with this name and data directory
	stateIndex uint64
}

// Compare checks this disk against what a peer remembers. reported is the newest position that this node ever reported
// to the peer, and dataDirID the data directory that it had then. committed is the peer's commit position: this disk
// may have had that entry too, and the peer may have restarted and forgotten the report.
func (g *VoteGuard) Compare(dataDirID string, reported, committed LogPosition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.required = Newest(g.required, committed)
	g.remembered = Newest(Newest(g.remembered, committed), reported)
	if dataDirID == g.dataDirID && g.baseline.hasLost(reported) {
		g.rollback = rollbackError(g.baseline, reported)
	}
}

// compareAsOnlyVoter checks this disk against the end of a peer's log. The only voter writes every entry before any other
// node does, so a newer log proves a rollback even if the peer has restarted and remembers nothing else.
func (g *VoteGuard) compareAsOnlyVoter(peerLog LogPosition) {
	own := g.log.lastPersisted()
	if !g.IsAdmitted() || !peerLog.IsNewer(own) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.remembered = Newest(g.remembered, peerLog)
	g.rollback = rollbackError(own, peerLog)
}

func rollbackError(now, earlier LogPosition) error {
	return fmt.Errorf("this node's disk was rolled back, for example to a snapshot or backup: "+
		"it has entry %d in term %d but once had entry %d in term %d; the node does not vote until it has caught up",
		now.Index, now.CurrentTerm, earlier.Index, earlier.CurrentTerm)
}

// SetVerified records that the peers were asked. complete says whether enough voters responded to rule out that
// another one remembers more.
func (g *VoteGuard) SetVerified(complete bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.verified = true
	g.complete = complete
}

// ObserveState records whether this data directory belongs to the member of this name. The newest observed state wins;
// after a start, the state at the end of the log may be newer than the view.
func (g *VoteGuard) ObserveState(s *state.State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.Index >= g.stateIndex {
		g.stateIndex = s.Index
		g.replaced = s.Member(g.name, g.dataDirID) == nil
	}
}

// RolledBack returns an error while the disk lacks something that it once had. The error clears when the leader has
// resent those entries, or newer ones in their place.
func (g *VoteGuard) RolledBack() error { return g.checkRollback(g.log.lastPersisted()) }

func (g *VoteGuard) checkRollback(now LogPosition) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	// A restored log can be long enough and still end in entries that a later leader has replaced. The term of the last entry is
	// unknown if the node has only a snapshot.
	endsInOlderTerm := now.Term != 0 && now.Term < g.remembered.Term
	hasCaughtUp := g.complete && !now.hasLost(g.remembered) && !endsInOlderTerm
	if g.rollback != nil && hasCaughtUp {
		g.rollback = nil
		g.baseline = now // Peers keep reporting the old position, which must not count as another rollback.
	}
	return g.rollback
}

// Diverged returns an error if a majority has committed other entries than this node's log contains.
func (g *VoteGuard) Diverged() error {
	if err := g.disk.Err(); errors.Is(err, ErrDiverged) {
		return err
	}
	return nil
}

// MayPromise reports whether this node may grant leases. After a rollback it may not, because it might not know the
// newest voter configuration. A disk that merely stopped accepting writes has forgotten nothing, and is no obstacle.
func (g *VoteGuard) MayPromise() bool { return g.isIntactMember() && g.RolledBack() == nil }

// MayVote reports whether this node may vote for a candidate, which may be itself.
//
// The candidate must have every entry that a peer has called committed. Raft elects no other candidate anyway, unless a
// voter's disk was rolled back without anyone noticing (Raft paper, section 5.4.3).
//
// After a rollback the node may vote only for a candidate that has everything this disk ever had, in a term in which
// this node cannot have voted before. The node cannot simply abstain, because a cluster of two voters needs both votes.
func (g *VoteGuard) MayVote(candidate LogPosition) bool {
	if !g.isIntactMember() {
		return false
	}
	_ = g.RolledBack() // clears g.rollback if the node has caught up
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.required.IsNewer(candidate) {
		return false
	}
	if g.rollback == nil {
		return g.verified
	}
	freshTerm := candidate.CurrentTerm > g.remembered.CurrentTerm
	return g.complete && freshTerm && !g.remembered.IsNewer(candidate)
}

// RequiredEntry returns the newest entry that a peer has called committed, or zero. MayVote refuses candidates without it.
func (g *VoteGuard) RequiredEntry() LogPosition {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.required
}

// IsAdmitted reports whether this node's log has a member with its name and data directory. It is false on a node that is
// joining, until that node has received its own admission.
func (g *VoteGuard) IsAdmitted() bool {
	// A view that lacks the name may simply predate this node's admission.
	if view := g.fsm.view.Load(); view.Nodes[g.name] != nil {
		g.ObserveState(view)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.replaced
}

// isIntactMember reports whether the disk is undamaged and belongs to the member with this node's name.
func (g *VoteGuard) isIntactMember() bool {
	return g.IsAdmitted() && !errors.Is(g.disk.Err(), storage.ErrDamaged)
}
