package consensus

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// rpcTimeout limits a connection to a peer.
const rpcTimeout = time.Second

// transport is Raft's network transport. It finds peers that have moved, tells them of commits, and keeps this node from voting while
// it must not.
type transport struct {
	*raft.NetworkTransport // nil before connect
	dialer                 *dialer
	options                Options
	requests               chan raft.RPC
	mute                   atomic.Bool // the node must not ask for votes
	outages                sync.Map    // by raft.ServerID: the *outage of each peer that is unreachable
	followers              sync.Map    // by raft.ServerID: each *follower
	elections              loop.Topic
	notices                sync.WaitGroup     // of commits, see notifyOfCommit
	closing                context.Context    // ends before Raft stops
	close                  context.CancelFunc // ends closing
	log                    *trackedLog        // has Raft, once it runs
	right                  *VoteGuard
	rejected               atomic.Uint64 // term of a leader whose log contradicts this one, see refuses
}

// AppendEntries implements raft.Transport. Heartbeats use it, too.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.awaitNeed(id, args); t.options.hangs() {
		return errHangs
	}
	if !t.awaitCommitWithout(id, args) {
		return raft.ErrNotLeader
	}
	err := t.send(id, target, args, resp)
	switch {
	case isHeartbeat(args):
	case err != nil:
		t.awaitReturn(id, func() bool { return t.leadsIn(args.Term) })
	case resp.Success && len(args.Entries) > 0:
		t.notifyOfCommit(id, target, args)
		if len(args.Entries) < maxBatch {
			t.gather(id)
		}
	}
	return err
}

// awaitCommitWithout keeps the newest configuration from a member that does not vote in it, until it is committed. If the leader died and only
// a demoted voter had the entry, that one would neither stand for election nor vote for a shorter log, and the others may need its vote. The
// result is whether the request may be sent.
func (t *transport) awaitCommitWithout(id raft.ServerID, args *raft.AppendEntriesRequest) bool {
	newest := t.log.end().config
	if !slices.ContainsFunc(args.Entries, func(e *raft.Log) bool {
		return e.Index == newest && e.Type == raft.LogConfiguration && !slices.Contains(voterNames(raft.DecodeConfiguration(e.Data)), string(id))
	}) {
		return true
	}
	err := loop.Await(t.closing, func() (bool, error) {
		return t.right.fsm.view.Load().Voters.Index >= newest || !t.leadsIn(args.Term), nil
	}, &t.right.fsm.commits, &t.elections)
	return err == nil && t.leadsIn(args.Term)
}

func (t *transport) leadsIn(term uint64) bool {
	r := t.log.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
}

// isHeartbeat reports whether a request is a heartbeat. Like Raft, it checks which fields are empty.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, dialTarget(id, target), args, resp, data)
}

// maxPool is the number of idle connections to keep for each peer.
const maxPool = 3

func newTransport(o Options, log *trackedLog, fsm *fsm, right *VoteGuard) *transport {
	closing, end := context.WithCancel(context.Background())
	t := &transport{options: o, log: log, right: right, dialer: newDialer(closing, o.Stream, fsm), requests: make(chan raft.RPC), closing: closing, close: end}
	return t
}

// connect begins to accept connections from peers.
func (t *transport) connect() {
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  t.dialer,
		MaxPool: maxPool,
		Timeout: rpcTimeout,
		// Send one append at a time to each peer. Raft's pipeline blocks forever if a follower rejects an append while the
		// next one is being sent. That follower then receives heartbeats but no entries, and the leader never shuts down.
		MaxRPCsInFlight: 1,
		Logger:          Logger(t.options.Logger),
	})
}

// SetHeartbeatHandler implements raft.Transport. Raft's handler answers heartbeats while Raft waits for the disk. It may run beside
// Raft's own goroutine only if the heartbeat changes nothing: otherwise it could set the term back.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		switch args, ok := rpc.Command.(*raft.AppendEntriesRequest); {
		case ok && args.Term == t.rejected.Load():
			rpc.Respond(nil, ErrDiverged)
		case ok && t.followsIn(args.Term):
			handle(rpc)
		default:
			t.passToRaft(t.closing, rpc)
		}
	})
}

func (t *transport) followsIn(term uint64) bool {
	r := t.log.raft.Load()
	return r != nil && r.State() == raft.Follower && r.CurrentTerm() == term
}

// passToRaft passes a request to Raft, unless ctx ends first.
func (t *transport) passToRaft(ctx context.Context, rpc raft.RPC) {
	select {
	case t.requests <- rpc:
	case <-ctx.Done():
		rpc.Respond(nil, errStopped)
	}
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// forward passes the requests of peers to Raft until the node closes.
func (n *Node) forward() {
	t, dropSnapshot := n.transport, func() {}
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			switch {
			case rpc.Reader != nil:
				dropSnapshot() // one that this one overtakes would set the node back
				dropSnapshot = t.receiveSnapshot(rpc)
			case t.abstains(rpc.Command):
				rpc.Respond(nil, errAbstains)
			case n.defersVote(rpc.Command):
				rpc.Respond(nil, errHasLeader)
			case !t.refuses(rpc):
				t.passToRaft(t.closing, rpc)
			}
		case <-t.closing.Done():
			return
		}
	}
}

// receiveSnapshot passes a snapshot to Raft when all of it is here, unless drop is called first. Raft would read it from the connection, and do
// nothing else meanwhile: for minutes, if the sender dies.
func (t *transport) receiveSnapshot(rpc raft.RPC) (drop func()) {
	ctx, drop := context.WithCancel(t.closing)
	go func() { // ends with the connection at the latest
		data, err := io.ReadAll(rpc.Reader)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			rpc.Respond(nil, err)
			return
		}
		rpc.Reader = bytes.NewReader(data)
		t.passToRaft(ctx, rpc)
	}()
	return drop
}
