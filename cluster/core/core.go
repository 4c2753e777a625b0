// Package core decides who may serve. It is the tier on which safety depends: a bug here can cause split brain or lose a
// command, and a bug anywhere else cannot. README.md has the safety argument, and names the code for each step.
// It also lists what lies outside that boundary.
//
// A [Core] opens the storage, the network, Raft and the lease, and runs them. It reads the Raft log, lease messages, the
// progress of its peers and the clock. It reads no health report, and it imports neither the control nor the status
// tier. Those reach it only through [Services].
package core

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/progress"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/rotation"
	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/storage"
)

// Core is the core tier of one member. Its exported components serve the daemon's life cycle and the operator's commands.
type Core struct {
	Self     state.Identity
	Clock    platform.Clock
	OpenedAt uptime.Instant
	Identity storage.Identity // as it was on disk when the Core was opened
	Log      *slog.Logger
	// Fatal receives an error after which the member has to stop.
	Fatal loop.Fatal

	// The network.
	Keyring   *trust.Keyring
	Rotator   *rotation.Rotator
	Calls     *trust.CallClient
	HostCalls *trust.CallClient // refuses to call a witness
	Gossip    *mesh.Gossip
	Peers     *mesh.Peers
	mux       *trust.Mux
	verbs     *http.ServeMux

	// The log.
	Stores     *storage.Raft
	Raft       *consensus.Node
	Proposer   *proposer.Proposer
	Progress   *progress.Tracker
	Signer     *signing.Signer
	verifier   *signing.Verifier
	disk       *diskMonitor
	leadership *consensus.Leadership

	// Membership.
	Membership    *membership.Verifier
	Joiner        *membership.Joiner
	admitter      *membership.Admitter
	configuration *membership.Configuration

	// The lease.
	Lease        *lease.Lease
	Voter        *lease.Voter
	RestartHold  *lease.RestartHold
	Gate         *lease.Gate
	BootID       string
	manager      *lease.Manager
	host         *lease.Host
	server       *lease.Server
	announcer    platform.Announcer
	registration *lease.Registration
	registrar    *consensus.Syncer

	options     Options
	metrics     prometheus.Registerer
	initProfile *state.Profile // the profile of the cluster to create, or nil if it exists
	hadState    bool           // the stores were not empty when they were opened
	onMessages  func([]wire.Message)
	silenced    atomic.Bool    // see Network.Silence
	changes     []*loop.Topic  // everything that a command may wait for
	opened      []func() error // closers, called in reverse order
}

// Open opens everything that the core needs, but starts nothing and adds no address. After an error nothing stays open.
// With a profile, the node creates a new cluster; with nil, it joins or rejoins one.
func Open(o Options, id storage.Identity, profile *state.Profile, metrics prometheus.Registerer) (*Core, error) {
	c := &Core{
		Self: state.Identity{
			Node: o.Name, DataDirID: o.Dir.DataDirID(), Incarnation: rand.Text(), Gossip: o.GossipAddress(),
			Address: o.ClusterAddress(),
		},
		Clock:       o.Clock,
		OpenedAt:    o.Clock.Now(),
		Identity:    id,
		Log:         o.Logger,
		Fatal:       loop.NewFatal(),
		options:     o,
		metrics:     metrics,
		initProfile: profile,
	}
	var err error
	c.host, err = lease.OpenHost(lease.HostOptions{
		Clock: c.Clock, Log: c.Log, Kernel: o.Kernel, Alarm: o.Alarms.Addresses, Observer: o.Observer, Dir: o.Dir, Enforced: o.Fence,
	})
	if err != nil {
		return nil, err
	}
	c.Gate = c.host.Gate
	c.RestartHold = &c.host.RestartHold
	for _, open := range []func() error{c.openStores, c.openGossip, c.openKeyring, c.openPort, c.openRaft, c.openParts} {
		if err := open(); err != nil {
			return nil, errors.Join(err, c.Abandon())
		}
	}
	return c, nil
}

