package consensus

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"vipd/cluster/loop"
)

const (
	rpcTimeout = time.Second // for connecting to a peer; calls get peerWriteTimeout on top
	maxPool    = 3           // idle connections kept for each peer
)

var (
	errMayNotCampaign = errors.New("this node may not campaign")
	errMayNotVote     = errors.New("this node may not vote: its disk has lost data or is not verified yet")
	errDiskStuck      = errors.New("this node cannot lead: its disk hangs or has failed")
	// errDeposed stops a request that Raft has built after stepping down. It may have the next leader's entries and commit
	// index, under the old term.
	errDeposed = errors.New("this node no longer leads")
)

// transport wraps Raft's network transport and filters what Raft sends and receives. README.md has the reasons.
type transport struct {
	*raft.NetworkTransport // nil before listen

	ctx    context.Context // ends before Raft is shut down
	cancel context.CancelFunc
	logger *slog.Logger
	disk   Disk
	log    *trackedLog
	fsm    *fsm
	guard  *VoteGuard
	dialer *dialer

	requests         chan raft.RPC // incoming requests that passed the filter
	contacts         contacts
	elections        loop.Topic
	campaignDisabled atomic.Bool
	rejectedTerm     atomic.Uint64 // of a leader whose log has diverged from this one; see checkDivergence
}

func newTransport(o Options, log *trackedLog, fsm *fsm, guard *VoteGuard) *transport {
	ctx, cancel := context.WithCancel(context.Background())
	return &transport{
		ctx:      ctx,
		cancel:   cancel,
		logger:   o.Logger,
		disk:     o.Disk,
		log:      log,
		fsm:      fsm,
		guard:    guard,
		dialer:   newDialer(ctx, o.Stream, fsm),
		requests: make(chan raft.RPC),
	}
}

// listen starts accepting connections from peers.
func (t *transport) listen() {
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  t.dialer,
		MaxPool: maxPool,
		Timeout: rpcTimeout,
		// Raft's pipeline blocks forever if a follower rejects an append while the next one is being sent. That
		// follower then receives heartbeats but no entries, and the leader never shuts down.
		MaxRPCsInFlight: 1,
		Logger:          Logger(t.logger),
	})
}

// hasRole reports whether Raft is running in the given role and term.
func (t *transport) hasRole(role raft.RaftState, term uint64) bool {
	r := t.log.raft.Load()
	return r != nil && r.State() == role && r.CurrentTerm() == term
}

// AppendEntries implements raft.Transport. Raft also sends its heartbeats through it.
func (t *transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if isHeartbeat(args) {
		return t.sendAppend(id, target, args, resp)
	}
	t.contacts.recordAppending(id)
	if err := t.awaitDemotionCommit(id, args); err != nil {
		return err
	}
	// After an error, Raft would pause for up to ten seconds and then wait for commitTimeout. Failed heartbeats are retried
	// twice a second, so waiting for one brings the log to a returning peer much sooner.
	for {
		err := retryStale(func() error { return t.sendAppend(id, target, args, resp) })
		if err == nil || isRefusal(err) {
			return err
		}
		ctx, cancel := context.WithTimeout(t.ctx, commitTimeout)
		_ = t.contacts.awaitResponse(ctx, id, time.Time{}) // A peer that rejects heartbeats still needs the next attempt.
		cancel()
		if !t.replicatesTo(id, args.Term) {
			return err
		}
	}
}

// replicatesTo reports whether this node still leads in a term, and a peer is still in its configuration.
func (t *transport) replicatesTo(id raft.ServerID, term uint64) bool {
	if t.ctx.Err() != nil || !t.hasRole(raft.Leader, term) {
		return false
	}
	servers := t.log.raft.Load().GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
}

// isRefusal reports whether repeating an append is pointless. A follower whose log has diverged needs an append with a newer
// commit index, and the library passes its error on only as text.
func isRefusal(err error) bool {
	return errors.Is(err, errDiskStuck) || errors.Is(err, errDeposed) || strings.Contains(err.Error(), ErrDiverged.Error())
}

func (t *transport) sendAppend(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if !isWritable(t.disk) {
		return errDiskStuck
	}
	request := *args // Raft reuses args
	t.log.proofFor(args).attachTo(&request)
	if !t.hasRole(raft.Leader, args.Term) {
		return errDeposed
	}
	sentAt := time.Now()
	err := t.NetworkTransport.AppendEntries(id, dialTarget(id, target), &request, resp)
	t.contacts.record(id, sentAt, err)
	if err == nil && resp.Success && !isHeartbeat(args) {
		last := args.PrevLogEntry + uint64(len(args.Entries))
		t.contacts.recordAcknowledged(id, last, t.log.at(last).term)
	}
	return err
}

