package consensus

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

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

// transport wraps Raft's network transport and filters what Raft sends (transport_send.go) and receives
// (transport_filter.go). README.md has the reasons.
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

// isHeartbeat recognizes a heartbeat the way Raft does, by its empty fields.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// mayCampaign reports whether this node may request votes. A candidate votes for itself, so the guard applies.
func (t *transport) mayCampaign(self LogPosition) bool {
	return !t.campaignDisabled.Load() && t.guard.MayVote(self)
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