// openParts creates the components that build on Raft and the network, in the order of their dependencies.
func (c *Core) openParts() error {
	c.Peers = mesh.NewPeers(mesh.PeersOptions{
		Self:   c.options.Node(c.Self.DataDirID),
		Log:    c.Log,
		Gossip: c.Gossip,
		Raft:   c.Raft,
		Listen: c.options.Listen,
		Dir:    c.options.Dir,
	}, c.Identity.Peers)
	c.Raft.DisableCampaign(c.initProfile == nil && len(c.Peers.List()) > 0) // see VerifyAtStartup
	c.openLog()
	if err := c.openLease(); err != nil {
		return err
	}
	c.openMembership()
	c.registerCalls()
	c.changes = []*loop.Topic{
		c.Raft.Commits().Later(), c.Raft.Elections(), &c.Progress.Changed, c.Lease.Changes(), c.Gossip.Changed,
		&c.Keyring.Changed, &c.Joiner.Changed,
	}
	return nil
}

// openLog creates the components that write to the Raft log and change its configuration.
func (c *Core) openLog() {
	c.Progress = progress.NewTracker(progress.Options{
		Self:      c.Self,
		Clock:     c.Clock,
		Replica:   c.Raft,
		Broadcast: c.broadcast,
		Own: func() progress.Progress {
			return progress.Progress{Guarded: c.server.GuardedIndex(), Secret: c.Rotator.Status()}
		},
	})
	c.configuration = membership.NewConfiguration(membership.ConfigurationOptions{
		Clock: c.Clock, Raft: c.Raft, MaxLease: c.Stores.Voter.MaxLease,
	})
	c.Proposer = &proposer.Proposer{
		Node:     c.Self.Node,
		Version:  c.options.Version,
		Raft:     c.Raft,
		Calls:    c.Calls,
		Progress: c.Progress,
		By:       c.options.By,
		Check:    c.configuration.CheckCommand,
	}
	c.Signer = signing.NewSigner(membership.OriginalID(c.Identity.ClusterID), c.Keyring, c.Proposer)
	c.Rotator = rotation.NewRotator(rotation.Options{
		Log: c.Log, Keyring: c.Keyring, Proposer: c.Proposer, Signer: c.Signer, Progress: c.Progress,
	})
	c.leadership = consensus.NewLeadership(c.Raft, c.configuration.Lead, c.Proposer.RaiseVersion, c.Rotator.Lead)
	c.disk = &diskMonitor{log: c.Log, stores: c.Stores}
}

// openLease creates the components that decide what this host may serve, and that enforce it.
func (c *Core) openLease() error {
	boot, err := c.options.Kernel.BootID()
	if err != nil {
		return err
	}
	c.BootID = boot
	c.manager = lease.NewManager(lease.Options{
		Self:         c.Self,
		Clock:        c.Clock,
		Log:          c.Log,
		Replica:      c.Raft,
		Peers:        leaseSender{c},
		Gate:         c.Gate,
		RestartHold:  c.RestartHold,
		ScriptAlarm:  c.options.Alarms.Scripts,
		Disk:         c.Stores.Voter,
		RuntimeStore: c.options.RuntimeStore,
		BootID:       boot,
		Observer:     c.options.Observer,
		Fatal:        c.Fatal,
	})
	c.Lease = c.manager.Lease
	c.Voter = c.manager.Voter
	c.announcer = lease.OpenAnnouncer(c.options.Kernel, c.Gate.Fence, c.Raft, c.metrics)
	c.opened = append(c.opened, c.announcer.Close)
	c.server = lease.NewServer(lease.ServerOptions{
		Self:         c.Self,
		Clock:        c.Clock,
		Log:          c.Log,
		Fatal:        c.Fatal,
		Replica:      c.Raft,
		Host:         c.host,
		Lease:        c.Lease,
		Announcer:    c.announcer,
		GuardedByAll: c.Progress.GuardedByAll,
		OnGuarded:    c.Progress.SendNow,
	})
	c.registration = &lease.Registration{
		Self: c.Self, Clock: c.Clock, Lease: c.Lease, Voter: c.Voter.Status, RestartHold: c.RestartHold, Observer: c.options.Observer,
	}
	c.registrar = consensus.NewSyncer(consensus.SyncerOptions{
		Node:     c.Self.Node,
		Log:      c.Log,
		Replica:  c.Raft,
		Proposer: c.Proposer,
		Due:      c.registration.Due,
		Triggers: []*loop.Topic{c.Lease.Changes()},
	})
	return nil
}

