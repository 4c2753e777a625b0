package core

import (
	"crypto/rand"
	"errors"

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
	"vipd/cluster/loop"
	"vipd/storage"
)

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
		Permits: o.Permits,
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
		Self:       c.options.Node(c.Self.DataDirID),
		Log:        c.Log,
		Gossip:     c.Gossip,
		Raft:       c.Raft,
		Listen:     c.options.Listen,
		Dir:        c.options.Dir,
		SavedLinks: c.Identity.Links,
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
		Unprivileged: c.options.Witness,
		ScriptAlarm:  c.options.Alarms.Scripts,
		Disk:         c.Stores.Voter,
		RuntimeStore: c.options.RuntimeStore,
		BootID:       boot,
		Observer:     c.options.Observer,
		Fatal:        c.Fatal,
	})
	c.Lease = c.manager.Lease
	c.Voter = c.manager.Voter
	c.will = lease.NewWill(lease.WillOptions{
		Node: c.Self.Node, Log: c.Log, Replica: c.Raft, Lease: c.Lease, RestartHold: c.RestartHold, Store: c.options.Will,
		Seal: c.Peers.SealInAdvance, SealChanged: &c.Gossip.Links.Changed,
	})
	c.openServer()
	c.openRegistration()
	return nil
}

// openServer creates the components that put granted addresses on the host.
func (c *Core) openServer() {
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
}

// openRegistration creates the components that tell the log about this process and its lease.
func (c *Core) openRegistration() {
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
			Replaces: c.Identity.Replaces, Incarnation: c.Self.Incarnation, HasAdopted: c.RestartHold.Adopted != nil,
		},
		Log:      c.Log,
		Raft:     c.Raft,
		Peers:    c.Peers,
		Calls:    c.Calls,
		Keyring:  c.Keyring,
		Admitter: c.admitter,
	}, isJoining)
}
