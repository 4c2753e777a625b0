package wiring

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"

	"golang.org/x/sync/errgroup"

	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/control/drill"
	"vipd/cluster/control/health"
	"vipd/cluster/control/hook"
	"vipd/cluster/control/leader"
	"vipd/cluster/control/probe"
	"vipd/cluster/control/serving"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/status/history"
	"vipd/storage"
)

// Member is a node while it belongs to a cluster. It owns all components and their goroutines.
type Member struct {
	Options    Options
	conditions condition.Tracker
	metrics    *scopedRegisterer

	Self     state.Identity
	Clock    platform.Clock
	OpenedAt promise.Instant
	Identity storage.Identity // as it was on disk when this member was opened
	Log      *slog.Logger

	Stores   *storage.Raft
	mux      *trust.Mux
	Calls    *trust.CallClient
	Keyring  *trust.Keyring
	Proposer *leader.Proposer
	Gossip   *mesh.Gossip
	Peers    *mesh.Peers
	Raft     *consensus.Node
	host     *lease.Host
	Gate     *lease.Gate // the same as host.Gate

	hadState   bool // the stores were not empty when they were opened
	Membership *membership.Verifier
	admitter   *membership.Admitter
	Joiner     *membership.Joiner

	Reports      *health.Reports
	Lease        *lease.Manager
	addresses    *serving.Reconciler
	syncer       *history.StateSyncer
	Reporter     *health.Reporter
	Recorder     *history.Recorder
	outages      *history.Observer
	holderProbe  *history.HolderProbe
	Drills       *drill.Runner
	scripts      *drill.ScriptLog
	Monitor      *check.Monitor
	Routers      *vrrprouter.Manager
	Notify       *hook.Notifier
	attacher     *hook.Attacher
	routed       *hook.RoutingFence
	routes       *hook.Routes
	Fallback     *vrrprouter.Fallback
	Nodes        leader.Nodes
	scheduler    *leader.Scheduler
	voters       *leader.VoterSelection
	leadership   *leader.Leadership
	transfer     *leader.Transfer
	Rotator      *leader.Rotator
	udpProbe     *probe.UDP
	tcpProbe     *probe.TCP
	segmentProbe *probe.Segment
	vipProbe     *probe.VIP
	disk         *diskMonitor
	conflicts    *serving.ConflictProbe
	announcer    platform.Announcer

	changes     []*loop.Topic  // everything that a command may wait for
	opened      []func() error // closers, called in reverse order
	initProfile *state.Profile // the profile of the cluster to create, or nil if it exists
	fatal       loop.Fatal
}

// Open opens everything that a member needs, but runs no component and changes no address. After an error nothing
// stays open. With a profile, the member creates a new cluster; with nil, it joins or rejoins one.
func Open(o Options, id storage.Identity, profile *state.Profile) (*Member, error) {
	m := &Member{
		initProfile: profile,
		Options:     o,
		Clock:       o.Clock,
		OpenedAt:    o.Clock.Now(),
		Self: state.Identity{
			Node: o.Name, DataDirID: o.Dir.DataDirID(), Incarnation: rand.Text(), Gossip: o.GossipAddress(),
			Address: o.ClusterAddress(),
		},
		Identity: id,
		Log:      o.Logger,
		fatal:    loop.NewFatal(),
	}
	var err error
	m.host, err = lease.OpenHost(lease.HostOptions{
		Clock: m.Clock, Log: m.Log, Kernel: o.Kernel, Alarms: o.Alarms, Dir: o.Dir, Enforced: o.Fence,
	})
	if err != nil {
		return nil, err
	}
	m.Gate = m.host.Gate
	for _, open := range []func() error{
		m.openStores, m.openGossip, m.openKeyring, m.openPort, m.openRaft, m.openParts, m.startNetwork,
	} {
		if err := open(); err != nil {
			return nil, errors.Join(err, m.close(true)) // the caller may try again
		}
	}
	return m, nil
}

// Run runs the components until ctx ends or one of them fails. It then hands over this node's groups and stops.
func (m *Member) Run(ctx context.Context) error {
	defer m.Raft.Commits().End(ErrEnded)
	// The components outlive ctx, because the handover needs them.
	runCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	components, runCtx := errgroup.WithContext(runCtx)
	stopNotifier := m.Notify.Start() // It stops last, so that it reports the release of every group.
	for _, run := range m.components() {
		components.Go(func() error { return run(runCtx) })
	}
	var cause error
	stop := m.stop
	select {
	case <-ctx.Done():
		if m.addressesMayStay() {
			stop = m.stopForRestart
		}
	case <-runCtx.Done():
	case cause = <-m.fatal:
		m.Log.Error("stopping", "error", cause)
		if errors.As(cause, new(*SupersededError)) {
			stop = m.stopDropped
		}
	}
	stop(runCtx)
	cancel()
	if err := components.Wait(); !errors.Is(err, context.Canceled) {
		cause = errors.Join(cause, err)
	}
	if m.Gate.Kept() {
		cause = m.leaveAddresses(cause)
	}
	stopNotifier(m.Gate.Kept())
	return cause
}

// components returns the functions that Run runs concurrently.
func (m *Member) components() []func(context.Context) error {
	return []func(context.Context) error{
		// Networking and membership.
		m.mux.Run, m.serveCalls, m.Membership.VerifyAtStartup, m.maintainMembership, m.Peers.Run, m.watchSuccessors,
		// The host.
		m.addresses.WatchHost, m.watchFence, m.host.StoreGuard, m.watchDisk,
		// The lease, and everything that follows it.
		m.Lease.Run, m.addresses.Run, m.routes.Run, m.attacher.Run, m.routed.Run,
		m.Routers.Run, m.Fallback.Run, m.announcer.Run,
		// Health and history.
		m.syncer.Run, m.Reporter.Run, m.Recorder.Run, m.holderProbe.Run, m.Drills.Run, m.Monitor.Run,
		// The leader's duties.
		m.leadership.Run, m.Rotator.Run,
		// Probes.
		m.tcpProbe.Run, m.segmentProbe.Run, m.vipProbe.Run, m.conflicts.Run,
	}
}

// Close closes what Open opened. Call it after Run has returned.
func (m *Member) Close() error { return m.close(false) }

// close closes everything in reverse order. The fence stays shut if keepFence is set; see [lease.Host.Close].
func (m *Member) close(keepFence bool) error {
	var errs []error
	for _, closer := range slices.Backward(m.opened) {
		errs = append(errs, closer())
	}
	return errors.Join(append(errs, m.host.Close(keepFence))...)
}