// openMembership creates the components that get this node and others into the cluster.
func (c *Core) openMembership() {
	c.Membership = &membership.Verifier{
		Self:     c.Self,
		Log:      c.Log,
		Progress: c.Progress,
		Raft:     c.Raft,
		Peers:    c.Peers,
		Calls:    c.Calls,
		Proposer: c.Proposer,
	}
	c.admitter = &membership.Admitter{Proposer: c.Proposer, Progress: c.Progress}
	c.mux.ServeTickets(membership.NewTokenServer(c.Log, c.Proposer, c.Signer, c.Keyring).Serve)
	self := c.options.Node(c.Self.DataDirID)
	self.Wanted = state.Role(c.Identity.Role)
	// Having a log normally proves that a node has been admitted. That is not so if it replaces a damaged data directory:
	// the leader sends the log to the member's address at once, and admits the new directory only later.
	isJoining := c.initProfile == nil && (!c.hadState || c.Identity.Replaces != "")
	c.Joiner = membership.NewJoiner(membership.JoinerOptions{
		Request: membership.AdmissionRequest{
			Node: self, By: c.Identity.RequestedBy, MaxCommandVersion: state.CommandVersion,
			Replaces: c.Identity.Replaces, Incarnation: c.Self.Incarnation,
		},
		Log:      c.Log,
		Raft:     c.Raft,
		Peers:    c.Peers,
		Calls:    c.Calls,
		Keyring:  c.Keyring,
		Admitter: c.admitter,
	}, isJoining)
}

// Start starts gossip and Raft. From then on the components receive datagrams and commits, and act on them once they
// run. onMessages gets every datagram after the core has handled it, and must not block.
func (c *Core) Start(onMessages func([]wire.Message)) error {
	c.onMessages = onMessages
	if err := c.Gossip.Start(c.receive); err != nil {
		return err
	}
	if err := c.Raft.Start(); err != nil {
		return err
	}
	c.opened = append(c.opened, c.Raft.Close)
	if adopted := c.RestartHold.Adopted; adopted != nil {
		return c.Raft.ApplyCommitted(adopted.Index)
	}
	return nil
}

// Run runs the components until ctx ends or one of them fails. Afterwards the host has no virtual IP, unless
// they are kept for a restart.
func (c *Core) Run(ctx context.Context) error {
	return loop.RunAll(ctx,
		// The network and membership.
		c.mux.Run, c.serveCalls, c.Peers.Run, c.Progress.Run, c.Rotator.Run,
		c.Membership.VerifyAtStartup, c.maintainMembership, c.watchSuccessors,
		// The log.
		c.leadership.Run, c.configuration.Run, c.watchDisk, c.rememberSpec, c.verifier.Run, c.signIfUnsigned,
		// The lease.
		c.manager.Run, c.registrar.Run, c.server.Run, c.announcer.Run, c.watchFence, c.host.GuardFile.Run,
	)
}

// LastTick is like [lease.Manager.LastTick].
func (c *Core) LastTick() uptime.Instant { return c.manager.LastTick() }

// watchDisk runs the disk monitor. Its error is reported as fatal, so that the member still hands over its groups.
func (c *Core) watchDisk(ctx context.Context) error {
	if err := c.disk.Run(ctx); err != nil {
		c.Fatal.Report(err)
	}
	return nil
}

// watchFence verifies the fence after each change of nftables, until ctx ends.
func (c *Core) watchFence(ctx context.Context) error {
	if !c.options.Fence {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	changed := make(chan struct{}, 1) // Notifications are coalesced.
	var verifying sync.WaitGroup
	defer verifying.Wait()
	defer cancel()
	verifying.Go(func() {
		loop.Run(ctx, changed, func() time.Duration {
			c.Gate.Fence.Verify()
			return loop.UntilWoken
		})
	})
	return c.options.Kernel.WatchFence(ctx, func() { loop.Wake(changed) })
}

// Close closes what Open opened. Call it after Run has returned.
func (c *Core) Close() error { return c.close(false) }

// Abandon is Close for a Core that never ran. The fence stays shut, because the caller may try again.
func (c *Core) Abandon() error { return c.close(true) }

// close closes everything in reverse order. The fence stays shut if keepFence is set; see [lease.Host.Close].
func (c *Core) close(keepFence bool) error {
	var errs []error
	for _, closer := range slices.Backward(c.opened) {
		errs = append(errs, closer())
	}
	return errors.Join(append(errs, c.host.Close(keepFence))...)
}