// isHeartbeat recognizes a heartbeat the way Raft does, by its empty fields.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// awaitDemotionCommit holds back the newest configuration from a server that has no vote in it, until it is committed.
//
// If the leader died while only a demoted voter had the entry, that server would neither campaign nor vote for a
// shorter log, and the others may need its vote.
func (t *transport) awaitDemotionCommit(id raft.ServerID, args *raft.AppendEntriesRequest) error {
	newest := t.log.last().lastConfig
	deniesVote := func(e *raft.Log) bool {
		if e.Index != newest || e.Type != raft.LogConfiguration {
			return false
		}
		return !slices.Contains(voterNames(raft.DecodeConfiguration(e.Data)), string(id))
	}
	if !slices.ContainsFunc(args.Entries, deniesVote) {
		return nil
	}
	return loop.Await(t.ctx, func() (bool, error) {
		if !t.hasRole(raft.Leader, args.Term) {
			return false, raft.ErrNotLeader
		}
		return t.fsm.view.Load().Voters.Index >= newest, nil
	}, &t.fsm.commits, &t.elections)
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	if !t.hasRole(raft.Leader, args.Term) {
		return errDeposed
	}
	return t.NetworkTransport.InstallSnapshot(id, dialTarget(id, target), args, resp, data)
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if !t.mayCampaign(LogPosition{CurrentTerm: args.Term, Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		return errMayNotCampaign
	}
	return retryStale(func() error { return t.NetworkTransport.RequestVote(id, dialTarget(id, target), args, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if !t.mayCampaign(LogPosition{CurrentTerm: args.Term, Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		return errMayNotCampaign
	}
	return retryStale(func() error { return t.NetworkTransport.RequestPreVote(id, dialTarget(id, target), args, resp) })
}

// mayCampaign reports whether this node may request votes. A candidate votes for itself, so the guard applies.
func (t *transport) mayCampaign(self LogPosition) bool {
	return !t.campaignDisabled.Load() && t.guard.MayVote(self)
}

// TimeoutNow implements raft.Transport. It returns after transferTimeout at the latest, because Raft refuses all commands
// while the call lasts, even in a later term.
func (t *transport) TimeoutNow(
	id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	var response raft.TimeoutNowResponse // A late response must not be written to resp.
	done := make(chan error, 1)
	go func() { // The goroutine ends when the connection times out, if not before.
		done <- retryStale(func() error { return t.NetworkTransport.TimeoutNow(id, dialTarget(id, target), args, &response) })
	}()
	select {
	case err := <-done:
		*resp = response
		return err
	case <-time.After(transferTimeout):
		return os.ErrDeadlineExceeded
	}
}

// retryStale repeats an idempotent call while it fails on a connection that the peer has closed. After a peer's restart
// all pooled connections are stale, and Raft would not try again for seconds.
func retryStale(call func() error) (err error) {
	for range maxPool + 1 {
		err = call()
		stale := errors.Is(err, io.EOF) || errors.Is(err, unix.ECONNRESET) || errors.Is(err, unix.EPIPE)
		if !stale {
			break
		}
	}
	return err
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// SetHeartbeatHandler implements raft.Transport. Raft's handler acknowledges heartbeats while its main goroutine waits
// for the disk. That is safe only for a heartbeat that changes nothing; otherwise the two race and the term can go
// back.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		switch args, ok := rpc.Command.(*raft.AppendEntriesRequest); {
		case ok && args.Term == t.rejectedTerm.Load():
			rpc.Respond(nil, ErrDiverged)
		case ok && t.hasRole(raft.Follower, args.Term):
			handle(rpc)
		default:
			t.deliver(t.ctx, rpc)
		}
	})
}

// dispatch filters incoming requests and delivers them to Raft, until the transport's context ends.
func (t *transport) dispatch() {
	cancelSnapshot := func() {}
	for {
		select {
		case <-t.ctx.Done():
			return
		case rpc := <-t.NetworkTransport.Consumer():
			if rpc.Reader != nil {
				cancelSnapshot() // installing an older snapshot after this one would roll the node back
				cancelSnapshot = t.receiveSnapshot(rpc)
			} else if err := t.checkRequest(rpc.Command); err != nil {
				rpc.Respond(nil, err)
			} else {
				t.skipCompacted(rpc.Command)
				t.admitCandidate(rpc.Command)
				t.deliver(t.ctx, rpc)
			}
		}
	}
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

// deliver hands a request to Raft, unless ctx ends first.
func (t *transport) deliver(ctx context.Context, rpc raft.RPC) {
	select {
	case t.requests <- rpc:
	case <-ctx.Done():
		rpc.Respond(nil, errStopped)
	}
}

// receiveSnapshot delivers a snapshot once all of it has arrived, unless cancel is called first. Raft would read it
// from the connection on its main goroutine, and be blocked for minutes if the sender died.
func (t *transport) receiveSnapshot(rpc raft.RPC) (cancel func()) {
	ctx, cancel := context.WithCancel(t.ctx)
	go func() { // ends with the connection at the latest
		data, err := io.ReadAll(rpc.Reader)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			rpc.Respond(nil, err)
			return
		}
		rpc.Reader = bytes.NewReader(data)
		if !t.skipAppliedSnapshot(rpc) {
			t.deliver(ctx, rpc)
		}
	}()
	return cancel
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
