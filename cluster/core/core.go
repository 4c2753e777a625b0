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

// Core is the core tier of one member. It connects the components, which have the rules. The exported ones serve the daemon's
// life cycle and the operator's commands.
//
// Its owner makes these calls, in this order:
//
//	Open            shuts or adopts the fence, and creates the components (open.go)
//	Start           starts gossip and Raft
//	Run             runs the components until the daemon stops
//	LeaveAddresses  only under a restart-hold: leaves the lease to the next process (stop.go)
//	Close           closes what Open has opened; Abandon does that if Run was never called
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
	will         *lease.Will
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
		c.mux.Run, c.serveCalls, c.Peers.Run, c.Peers.ProbeLinks, c.Progress.Run, c.Rotator.Run,
		c.Membership.VerifyAtStartup, c.maintainMembership, c.watchSuccessors,
		// The log.
		c.leadership.Run, c.configuration.Run, c.watchDisk, c.rememberSpec, c.verifier.Run, c.signIfUnsigned,
		// The lease.
		c.manager.Run, c.will.Run, c.registrar.Run, c.server.Run, c.announcer.Run, c.watchFence, c.host.GuardFile.Run,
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
