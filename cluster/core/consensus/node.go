package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

const (
	heartbeatTimeout = time.Second
	electionTimeout  = 2 * time.Second // leaves slow disks time to persist the term and the votes
	commitTimeout    = time.Second     // between empty appends while the cluster is idle; see announceCommits
	enqueueTimeout   = time.Second     // for handing a request to a leader that is busy writing
	transferTimeout  = 2 * time.Second // for a leadership transfer

	// replicationTimeout limits AwaitReplication. The limit covers two round trips, each an eighth of the default lease.
	replicationTimeout = 250 * time.Millisecond
)

// Limits of the log. Two snapshots are kept. Unless entries are large, the log reaches back to the older one, so that
// a damaged snapshot loses nothing.
const (
	snapshotInterval = 1024                 // entries between snapshots
	keptEntries      = 4 * snapshotInterval // entries kept behind a snapshot
	maxLogBytes      = 16 << 20             // size of new entries that forces a snapshot
	keptLargeEntries = 16                   // entries kept behind a forced snapshot
)

var errStopped = errors.New("consensus is stopped on this node")

// Options configure a Node.
type Options struct {
	Name      string // of this node; it is the Raft server ID
	DataDirID string
	Address   string // host:port at which peers reach this node
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Disk      Disk
	Stream    Stream
	Logger    *slog.Logger
	Fatal     loop.Fatal // receives an error that wraps ErrUnreadable if the log cannot be applied
	LogBytes  int        // size of new entries that forces a snapshot; zero means 16 MiB
	// Verify, if set, turns each committed state into the node's view, given the previous view. It must not block.
	Verify func(committed, previous *state.State) *state.State
}

// Disk reports the condition of the disk under the stores. [storage.Raft] implements it.
type Disk interface {
	// Failed is closed when the stores stop accepting writes.
	Failed() <-chan struct{}
	// Err returns why Failed is closed, or nil.
	Err() error
	// Hanging returns for how long a write has been stuck, or zero.
	Hanging() time.Duration
	// MarkDiverged records that the cluster has committed other entries than this log contains. All later writes
	// fail with the returned error.
	MarkDiverged(reason error) error
}

// isWritable reports whether a disk is neither failed nor hung.
func isWritable(d Disk) bool {
	return d.Hanging() == 0 && d.Err() == nil
}

// Node runs Raft on one node. It wraps everything that it gives to the library, in order to observe and restrict it:
//
//	               +-------- VoteGuard ------------+
//	               v                               v
//	peers <--> transport <--> raft.Raft ---> guardedStores ---> trackedLog ---> the disk
//	                              |
//	                              +--------> fsm ---> View
//
// This file starts and stops it. The other methods read its state (view.go), append to its log (commit.go), change its voters
// (configuration.go) and follow its leader (leader.go).
//
// A Node is safe for concurrent use. Before [Node.Start], its view is empty and it knows no leader.
type Node struct {
	*VoteGuard
	options    Options
	fsm        *fsm
	log        *trackedLog
	transport  *transport
	goroutines sync.WaitGroup

	confirmed atomic.Pointer[LogPosition] // the entry that ApplyCommitted was given last, or nil
}

// New returns a Node for the given stores. It starts nothing.
func New(o Options) (*Node, error) {
	last, err := ReadLastPosition(o)
	if err != nil {
		return nil, err
	}
	log, err := openTrackedLog(o.Logs, o.Disk, cmp.Or(o.LogBytes, maxLogBytes))
	if err != nil {
		return nil, err
	}
	fsm := newFSM(o.Fatal)
	fsm.verify = o.Verify
	guard := &VoteGuard{name: o.Name, dataDirID: o.DataDirID, baseline: last, log: log, fsm: fsm, disk: o.Disk}
	return &Node{VoteGuard: guard, options: o, log: log, fsm: fsm, transport: newTransport(o, log, fsm, guard)}, nil
}

// Start starts Raft. Close must be called unless Start returns an error.
func (n *Node) Start() error {
	n.transport.listen()
	n.goroutines.Go(n.transport.dispatch)
	stores := &guardedStores{LogStore: n.log, StableStore: n.options.Stable, checkVote: n.checkUnopposedVote}
	r, err := newRaft(n.config(), n.fsm, stores, n.options.Snapshots, n.transport)
	if err != nil {
		n.transport.cancel()
		n.transport.Close()
		n.goroutines.Wait()
		// Raft's own error only says that no snapshot could be restored.
		return fmt.Errorf("start raft: %w", cmp.Or(n.fsm.restoreErr, err))
	}
	n.log.raft.Store(r)
	n.goroutines.Go(n.compactLargeLog)
	n.goroutines.Go(n.publishElections)
	n.goroutines.Go(n.announceCommits)
	n.goroutines.Go(n.stopOnDiskFailure)
	return nil
}

// SetVerified is like [VoteGuard.SetVerified]. It also spares the only node of a cluster the wait for a leader's heartbeat, which the
// library ends when its timeout is shortened.
func (n *Node) SetVerified(complete bool) {
	n.VoteGuard.SetVerified(complete)
	r := n.raft()
	if r == nil || !complete || !n.MayPromise() || len(r.GetConfiguration().Configuration().Servers) != 1 {
		return
	}
	config := r.ReloadableConfig()
	for _, config.HeartbeatTimeout = range []time.Duration{heartbeatTimeout + 1, heartbeatTimeout} {
		_ = r.ReloadConfig(config) // Both values are valid.
	}
}

// Close stops Raft and waits for its goroutines.
func (n *Node) Close() error {
	err := n.shutdown()
	n.goroutines.Wait()
	return errors.Join(err, n.transport.Close())
}

func (n *Node) shutdown() error {
	n.transport.cancel()
	return n.raft().Shutdown().Error()
}

// stopOnDiskFailure shuts Raft down when the stores stop accepting writes. The view stays readable but no longer
// advances, as on a node that is partitioned from the leader.
func (n *Node) stopOnDiskFailure() {
	select {
	case <-n.transport.ctx.Done():
	case <-n.options.Disk.Failed():
		if err := n.shutdown(); err != nil {
			n.options.Logger.Warn("cannot stop Raft", "error", err)
		}
		n.Elections().Notify()
	}
}

// raft returns the library's instance, or nil before Start.
func (n *Node) raft() *raft.Raft { return n.log.raft.Load() }

func (n *Node) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.options.Name)
	c.HeartbeatTimeout = heartbeatTimeout
	c.ElectionTimeout = electionTimeout
	c.LeaderLeaseTimeout = heartbeatTimeout
	c.CommitTimeout = commitTimeout
	c.TrailingLogs = keptEntries
	c.SnapshotThreshold = snapshotInterval
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	c.Logger = Logger(n.options.Logger)
	return c
}

// DiskErr returns the error that stopped Raft on this node, or nil if its disk still accepts writes.
func (n *Node) DiskErr() error { return n.options.Disk.Err() }

// PeerStarted records a peer's current incarnation, and closes the connections to its previous one.
func (n *Node) PeerStarted(peer, incarnation string) { n.transport.dialer.process(peer, incarnation) }
