// Package consensus runs hashicorp/raft on one node. It contains the transport and applies the log to the replicated
// state. It also provides what the promises need: the index of the newest voter configuration in this node's log.
package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

var errStopped = errors.New("consensus is stopped on this node")

const (
	commitTimeout = 500 * time.Millisecond // the leader reports commits earlier: see notifyOfCommit
	enqueueLimit  = time.Second            // how long a command waits for a leader whose log is blocked
)

// Options configure a Node.
type Options struct {
	Name      string
	DataDirID string // of the data directory
	Address   string // host:port of Raft on this node
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Disk      Disk // that the stores are on
	Stream    Stream
	Logger    *slog.Logger
	Fatal     loop.Fatal // gets an error if the log contains an entry that this version cannot apply
	LogBytes  int        // maximum size of the log, before a snapshot replaces most of it; 0: 16 MiB
}

// Disk says how the disk is, like [storage.Raft].
type Disk interface {
	Err() error             // why it takes no more writes; nil: it does
	Hanging() time.Duration // how long ago a write began that has not returned; 0: none hangs
	Contradict(error) error // says that a majority has other entries. From then on it refuses all writes with the error that it returns
}

// hangs reports whether a write to this node's disk has not returned for long, or has failed. Such a node leads no more.
func (o Options) hangs() bool { return o.Disk.Hanging() != 0 || o.Disk.Err() != nil }

// Node runs Raft on one node. Before [Node.Start] its view is empty, it leads nothing and knows no leader.
type Node struct {
	*VoteGuard
	options   Options
	fsm       *fsm
	log       *trackedLog
	transport *transport
	helpers   sync.WaitGroup

	reconfiguring sync.Mutex
}

// New returns a Node with the log of the stores. It starts nothing.
func New(o Options) (*Node, error) {
	opened, err := ReadLastPosition(o)
	if err != nil {
		return nil, err
	}
	log, err := openConfigLog(o.Logs, o.Disk, cmp.Or(o.LogBytes, maxLogBytes))
	if err != nil {
		return nil, err
	}
	fsm := newFSM(o.Fatal, o.Logger)
	right := &VoteGuard{name: o.Name, instance: o.DataDirID, opened: opened, log: log, fsm: fsm, disk: o.Disk}
	return &Node{VoteGuard: right, options: o, log: log, fsm: fsm, transport: newTransport(o, log, fsm, right)}, nil
}

// Start starts Raft with the contents of the stores. Close stops it; after an error there is nothing to close.
func (n *Node) Start() error {
	n.transport.connect()
	n.helpers.Go(n.forward)
	r, err := newRaft(n.config(), n.fsm, n.log, n.options.Stable, n.options.Snapshots, n.transport)
	if err != nil {
		n.transport.close()
		n.transport.Close()
		n.helpers.Wait()
		if n.fsm.refused != nil {
			err = n.fsm.refused // Raft's own error only says that no snapshot could be restored
		}
		return fmt.Errorf("start raft: %w", err)
	}
	n.log.raft.Store(r)
	n.helpers.Go(n.limitLog)
	n.helpers.Go(n.followLeader)
	n.helpers.Go(n.followRole)
	return nil
}

// raft returns Raft, or nil before it runs.
func (n *Node) raft() *raft.Raft { return n.log.raft.Load() }

func (n *Node) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.options.Name)
	c.HeartbeatTimeout = heartbeat
	c.ElectionTimeout = election
	c.LeaderLeaseTimeout = heartbeat
	c.CommitTimeout = commitTimeout
	c.MaxAppendEntries = maxBatch
	c.TrailingLogs = keptEntries
	c.SnapshotThreshold = snapshotInterval
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	c.Logger = Logger(n.options.Logger)
	return c
}

// Mute determines whether this node may stand for election. It must not if it is no longer a member, or does not know
// that yet. Its log cannot tell, because a removed node receives no entries.
func (n *Node) DisableCampaign(mute bool) { n.transport.mute.Store(mute) }

// Close stops Raft and waits until it has stopped.
func (n *Node) Close() error {
	n.transport.close()
	err := n.raft().Shutdown().Error()
	n.helpers.Wait()
	n.transport.notices.Wait()
	return errors.Join(err, n.transport.Close())
}

// View returns the newest state that is known to be committed.
func (n *Node) View() *state.State { return n.fsm.view.Load() }

// Commits tells of changes of the view.
func (n *Node) Commits() *loop.Topic { return &n.fsm.commits }

// Propose commits a command. Only the leader can do that; others return state.ErrNotLeader. After any error, the command may
// still be committed. That includes state.ErrNotLeader, because a leader may be replaced during the call, and the end of ctx,
// which a leader whose disk hangs does not outlast.
func (n *Node) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	data, err := cmd.Encode()
	if err != nil {
		return state.Result{}, fmt.Errorf("encode %s: %w", cmd.Name(), err)
	}
	future, err := n.apply(ctx, data)
	for errors.Is(err, raft.ErrEnqueueTimeout) && ctx.Err() == nil { // the command is not in the log, which is blocked by slow writes
		future, err = n.apply(ctx, data)
	}
	if err != nil {
		return state.Result{}, fmt.Errorf("commit %s: %w", cmd.Name(), leaderError(err))
	}
	return future.Response().(state.Result), nil
}

// apply writes a command to the log, and returns when it is applied.
func (n *Node) apply(ctx context.Context, command []byte) (raft.ApplyFuture, error) {
	future := n.raft().Apply(command, enqueueLimit)
	return future, await(ctx, future)
}

// await returns the result of something that Raft does, or the end of ctx.
func await(ctx context.Context, f raft.Future) error {
	done, abandoned := make(chan error, 1), make(chan struct{})
	defer close(abandoned)
	// Raft never answers what it had queued when it shut down. Its futures can stop waiting, but their interface does not say so.
	if future := reflect.Indirect(reflect.ValueOf(f)); future.CanAddr() {
		if stop := future.FieldByName("ShutdownCh"); stop.CanSet() {
			stop.Set(reflect.ValueOf(abandoned))
		}
	}
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Barrier returns when the leader's view contains everything that was committed before the call. It waits for all
// entries in the log, or for its own first entry, since no other leader can have committed later ones. Raft commits
// that first entry at the start of each term, so no additional entry is necessary.
func (n *Node) Barrier(limit time.Duration) error {
	newest := n.log.end().change
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := loop.Await(ctx, func() (bool, error) {
		if !n.Leads() {
			return false, state.ErrNotLeader
		}
		return n.View().Index >= newest, nil
	}, n.Commits(), n.Elections())
	if err != nil {
		return fmt.Errorf("wait until entry %d is committed: %w", newest, err)
	}
	return nil
}

func leaderError(err error) error {
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrRaftShutdown) {
		return errors.Join(state.ErrNotLeader, err)
	}
	return err
}

// NewestConfig returns the index of the newest voter configuration in this node's log, committed or not.
func (n *Node) NewestConfig() uint64 { return max(n.log.end().config, n.View().Voters.Index) }

// CaughtUp reports whether the view contains all entries that were in the log when it was opened, except those that
// turned out not to be committed. Raft's own applied index is unsuitable, because it counts entries that are only
// queued.
func (n *Node) CaughtUp() bool { return n.View().Index >= n.log.newestAtOpen() }

// Logger returns a logger for Raft that writes debug messages to slog. Raft logs each of the many attempts per second to reach a
// peer that is off. What an operator has to know is in the status and the history.
func Logger(to *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name: "raft", Level: hclog.Info, DisableTime: true, Output: slog.NewLogLogger(to.Handler(), slog.LevelDebug).Writer(),
	})
}
