package consensus

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// This file has the incoming requests that Raft must not see, and those that it would misjudge as they are.

// checkRequest returns an error for a request that Raft must not see.
func (t *transport) checkRequest(command any) error {
	if header, candidate := candidateOf(command); header != nil {
		return t.checkCandidate(candidate)
	}
	switch args := command.(type) {
	case *raft.AppendEntriesRequest:
		return t.checkDivergence(args)
	case *raft.TimeoutNowRequest:
		return t.checkTakeover()
	default:
		return nil
	}
}

// checkTakeover returns an error if this node must decline a leadership transfer, because it may not campaign. Raft would start
// a new term regardless, and that would depose the leader without electing another.
func (t *transport) checkTakeover() error {
	r := t.log.raft.Load()
	if r == nil {
		return errMayNotCampaign
	}
	// A leader sends the request only to a voter that has its whole log, and that log ends in the current term.
	term := r.CurrentTerm()
	if !t.mayCampaign(LogPosition{CurrentTerm: term + 1, Term: term, Index: r.LastIndex()}) {
		return errMayNotCampaign
	}
	return nil
}

// checkCandidate returns an error if this node must not vote for a candidate with the given log.
func (t *transport) checkCandidate(candidate LogPosition) error {
	diverged := candidate.Term != 0 && candidate.Term == t.rejectedTerm.Load()
	if diverged || !t.guard.MayVote(candidate) {
		return errMayNotVote
	}
	return nil
}

// checkDivergence returns an error that wraps ErrDiverged if an append shows that the leader's log differs from this
// one.
//
// If the leader has committed an entry in its term, a majority shares its log, and this node gives its own up. Until
// then the leader may be the only node with that log, and the majority must keep theirs. So this node withholds its
// votes and heartbeat responses, which makes such a leader step down.
func (t *transport) checkDivergence(args *raft.AppendEntriesRequest) error {
	r := t.log.raft.Load()
	if r == nil || args.Term < r.CurrentTerm() {
		return nil // Raft itself rejects a former leader
	}
	index := t.log.firstDivergence(args, r.AppliedIndex())
	if index == 0 {
		return nil
	}
	err := fmt.Errorf("%w: entry %d differs on %s", ErrDiverged, index, args.ID)
	_, leader := r.LeaderWithID()
	if secondLeader := args.Term == r.CurrentTerm() && leader != "" && string(leader) != string(args.ID); secondLeader {
		return err // of two leaders in one term, this node stays with the first
	}
	if proofOf(args).commitTerm == args.Term {
		return t.disk.MarkDiverged(err)
	}
	if previous := t.rejectedTerm.Swap(args.Term); previous != args.Term {
		t.logger.Warn("rejecting the leader's entries until a majority has them", "error", err)
	}
	return err
}

// skipAppliedSnapshot responds to a snapshot that has nothing new for this node. It returns false for any other request.
//
// Raft would go back to that snapshot and apply the following entries again. It panics if it has compacted them.
func (t *transport) skipAppliedSnapshot(rpc raft.RPC) bool {
	args, isSnapshot := rpc.Command.(*raft.InstallSnapshotRequest)
	r := t.log.raft.Load()
	if !isSnapshot || r == nil || args.LastLogIndex > r.AppliedIndex() {
		return false
	}
	term := r.CurrentTerm()
	own := t.log.at(args.LastLogIndex)
	if args.Term >= term && own.index == args.LastLogIndex && own.term != 0 && own.term != args.LastLogTerm {
		rpc.Respond(nil, t.disk.MarkDiverged(fmt.Errorf("%w: the leader's snapshot has another entry %d", ErrDiverged, own.index)))
		return true
	}
	rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: args.Term == term}, nil)
	return true
}

// skipCompacted removes the applied entries from an append that begins before this node's log does.
//
// A leader repeats an append if the response was lost. Raft rejects one whose previous entry it has only in a snapshot,
// and the leader then goes back further and sends the snapshot, without end. Applied entries are committed, so every leader
// has the same ones and Raft need not compare them. The exception is a leader that was rolled back; see checkDivergence.
func (t *transport) skipCompacted(command any) {
	args, isAppend := command.(*raft.AppendEntriesRequest)
	r := t.log.raft.Load()
	if !isAppend || r == nil || isHeartbeat(args) {
		return
	}
	applied := r.AppliedIndex()
	if args.PrevLogEntry > applied || args.PrevLogEntry == r.LastIndex() {
		return
	}
	if err := t.log.GetLog(max(args.PrevLogEntry, 1), new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		return
	}
	// Entries beyond those of the append may differ from the leader's, and must not count as committed.
	args.LeaderCommitIndex = min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries)))
	args.Entries = slices.DeleteFunc(args.Entries, func(e *raft.Log) bool { return e.Index <= applied })
	args.PrevLogEntry = 0
	args.PrevLogTerm = 0
}

// admitCandidate makes Raft consider a candidate whose log is newer than this node's, even if this node does not know it
// as a voter. The entries that this node lacks may have promoted it (Ongaro's dissertation, section 4.1).
//
// Raft uses the ID in a vote request only to look the candidate up in its configuration. It records the vote by address.
func (t *transport) admitCandidate(command any) {
	header, candidate := candidateOf(command)
	r := t.log.raft.Load()
	if header == nil || r == nil || !candidate.IsNewer(t.log.lastPersisted()) {
		return
	}
	voters := voterNames(r.GetConfiguration().Configuration())
	if len(voters) > 0 && !slices.Contains(voters, string(header.ID)) {
		header.ID = []byte(voters[0])
	}
}

// candidateOf returns the header of a request for a vote or a pre-vote, and the end of the candidate's log. The header is nil
// for any other request.
func candidateOf(command any) (*raft.RPCHeader, LogPosition) {
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		return &c.RPCHeader, LogPosition{CurrentTerm: c.Term, Term: c.LastLogTerm, Index: c.LastLogIndex}
	case *raft.RequestPreVoteRequest:
		return &c.RPCHeader, LogPosition{CurrentTerm: c.Term, Term: c.LastLogTerm, Index: c.LastLogIndex}
	}
	return nil, LogPosition{}
}
