package consensus

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"vipd/cluster/loop"
)

var (
	errMute      = errors.New("this node must not stand for election")
	errHangs     = errors.New("this node's disk hangs, so it leads no more")
	errAbstains  = errors.New("this node does not vote: its disk has lost data, or that is not known yet")
	errHasLeader = errors.New("this node does not vote before it has forgotten its leader")
)

// preVotePause is the pause before a peer is asked again whether it would vote for this node. Two candidates that ask each other at the
// same time both fail, so it is longer than most answers take.
const preVotePause = 400 * time.Millisecond

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if t.mute.Load() || !t.right.MayVote(LogPosition{CurrentTerm: args.Term, Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		return errMute
	}
	return retryStale(func() error { return t.NetworkTransport.RequestVote(id, dialTarget(id, target), args, resp) })
}

// RequestPreVote implements raft.WithPreVote. It asks again while there is no answer: a candidate asks only once, and then waits for up to
// six seconds, but a voter that has booted may not vote before it has asked the others.
func (t *transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) (err error) {
	for began := time.Now(); ; {
		err = errMute
		if !t.mute.Load() && t.right.MayVote(LogPosition{CurrentTerm: args.Term, Term: args.LastLogTerm, Index: args.LastLogIndex}) {
			err = retryStale(func() error { return t.NetworkTransport.RequestPreVote(id, dialTarget(id, target), args, resp) })
		}
		if err == nil || time.Since(began) > election-preVotePause || !loop.Sleep(t.closing, preVotePause) || !t.stands() {
			return err
		}
	}
}

// defersVote reports whether a candidate has to ask this node again, because this one still waits for its leader. Raft would refuse, and rely on
// this node to be elected when it has waited enough. That fails in two cases:
//
//   - Its log is older than the candidate's.
//   - It is a learner. The candidate's log has its promotion, and the leader has died before it could tell. So it now waits only as long as a
//     voter does.
func (n *Node) defersVote(command any) bool {
	c, asks := command.(*raft.RequestPreVoteRequest)
	if !asks {
		return false
	}
	leader, _ := n.Leader()
	switch {
	case leader == "":
		return false
	case n.raft().ReloadableConfig().HeartbeatTimeout == heartbeat:
		return leader != string(c.ID) && LogPosition{Term: c.LastLogTerm, Index: c.LastLogIndex}.IsNewer(n.LastPersisted())
	case time.Since(n.raft().LastContact()) >= heartbeat:
		_ = n.reconfigure(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout = heartbeat }) // until followRole hears that it has no leader
	}
	return true
}

// stands reports whether this node stands for election.
func (t *transport) stands() bool {
	r := t.log.raft.Load()
	return r != nil && r.State() == raft.Candidate
}

// TimeoutNow implements raft.Transport.
func (t *transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return retryStale(func() error { return t.NetworkTransport.TimeoutNow(id, dialTarget(id, target), args, resp) })
}

// retryStale repeats a call while it fails because the peer has closed the connection. After a restart of the peer, all idle
// connections may be closed, and Raft asks for a vote only once. Repeating a request is harmless.
func retryStale(call func() error) (err error) {
	for range maxPool + 1 {
		if err = call(); !stale(err) {
			return err
		}
	}
	return err
}

func stale(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, unix.ECONNRESET) || errors.Is(err, unix.EPIPE)
}

// abstains reports whether a peer requests a vote that this node must not give.
func (t *transport) abstains(command any) bool {
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		return t.abstainsFrom(LogPosition{CurrentTerm: c.Term, Term: c.LastLogTerm, Index: c.LastLogIndex})
	case *raft.RequestPreVoteRequest:
		return t.abstainsFrom(LogPosition{CurrentTerm: c.Term, Term: c.LastLogTerm, Index: c.LastLogIndex})
	}
	return false
}

func (t *transport) abstainsFrom(candidate LogPosition) bool {
	contradicts := candidate.Term != 0 && candidate.Term == t.rejected.Load() // its log ends with entries that contradict this one
	return contradicts || !t.right.MayVote(candidate)
}
