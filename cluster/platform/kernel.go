package platform

import (
	"context"
	"net"
	"net/netip"
	"time"

	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/connections"
	"vipd/vip/fence"
	"vipd/vip/iproute"
	"vipd/vrrp"
)

// Kernel is what a node reads and changes on its host. The caller closes what it opens.
type Kernel interface {
	// BootID identifies the current boot. Times of a Clock can only be compared within one boot.
	BootID() (string, error)
	// OpenFence replaces the previous process's fence with a closed one. It guards the given addresses and those that
	// the previous fence guarded.
	OpenFence(all, shared []netip.Addr) (Fence, error)
	// AdoptFence takes over the previous process's fence without changing it.
	AdoptFence() (Fence, error)
	// RemoveFence removes the fence, if there is one.
	RemoveFence() error
	// WatchFence calls changed when another program may have changed the fence, until ctx ends.
	WatchFence(ctx context.Context, changed func()) error
	// PathTo returns the source and the next hop of packets to a destination, like [vip.PathTo].
	PathTo(netip.Addr) ([]netip.Addr, error)
	// LimitRouting makes the kernel drop this host's BGP and BFD packets after the given time, like [fence.Routing].
	// The packets stay blocked until all addresses that were not refreshed have expired. Zero removes the limit.
	LimitRouting(after time.Duration) error
	// OpenAddresses returns the interface for managing virtual addresses. The kernel removes an address by itself when
	// it has not been refreshed for [vip.Lifetime].
	OpenAddresses() (Addresses, error)
	// OpenAnnouncer returns an Announcer that calls permit before each frame. It does not defend addresses for which
	// shared returns true, because VRRP routers outside the cluster may hold them.
	OpenAnnouncer(permit, shared func(netip.Addr) bool) Announcer
	// Probe returns the MAC addresses of other hosts that use the given addresses on an interface's network. It takes
	// half a second, and ignores simultaneous probes by members; see [announce.Probe].
	Probe(
		ctx context.Context, name string, ips []netip.Addr, members []net.HardwareAddr,
	) (map[netip.Addr]net.HardwareAddr, error)
	// Resolve sends one ARP request or neighbour solicitation for each address, as a client would; see
	// [announce.Resolve].
	Resolve(
		ctx context.Context, name string, ips []netip.Addr, virtual map[netip.Addr]bool, wait time.Duration,
	) (map[netip.Addr]net.HardwareAddr, error)
	// Ping sends an echo request from an interface. It returns nil on a reply, and os.ErrDeadlineExceeded on a timeout.
	Ping(ctx context.Context, name string, ip netip.Addr, wait time.Duration) error
	// Neighbors returns the hosts in an interface's ARP and IPv6 neighbour tables, the most recently confirmed first. It
	// omits those for whose MAC address skip returns true.
	Neighbors(name string, skip func(net.HardwareAddr) bool) ([]netip.Addr, error)
	// OpenHelloSocket opens a socket for exchanging hellos with the other members on an interface's network.
	OpenHelloSocket(name string) (HelloSocket, error)
	// SetRoutes replaces all of vipd's routes and rules on the host, like [vip.SetRoutes].
	SetRoutes([]iproute.Route, []iproute.Rule) (vip.RouteOutcome, error)
	// FindConnections lists the TCP connections of local addresses, like [connections.Find].
	FindConnections(ctx context.Context, addresses []netip.Addr, limit int) (map[netip.Addr]connections.List, error)
	// AbortConnections closes the TCP connections of addresses that have left the host, like [connections.Abort].
	AbortConnections(ctx context.Context, addresses []netip.Addr, isGone func(netip.Addr) bool) (int, error)
	// ForgetStreams deletes conntrack entries of UDP streams, like [connections.ForgetStreams].
	ForgetStreams(context.Context, map[netip.Addr]connections.Stale) (int, error)
	// Tickle makes the peers of another host's connections reset them, like [connections.Tickle].
	Tickle(ctx context.Context, interfaceName string, list connections.List) error
	// Connect opens a TCP connection to host:port for a health check.
	Connect(ctx context.Context, address string) (net.Conn, error)
	// OpenVRRPSocket opens the socket of a virtual router, like [vrrp.Listen].
	OpenVRRPSocket(vrrp.ConnConfig) (VRRPSocket, error)
	// VRRPSource returns the address from which an interface sends adverts, like [vrrp.SourceAddress].
	VRRPSource(name string, ipv6 bool, except []netip.Addr) (netip.Addr, error)
	// RunsOtherVRRP reports whether another program on the host speaks VRRP, like [vrrp.OtherProgram].
	RunsOtherVRRP() (bool, error)
	// RemoveVirtualMACs removes the VRRP interfaces that a previous process left, and returns their names.
	RemoveVirtualMACs() ([]string, error)
}

// Fence enforces the lease, like [fence.Fence]. Expiry times are readings of the node's Clock.
type Fence interface {
	Open(until int64) error
	Extend(until int64) error
	Shut() error
	// Guard sets the guarded addresses. Held addresses are always guarded. shared is the subset of all for which only
	// ARP and neighbour discovery are guarded.
	Guard(all, shared []netip.Addr) error
	Pass([]netip.Addr) error
	Block([]netip.Addr) error
	Guarded() []netip.Addr
	Passing() []netip.Addr
	Counters() (fence.Counters, error)
	Verify() error
	// Upgrade converts an adopted fence, after which an earlier release cannot adopt it.
	Upgrade() error
	// Restore recreates the fence: closed, with no held addresses, and with the same guarded addresses except serving.
	Restore(serving []netip.Addr) error
	// Detach releases this process's resources, but leaves the fence in the kernel.
	Detach()
	Close() error
}

// Addresses manages a host's virtual addresses, like [vip.Host].
type Addresses interface {
	Set(want []vip.Address) (vip.Outcome, error)
	Refresh() error
	RemoveLeftovers(known []netip.Addr) ([]vip.Address, error)
	Adopt(guarded []netip.Addr) ([]vip.Address, error)
	Foreign() ([]vip.Address, error)
	Local(addrs []netip.Addr) []netip.Addr
	Interfaces() (map[string]vip.Interface, error)
	// Gateways returns the next hops of the host's default routes.
	Gateways() ([]netip.Addr, error)
	Watch(ctx context.Context, changed chan<- struct{}) error
	Close() error
}

// Announcer sends gratuitous ARP and neighbour advertisements, like [announce.Announcer].
type Announcer interface {
	Announce([]announce.Target)
	Stop([]netip.Addr)
	SetGroups(int)
	// Conflicts returns recent evidence that other hosts use addresses that are announced here.
	Conflicts() []announce.Conflict
	Run(ctx context.Context) error
	Close() error
}

// HelloSocket broadcasts and receives hellos on an interface's network; see [announce.OpenHelloSocket].
type HelloSocket interface {
	Send(message []byte) error
	// Receive returns the messages that have arrived since the last call. It does not wait.
	Receive() [][]byte
	Close() error
}

// VRRPSocket sends and receives the adverts of a virtual router, like [vrrp.Conn].
type VRRPSocket interface {
	Send(vrrp.Advert) error
	Receive() (vrrp.Packet, error)
	IsLost() bool
	Close() error
}
