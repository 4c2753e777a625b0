package wiring

import (
	"time"

	"vipd/cluster/control/check"
	"vipd/cluster/control/drill"
	"vipd/cluster/control/health"
	"vipd/cluster/control/leader"
	"vipd/cluster/control/probe"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/status/history"
)

// openParts creates the components in the order of their dependencies. It starts none of them.
func (m *Member) openParts() error {
	kernel := m.Options.Kernel
	links := m.Options.Links
	programs := m.Options.Programs
	boot, err := kernel.BootID()
	if err != nil {
		return err
	}

	m.metrics = &scopedRegisterer{Registerer: m.Options.Counters.registry}
	m.opened = append(m.opened, m.metrics.Close)

	// The peers, their reports, and access to the Raft log.
	m.Peers = mesh.NewPeers(mesh.PeersOptions{
		Self:   m.Options.Node(m.Self.DataDirID),
		Log:    m.Log,
		Gossip: m.Gossip,
		Raft:   m.Raft,
		Listen: m.Options.Listen,
		Dir:    m.Options.Dir,
	}, m.Identity.Peers)
	m.Raft.DisableCampaign(m.initProfile == nil && len(m.Peers.List()) > 0) // see VerifyAtStartup
	m.Reports = health.NewReports(m.Self, m.Clock, m.Raft)
	m.Proposer = &leader.Proposer{
		Node: m.Self.Node, Version: m.Options.Version, Raft: m.Raft, Calls: m.Calls, Reports: m.Reports,
	}
	m.outages = history.NewObserver(history.ObserverOptions{
		Node:     m.Self.Node,
		Clock:    m.Clock,
		Replica:  m.Raft,
		OnChange: m.Reports.Outdated.NotifyLater,
	})
	m.Reports.Observe(m.outages.Report)
	m.Recorder = history.NewRecorder(history.Options{
		Node:     m.Self.Node,
		Clock:    m.Clock,
		Log:      m.Log,
		Replica:  m.Raft,
		Proposer: m.Proposer,
		Reports:  m.Reports,
		Observer: m.outages,
	})

	// Drills, which sit between the lease and the network, and between the hooks and their scripts.
	m.scripts = drill.NewScriptLog(m.Self.Node, programs, m.Raft.View)
	m.Drills = drill.NewRunner(drill.Options{
		Self:     m.Self,
		Log:      m.Log,
		Replica:  m.Raft,
		Proposer: m.Proposer,
		Peers:    m.Peers,
	})

	// The lease, which decides what this host may serve.
	m.Lease = lease.NewManager(lease.Options{
		Self:          m.Self,
		Clock:         m.Clock,
		Log:           m.Log,
		Replica:       m.Raft,
		Peers:         m.Drills,
		Gate:          m.Gate,
		Disk:          m.Stores.Voter,
		RuntimeStore:  m.Options.RuntimeStore,
		BootID:        boot,
		Adopted:       m.host.Adopted,
		Fatal:         m.fatal,
		Metrics:       m.metrics,
		OnChange:      m.Reports.Outdated.Notify,
		FallbackDelay: func(timing promise.Timing) time.Duration { return vrrprouter.FallbackDelay(timing.Lease) },
		LinkProblem: func() string {
			own, _ := m.Reports.Of(m.Self.Node)
			return own.LinkProblem()
		},
	})

	// Virtual routers, addresses and hooks.
	m.openRouters()
	m.openHolder()
	m.openHooks()
	m.holderProbe = history.NewHolderProbe(history.HolderProbeOptions{
		Node:             m.Self.Node,
		Clock:            m.Clock,
		Replica:          m.Raft,
		Reports:          m.Reports,
		Resolver:         kernel,
		Observer:         m.outages,
		SinceLastRenewal: m.Lease.SinceLastRenewal,
	})
	m.syncer = history.NewStateSyncer(history.StateSyncerOptions{
		Self:     m.Self,
		Clock:    m.Clock,
		Log:      m.Log,
		Replica:  m.Raft,
		Proposer: m.Proposer,
		Reports:  m.Reports,
		Lease:    m.Lease,
		Holdings: m.addresses,
	})

	// The leader's duties.
	m.Nodes = leader.Nodes{Self: m.Self, Clock: m.Clock, Reports: m.Reports, Lease: m.Lease}
	m.transfer = leader.NewTransfer(leader.TransferOptions{
		Self:             m.Self.Node,
		Clock:            m.Clock,
		Log:              m.Log,
		Raft:             m.Raft,
		Reports:          m.Reports,
		SinceLastRenewal: m.Lease.SinceLastRenewal,
	})
	m.scheduler = leader.NewScheduler(leader.SchedulerOptions{
		Clock: m.Clock, Log: m.Log, Proposer: m.Proposer, Nodes: m.Nodes,
	})
	m.voters = leader.NewVoterSelection(leader.VoterSelectionOptions{
		Self:     m.Self.Node,
		Clock:    m.Clock,
		Log:      m.Log,
		Raft:     m.Raft,
		Reports:  m.Reports,
		Proposer: m.Proposer,
		Transfer: m.transfer,
		MaxLease: m.Stores.Voter.MaxLease,
	})
	m.Rotator = leader.NewRotator(leader.RotatorOptions{
		Log:      m.Log,
		Keyring:  m.Keyring,
		Proposer: m.Proposer,
		Reports:  m.Reports,
		OnChange: m.Reports.Outdated.Notify,
	})
	m.leadership = leader.NewLeadership(m.Raft, m.scheduler.Run, m.voters.Run, m.Rotator.Lead,
		m.transfer.TransferToBestConnected)

	// Checks, probes, and the health report.
	m.Monitor = check.NewMonitor(check.Options{
		Node:     m.Self.Node,
		Log:      m.Log,
		Replica:  m.Raft,
		Scripts:  programs,
		Host:     m.host.Addresses,
		Bonds:    links,
		Metrics:  m.metrics,
		OnChange: m.Reports.Outdated.Notify,
	})
	m.openProbes()
	m.disk = &diskMonitor{log: m.Log, stores: m.Stores, isLeader: m.Raft.Leads, changed: &m.Reports.Outdated}
	m.Reporter = health.NewReporter(health.ReporterOptions{
		Self:    m.Self,
		Clock:   m.Clock,
		Replica: m.Raft,
		Reports: m.Reports,
		Peers:   m.Peers,
		Host:    m.host.Addresses,
		Links:   links,
		Compose: m.composeReport,
	})

	// Membership.
	m.Membership = &membership.Verifier{
		Self:     m.Self,
		Log:      m.Log,
		Reports:  m.Reports,
		Raft:     m.Raft,
		Peers:    m.Peers,
		Calls:    m.Calls,
		Proposer: m.Proposer,
	}
	m.admitter = &membership.Admitter{Proposer: m.Proposer, Reports: m.Reports}
	m.mux.ServeTickets(membership.NewTokenServer(m.Log, m.Proposer, m.Keyring).Serve)
	self := m.Options.Node(m.Self.DataDirID)
	self.Wanted = state.Role(m.Identity.Role)
	m.Joiner = membership.NewJoiner(membership.JoinerOptions{
		Request: membership.AdmissionRequest{
			Node: self, By: m.Identity.RequestedBy, MaxCommandVersion: state.CommandVersion,
			Replaces: m.Identity.Replaces, Incarnation: m.Self.Incarnation,
		},
		Log:      m.Log,
		Raft:     m.Raft,
		Peers:    m.Peers,
		Calls:    m.Calls,
		Keyring:  m.Keyring,
		Admitter: m.admitter,
	}, m.initProfile == nil && !m.hadState)

	m.changes = []*loop.Topic{
		m.Raft.Commits().Later(), m.Raft.Elections(), &m.Reports.Changed, m.Lease.Changes(), &m.Fallback.Changed,
		m.addresses.ActiveChanged().Later(),
		m.Gossip.Changed, &m.Keyring.Changed, &m.Joiner.Changed,
	}
	return nil
}

// openProbes creates the network probes.
func (m *Member) openProbes() {
	outdated := m.Reports.Outdated.Notify
	m.udpProbe = probe.NewUDP(probe.UDPOptions{Node: m.Self.Node, Clock: m.Clock, Replica: m.Raft, OnChange: outdated})
	m.tcpProbe = probe.NewTCP(probe.TCPOptions{Self: m.Self, Replica: m.Raft, Dial: m.Options.Dial, OnChange: outdated})
	m.segmentProbe = probe.NewSegment(probe.SegmentOptions{
		Node:      m.Self.Node,
		ClusterID: m.Identity.ClusterID,
		Log:       m.Log,
		Replica:   m.Raft,
		Reports:   m.Reports,
		Kernel:    m.Options.Kernel,
		OnChange:  outdated,
	})
	m.vipProbe = probe.NewVIP(probe.VIPOptions{
		Node:     m.Self.Node,
		Log:      m.Log,
		Replica:  m.Raft,
		Reports:  m.Reports,
		Kernel:   m.Options.Kernel,
		OnChange: outdated,
	})
}
