package core

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/storage"
)

// Options configure a [Core].
type Options struct {
	Name    string            // this node's name
	Version string            // the version of this build
	Labels  map[string]string // matched by the groups' selectors
	Fence   bool              // whether the kernel enforces the lease
	Witness bool              // this node votes but holds no addresses, so it needs no privileges

	// Listen is the address on which this node listens for its peers. The zero Addr means that of the default route.
	Listen netip.Addr
	// AlsoListen has further addresses, each of which adds a link. The cluster knows the node only by Listen.
	AlsoListen []netip.Addr
	// Advertised is the address at which peers reach GossipPort, if that differs from Listen. The advertised cluster port
	// has the same offset from it as ClusterPort has from GossipPort.
	Advertised  netip.AddrPort
	GossipPort  int
	ClusterPort int

	Dir          *storage.Dir
	LogBytes     int             // see consensus.Options
	Programs     script.Executor // runs scripts; the caller runs it
	Systemd      platform.Systemd
	Permits      platform.Permits // of the units that groups have as their service
	Logger       *slog.Logger
	Clock        platform.Clock
	Alarms       platform.Alarms // are set to the end of the lease
	Network      platform.Network
	Kernel       platform.Kernel
	RuntimeStore platform.RuntimeStore // keeps the voter's grants until the next reboot
	Will         platform.Will

	// Observer explains lost leases.
	Observer lease.Observer
	// By returns the value of Command.By for a context and this node.
	By func(ctx context.Context, node string) string
}

// ReachedAt returns the address at which peers reach GossipPort.
func (o Options) ReachedAt() netip.AddrPort {
	if o.Advertised.IsValid() {
		return o.Advertised
	}
	return netip.AddrPortFrom(o.Listen, uint16(o.GossipPort))
}

// GossipAddress returns the host:port for gossip and datagrams.
func (o Options) GossipAddress() string { return o.ReachedAt().String() }

// ClusterAddress returns the host:port for Raft and RPCs.
func (o Options) ClusterAddress() string {
	at := o.ReachedAt()
	return netip.AddrPortFrom(at.Addr(), at.Port()+uint16(o.ClusterPort-o.GossipPort)).String()
}

// Node returns this host's entry for the state, with the given data directory ID.
func (o Options) Node(dataDirID string) state.Node {
	return state.Node{
		Name: o.Name, DataDirID: dataDirID, Gossip: o.GossipAddress(), Address: o.ClusterAddress(), Labels: o.Labels,
	}
}

// Addresses returns all addresses on which this node listens.
func (o Options) Addresses() []netip.Addr { return append([]netip.Addr{o.Listen}, o.AlsoListen...) }

// Dial connects to host:port from one of this node's own addresses. It is for a node that is no member yet; a member uses its links.
func (o Options) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, _ := netip.ParseAddrPort(address) // The network reports an invalid address.
	return o.Network.Dial(ctx, mesh.SourceFor(o.Network, o.Addresses(), to.Addr()), address)
}
