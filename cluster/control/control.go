// Package control decides who should serve. It checks the node's health, reports that to the other members, places the
// groups, and asks the core for the addresses that placement gives to this node.
//
//	checks, probes -> report -> health.Cluster -> placement -> claims -> core
//	                                                                      | grants
//	                                              addresses, hooks, VRRP <+
//
// The worst that a bug in this tier can cause is an outage, because it reaches the core only through [core.Services]; the
// core's README lists the limits of that claim. Each step of a component reads one immutable [health.Cluster]. The tier does
// not import the status tier, and works without it; an [Observer] is merely told what happens.
package control

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/bond"
	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/control/drill"
	"vipd/cluster/control/health"
	"vipd/cluster/control/hook"
	"vipd/cluster/control/leader"
	"vipd/cluster/control/probe"
	"vipd/cluster/control/serving"
	"vipd/cluster/control/tickle"
	"vipd/cluster/control/voters"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/explain"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vip"
	"vipd/vip/connections"
	"vipd/vip/iproute"
)

// Kernel is the part of [platform.Kernel] that the control tier uses. It can neither add an address nor touch the fence.
type Kernel interface {
	probe.SegmentKernel
	probe.VIPKernel
	tickle.Sockets
	vrrprouter.Kernel
	Connect(ctx context.Context, address string) (net.Conn, error)
	Probe(
		ctx context.Context, name string, ips []netip.Addr, members []net.HardwareAddr,
	) (map[netip.Addr]net.HardwareAddr, error)
	PathTo(netip.Addr) ([]netip.Addr, error)
	SetRoutes([]iproute.Route, []iproute.Rule) (vip.RouteOutcome, error)
	Tickle(ctx context.Context, interfaceName string, list connections.List) error
	ForgetStreams(context.Context, map[netip.Addr]connections.Stale) (int, error)
	LimitRouting(after time.Duration) error
}

// Options configure a [Control].
type Options struct {
	Core    core.Services
	Clock   platform.Clock
	Log     *slog.Logger
	Metrics prometheus.Registerer
	Kernel  Kernel
	Links   *bond.Monitor
	// IsWitness reports whether this node has the keys of a witness.
	IsWitness func() bool
	// RunsAsWitness says that the node file asks for a witness, whose daemon does not touch the network.
	RunsAsWitness bool
	// IsBooting reports whether the host is still starting its services. It may be nil.
	IsBooting func() bool
	// IsReplaced reports whether another program has been installed in place of this one. It may be nil.
	IsReplaced func() bool
	// ScriptDigest is [script.Helper.Digest].
	ScriptDigest func(ctx context.Context, path string) string
	// HasAddress reports whether an address is configured on this host.
	HasAddress func(netip.Addr) (bool, error)
	// Dial connects to a peer's cluster port.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// RetestOn calls [check.Monitor.Retest] on another host.
	RetestOn func(context.Context, *state.Node, state.Check) (passes bool, err error)
	// SendConnections calls [tickle.Tickler.Receive] on another host.
	SendConnections func(context.Context, *state.Node, []tickle.Part) error
	// LastLoss returns this node's current or most recent loss of quorum.
	LastLoss func() explain.QuorumLoss
}

// Control is the control tier of one member. Its exported components serve the operator's commands and the status tier.
type Control struct {
	// Health.
	Health       *health.Store
	Checks       *check.Monitor
	Conflicts    *serving.ConflictProbe
	reporter     *health.Reporter
	udpProbe     *probe.UDP
	tcpProbe     *probe.TCP
	segmentProbe *probe.Segment
	vipProbe     *probe.VIP
	paths        *probe.Paths

	// The leader's duties.
	Nodes      leader.Nodes
	Transfer   *leader.Transfer
	leadership *consensus.Leadership

	// Addresses, virtual routers and hooks.
	Addresses   *serving.Reconciler
	Routers     *vrrprouter.Manager
	Attacher    *hook.Attacher
	Fallback    *vrrprouter.Fallback
	Notifier    *hook.Notifier
	takeovers   *consensus.Syncer
	scriptFiles *hook.ScriptFiles
	routed      *hook.RoutingFence
	routes      *hook.Routes

	// The clients' TCP connections.
	Connections *tickle.Publisher
	Tickler     *tickle.Tickler

	Drills *drill.Runner

	// Outdated is notified when something has changed that belongs in this node's report.
	Outdated loop.Topic

	options    Options
	core       core.Services
	observer   Observer
	conditions condition.Tracker
}

// New creates the components in the order of their dependencies. It starts none of them.
func New(o Options) *Control {
	c := &Control{options: o, core: o.Core, observer: noObserver{}}
	c.Health = health.NewStore(c.core.Self.Node, o.Clock, c.core.Raft.View)
	c.Drills = drill.NewRunner(drill.Options{
		Self:          c.core.Self,
		Log:           o.Log,
		Replica:       c.core.Raft,
		Proposer:      c.core.Log,
		Health:        c.Health,
		Silence:       c.core.Network.Silence,
		StatusChanged: &c.Outdated,
	})
	c.addHealth()
	c.addLeader()
	c.addRouters()
	c.addHolder()
	c.addHooks()
	c.addTickles()
	return c
}

