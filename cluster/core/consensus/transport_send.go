package consensus

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"vipd/cluster/loop"
)

// This file has what the transport does to the requests that Raft sends.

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
