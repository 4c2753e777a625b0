package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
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

// Node runs Raft on one node. Before [Node.Start], its view is empty and it knows no leader.
type Node struct {
	*VoteGuard
	options    Options
	fsm        *fsm
	log        *trackedLog
	transport  *transport
	goroutines sync.WaitGroup

	// confirmed is the entry that ApplyCommitted was given last, or nil. Raft forgets its commit index in a restart, and
	// learns it again only from a leader.
	confirmed atomic.Pointer[LogPosition]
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

// checkUnopposedVote returns an error if this node is the only voter that it knows of, and must not elect itself. Such an
// election sends no request, so the transport cannot prevent it.
//
// The error also denies the vote to every other candidate. The node does not know which voters must respond to its query
// at startup, so a candidate may lack entries that the node has committed with a voter that is down.
func (n *Node) checkUnopposedVote(term uint64) error {
	if n.raft() == nil {
		return errMayNotCampaign
	}
	self := n.log.lastPersisted()
	self.CurrentTerm = term
	if n.IsOnlyVoter() && !n.MayVote(self) {
		return errMayNotCampaign
	}
	return nil
}

// IsOnlyVoter reports whether the newest configuration in the log has no other voter than this node. It returns false
// before [Node.Start].
func (n *Node) IsOnlyVoter() bool {
	return n.raft() != nil && slices.Equal(n.VoterNames(), []string{n.options.Name})
}

// CompareLog checks this disk against the end of a peer's log; see [VoteGuard.RolledBack] for the result.
// peerVoters are the voters according to that log.
func (n *Node) CompareLog(peerLog LogPosition, peerVoters []string) {
	if n.IsOnlyVoter() || slices.Equal(peerVoters, []string{n.options.Name}) {
		n.compareAsOnlyVoter(peerLog)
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

// announceCommits makes the leader append an empty entry after each change of its view, which tells the followers that the
// change is committed. The library otherwise tells them only after commitTimeout, and a short timeout would cause most of
// an idle cluster's load.
func (n *Node) announceCommits() {
	committed := loop.Subscribe(n.Commits())
	var announced uint64
	for {
		select {
		case <-n.transport.ctx.Done():
			return
		case <-committed:
			if index := n.View().Index; index > announced && n.raft().State() == raft.Leader {
				announced = index
				// This loop must not wait for the entry's commit. That would delay the next empty entry, and a change of the
				// voters could then queue behind it; see AwaitReplication.
				n.goroutines.Go(func() { n.appendEmptyEntry(n.transport.ctx) })
			}
		}
	}
}

// appendEmptyEntry appends an empty entry and waits for its commit. Raft refuses new entries during a leadership transfer, so
// the method retries until the transfer has ended. It ignores other errors, because Raft itself sends the commit index to the
// followers after commitTimeout.
func (n *Node) appendEmptyEntry(ctx context.Context) {
	for {
		err := await(ctx, n.raft().Barrier(enqueueTimeout))
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) || !loop.Sleep(ctx, barrierRetry) {
			return
		}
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

// View returns the newest state that is known to be committed, as Options.Verify has passed it. After a start, that is the
// newest snapshot until a leader has sent its commit index.
func (n *Node) View() *state.State { return n.fsm.view.Load() }

// Commits is notified when the view changes.
func (n *Node) Commits() *loop.Topic { return &n.fsm.commits }

// CaughtUp reports whether the view includes every entry that was in the log at startup and has not been truncated
// since. Raft's applied index cannot tell, because it counts entries that are only queued.
func (n *Node) CaughtUp() bool { return n.View().Index >= n.log.lastChangeAtOpen() }

// DiskErr returns the error that stopped Raft on this node, or nil if its disk still accepts writes.
func (n *Node) DiskErr() error { return n.options.Disk.Err() }

// LastPersisted returns the position of the last entry on this node's disk, and the current term.
func (n *Node) LastPersisted() LogPosition { return n.log.lastPersisted() }

// Committed returns the position of the last entry that this node knows to be committed, or zero.
func (n *Node) Committed() LogPosition {
	r := n.raft()
	if r == nil {
		return LogPosition{}
	}
	index := r.CommitIndex()
	if confirmed := n.confirmed.Load(); confirmed != nil && confirmed.Index > index {
		return *confirmed
	}
	return n.PositionOf(index)
}

// PositionOf returns the position of the entry with an index, or zero if the log does not have it.
func (n *Node) PositionOf(index uint64) LogPosition {
	entry := n.log.at(index)
	return LogPosition{Term: entry.term, Index: entry.index, Checksum: entry.checksum}
}

// ConfirmCommitted advances the view to a peer's Committed position if this log has the same entry, and therefore all
// entries before it. A restarted voter can then grant leases even if the leader has just died.
func (n *Node) ConfirmCommitted(p LogPosition) error {
	own := n.log.at(p.Index)
	sameEntry := own.index == p.Index && own.term == p.Term && !own.divergesFrom(p.Term, p.Checksum)
	if !sameEntry || p.Index <= n.View().Index {
		return nil
	}
	return n.ApplyCommitted(p.Index)
}

// ApplyCommitted advances the view to index without waiting for a leader. The caller must know that this very log is
// committed up to index, for example because this node had applied it before a planned restart.
func (n *Node) ApplyCommitted(index uint64) error {
	s, _, err := replay(n.fsm.committed.Load(), n.options.Logs, index, false)
	if err != nil {
		return err
	}
	n.confirmed.Store(new(n.PositionOf(index)))
	n.fsm.publish(s)
	return nil
}

// StateAtLogEnd returns the state after all entries in the log, committed or not, and the position of the last one.
func (n *Node) StateAtLogEnd() (*state.State, LogPosition, error) {
	last := n.LastPersisted()
	s, _, err := replay(n.fsm.committed.Load(), n.options.Logs, last.Index, false)
	return s, last, err
}

// Propose commits a command and returns its result. It fails with state.ErrNotLeader unless this node leads.
//
// After any error the command may still be committed, for example if leadership was lost or ctx ended during the call.
func (n *Node) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	data, err := cmd.Encode()
	if err != nil {
		return state.Result{}, fmt.Errorf("encode %s: %w", cmd.Name(), err)
	}
	for {
		future := n.raft().Apply(data, enqueueTimeout)
		err := await(ctx, future)
		if errors.Is(err, raft.ErrEnqueueTimeout) && ctx.Err() == nil {
			continue // slow writes block the log, and the command is not in it
		}
		if err != nil {
			return state.Result{}, fmt.Errorf("commit %s: %w", cmd.Name(), leaderError(err))
		}
		return future.Response().(state.Result), nil
	}
}

// Barrier waits until the leader's view includes everything that was committed before the call. Unlike Raft's own
// barrier it appends nothing: a leader's log has every committed entry, so it is enough to wait for those to be
// applied.
func (n *Node) Barrier(timeout time.Duration) error {
	target := n.log.last().lastChange
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := loop.Await(ctx, func() (bool, error) {
		if !n.Leads() {
			return false, state.ErrNotLeader
		}
		return n.View().Index >= target, nil
	}, n.Commits(), n.Elections())
	if err != nil {
		return fmt.Errorf("wait until entry %d is committed: %w", target, err)
	}
	return nil
}

// PeerStarted records a peer's current incarnation, and closes the connections to its previous one.
func (n *Node) PeerStarted(peer, incarnation string) { n.transport.dialer.process(peer, incarnation) }