// addHealth creates the checks, the probes, and the reporter that publishes their results.
func (c *Control) addHealth() {
	o := c.options
	self := c.core.Self
	outdated := c.Outdated.Notify
	c.Checks = check.NewMonitor(check.Options{
		Node:           self.Node,
		Log:            o.Log,
		Replica:        c.core.Raft,
		Clock:          o.Clock,
		Scripts:        c.core.Scripts,
		Units:          c.core.Systemd,
		Host:           c.core.Host,
		Links:          o.Links,
		Connect:        o.Kernel.Connect,
		Peers:          checkPeers{c},
		HolderOf:       func(group string) string { return c.Health.Cluster().HolderToTest(group) },
		HoldersChanged: &c.Health.Changed,
		Metrics:        o.Metrics,
		OnChange:       outdated,
	})
	c.udpProbe = probe.NewUDP(probe.UDPOptions{Node: self.Node, Clock: o.Clock, Replica: c.core.Raft, OnChange: outdated})
	c.tcpProbe = probe.NewTCP(probe.TCPOptions{Self: self, Replica: c.core.Raft, Dial: o.Dial, Returned: c.returned, OnChange: outdated})
	c.paths = probe.NewPaths(probe.PathsOptions{
		Node: self.Node, Replica: c.core.Raft, PathTo: o.Kernel.PathTo, OnChange: outdated,
	})
	c.segmentProbe = probe.NewSegment(probe.SegmentOptions{
		Node:          self.Node,
		ClusterID:     c.core.ClusterID,
		Log:           o.Log,
		Health:        c.Health,
		Kernel:        o.Kernel,
		Links:         o.Links,
		Listen:        c.core.Listen,
		LosesRenewals: c.udpProbe.LosesFromAll,
		UseFrames:     c.core.Network.UseFrames,
		OnChange:      outdated,
	})
	c.vipProbe = probe.NewVIP(probe.VIPOptions{
		Node:     self.Node,
		Log:      o.Log,
		Replica:  c.core.Raft,
		Health:   c.Health,
		Kernel:   o.Kernel,
		OnChange: outdated,
	})
	c.reporter = health.NewReporter(health.ReporterOptions{
		Self:     self,
		Replica:  c.core.Raft,
		Store:    c.Health,
		Peers:    c.core.Network,
		Host:     c.core.Host,
		Links:    o.Links,
		Serves:   c.core.Fence.Serves,
		Compose:  c.composeReport,
		Triggers: []*loop.Topic{&c.Outdated, c.core.Lease.Changes(), c.core.DiskChanged, c.core.LinksChanged},
	})
}

// addLeader creates the duties that run while this node leads.
func (c *Control) addLeader() {
	log := c.options.Log
	c.Nodes = leader.Nodes{
		Self: c.core.Self, Lease: c.core.Lease.Status, Renewals: c.core.Renewals, MayHaveExtendedLease: c.core.Voters.MayHaveExtendedLease,
	}
	c.Transfer = leader.NewTransfer(leader.TransferOptions{
		Log:              log,
		Raft:             c.core.Raft,
		Health:           c.Health,
		SinceLastRenewal: c.core.Renewals.SinceLastRenewal,
	})
	scheduler := leader.NewScheduler(leader.SchedulerOptions{
		Log:     log,
		Health:  c.Health,
		Commits: c.core.Raft.Commits(),
		Commit:  c.core.Log.CommitHere,
		Nodes:   c.Nodes,

		ConfirmLeadership: c.core.Raft.ConfirmLeadership,
	})
	selection := voters.NewSelection(voters.Options{
		Log:                log,
		Raft:               c.core.Raft,
		Configuration:      c.core.Voters,
		Health:             c.Health,
		Commit:             c.core.Log.CommitHere,
		TransferLeadership: c.Transfer.TransferToAny,
	})
	c.leadership = consensus.NewLeadership(c.core.Raft, scheduler.Run, selection.Run, c.Transfer.TransferToBestConnected)
}

// Run runs the components until ctx ends or one of them fails.
func (c *Control) Run(ctx context.Context) error {
	c.options.Links.OnChange(c.Addresses.LinksChanged)
	defer c.options.Links.OnChange(func([]string) {})
	return loop.RunAll(ctx,
		// Health.
		c.reporter.Run, c.Checks.Run, c.tcpProbe.Run, c.paths.Run, c.segmentProbe.Run, c.vipProbe.Run,
		// The leader's duties.
		c.leadership.Run,
		// Addresses, virtual routers and hooks.
		c.Addresses.Run, c.Addresses.WatchHost, c.Addresses.TestAsStandby, c.Addresses.RecordUnreleased,
		c.takeovers.Run, c.Conflicts.Run, c.Routers.Run, c.Fallback.Run,
		c.routes.Run, c.Attacher.Run, c.scriptFiles.Run, c.routed.Run,
		// The clients' connections.
		c.Connections.Run, c.Tickler.Run, c.Addresses.RedirectStreams,
		c.Drills.Run,
	)
}

// Receive handles datagrams from other members. It does not block.
func (c *Control) Receive(messages []wire.Message) {
	for _, message := range messages {
		switch message := message.(type) {
		case wire.Report:
			c.Health.Receive(message)
		}
	}
	c.udpProbe.Receive(messages)
}
