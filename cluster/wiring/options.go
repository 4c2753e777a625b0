// Package wiring runs a node while it belongs to a cluster. It opens the components (storage, gossip, Raft, the lease,
// the addresses), wires them together and stops them, in an order that never lets the host serve an address without a
// lease.
package wiring

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/storage"
)

// Options configure a Member and the Node around it.
type Options struct {
	Name string // this node's name
	// Listen is the address on which this node listens for its peers. The zero Addr means that of the default route.
	Listen netip.Addr
	// Advertise is the HOST:PORT at which peers reach GossipPort, if that differs from Listen, for example behind port
	// forwarding. The advertised cluster port has the same offset from it as ClusterPort has from GossipPort.
	Advertise string
	// Advertised is the address that Advertise currently resolves to. cluster.Node maintains it.
	Advertised   netip.AddrPort
	GossipPort   int
	ClusterPort  int
	Socket       func() (net.Listener, error) // opens the socket for vipctl
	Access       api.Access                   // who may use that socket
	Labels       map[string]string            // matched by the groups' selectors
	Witness      bool                         // this node votes but holds no addresses, so it needs no privileges
	Fence        bool                         // whether the kernel enforces the lease
	Dir          *storage.Dir
	Programs     script.Executor // runs the scripts of checks and notifications; the caller runs it
	Logger       *slog.Logger
	Version      string // the version of this build
	Clock        platform.Clock
	Alarms       platform.Alarms // are set to the end of the lease
	Network      platform.Network
	Kernel       platform.Kernel
	RuntimeStore platform.RuntimeStore // keeps the voter's grants until the next reboot
	Links        *bond.Monitor         // watches this host's links; if nil, cluster.New creates one
	// Bonds reads the bonds from the current node file. It may be nil.
	Bonds func() ([]bond.Config, error)
	// Reload rereads the node file and applies what needs no restart. It may be nil.
	Reload func(context.Context, api.Progress) (api.Reloaded, error)
	// Bootstrap reads how this host creates or joins a cluster without a command. It may be nil.
	Bootstrap func(context.Context) (membership.BootstrapConfig, error)
	Counters  *Counters // the daemon's Prometheus metrics
	LogBytes  int       // see consensus.Options
	// Ready is called once the socket is served.
	Ready func()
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

// Dial connects to a peer from this node's own address. The kernel might otherwise choose a virtual IP, which can
// move.
func (o Options) Dial(ctx context.Context, address string) (net.Conn, error) {
	return o.Network.Dial(ctx, o.Listen, address)
}
