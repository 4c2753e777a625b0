// Package member runs a node while it belongs to a cluster. It opens the parts (storage, gossip, Raft, the lease, the
// addresses), connects them, and stops them. It does so in an order in which the host never answers for an address without
// permission.
//
// A [Joiner] asks a member to let this host in, by the cluster's secret or by a join token, and the member's [Admitter]
// decides. [Counters] are for Prometheus.
package member

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/machine"
	"vipd/cluster/membership"
	"vipd/cluster/script"
	"vipd/cluster/state"
	"vipd/storage"
)

// Options configure a Member and the Node around it.
type Options struct {
	Name string // of this node
	// Listen is the address of this host at which other nodes reach this one. The zero Addr stands for that of the default route.
	Listen netip.Addr
	// Advertise is HOST:PORT where others reach GossipPort if that is not Listen, as behind a port forwarding. The ports that they use
	// are as far apart as GossipPort and ClusterPort. Empty: there is no such thing.
	Advertise string
	// Advertised is what Advertise stands for now, if it is not empty. The Node looks that up.
	Advertised  netip.AddrPort
	GossipPort  int
	ClusterPort int
	Socket      func() (net.Listener, error) // makes the socket that vipctl calls
	Access      api.Access                   // to it
	Labels      map[string]string            // of this node, by which groups choose nodes
	Witness     bool                         // this node votes and holds no addresses, so it needs no rights
	Fence       bool                         // whether the kernel enforces the lease
	Dir         *storage.Dir
	Programs    *script.Runner // runs the scripts of checks and notifications; the caller runs it
	Logger      *slog.Logger
	Version     string // of this build
	Clock       machine.Clock
	Network     machine.Network
	Kernel      machine.Kernel
	Memory      machine.RuntimeStore // of this boot
	Links       *bond.Monitor        // of this host; nil: a monitor that builds no bonds
	// Bonds reads the node file's bonds as they are written now; nil: there are none.
	Bonds func() ([]bond.Config, error)
	// Reload reads the node file again and does what can be done without a restart; nil: there is none.
	Reload func(context.Context, api.Progress) (api.Reloaded, error)
	// Bootstrap reads from the node file how this host founds or joins a cluster without a command; nil: it never does.
	Bootstrap func(context.Context) (membership.BootstrapConfig, error)
	Counters  *Counters // of what this node does, for Prometheus
	LogBytes  int       // see consensus.Options
	// Ready is called once the socket is served.
	Ready func()
}

// ReachedAt is where other nodes reach GossipPort.
func (o Options) ReachedAt() netip.AddrPort {
	if o.Advertised.IsValid() {
		return o.Advertised
	}
	return netip.AddrPortFrom(o.Listen, uint16(o.GossipPort))
}

// GossipAddress is where other nodes reach this one by gossip and datagrams.
func (o Options) GossipAddress() string { return o.ReachedAt().String() }

// ClusterAddress is where other nodes connect to this one.
func (o Options) ClusterAddress() string {
	at := o.ReachedAt()
	return netip.AddrPortFrom(at.Addr(), at.Port()+uint16(o.ClusterPort-o.GossipPort)).String()
}

// Node returns this host's entry in the state if it has a data directory of this instance.
func (o Options) Node(instance string) state.Node {
	return state.Node{Name: o.Name, DataDirID: instance, Gossip: o.GossipAddress(), Address: o.ClusterAddress(), Labels: o.Labels}
}

// Dial connects to another node from the address at which the cluster knows this node. Otherwise the host might choose a
// virtual address, which can move.
func (o Options) Dial(ctx context.Context, address string) (net.Conn, error) {
	return o.Network.Dial(ctx, o.Listen, address)
}
