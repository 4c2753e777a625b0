package machine

import (
	"context"
	"net"
	"net/netip"
	"time"

	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/fence"
	"vipd/vip/iproute"
)

// Kernel is what a node reads and changes on its host. The caller closes what it opens.
type Kernel interface {
	// BootID identifies the current boot. Times of a Clock can only be compared within one boot.
	BootID() (string, error)
	// OpenFence replaces the previous process's fence with a closed one. It guards the given addresses and those that
	// the previous fence guarded.
	OpenFence(all, shared []netip.Addr) (Fence, error)
	// AdoptFence continues with a predecessor's fence, without changing it.
	AdoptFence() (Fence, error)
	// RemoveFence removes the fence, if there is one.
	RemoveFence() error
	// WatchFence calls changed when another program may have changed the fence, until ctx ends.
	WatchFence(ctx context.Context, changed func()) error
	// LimitRouting has the kernel drop this host's BGP and BFD packets after a time, like [fence.Routing]; 0: never. It drops
	// them until it has removed all addresses that were not refreshed.
	LimitRouting(after time.Duration) error
	// OpenAddresses returns the interface for managing virtual addresses. The kernel removes an address by itself when it
	// has not been refreshed for [vip.Lifetime].
	OpenAddresses() (Addresses, error)
	// OpenAnnouncer returns an Announcer that calls permit before each frame. It does not defend addresses for which
	// shared returns true, because VRRP routers outside the cluster may hold them.
	OpenAnnouncer(permit, shared func(netip.Addr) bool) Announcer
	// Probe returns the MAC addresses of other hosts that use the given addresses on an interface's network. It takes
	// half a second, and ignores simultaneous probes by members; see [announce.Probe].
	Probe(ctx context.Context, name string, ips []netip.Addr, members []net.HardwareAddr) (map[netip.Addr]net.HardwareAddr, error)
	// Resolve sends one ARP request or neighbour solicitation for each address, as a client would; see
	// [announce.Resolve].
	Resolve(ctx context.Context, name string, ips []netip.Addr, virtual map[netip.Addr]bool, wait time.Duration) (map[netip.Addr]net.HardwareAddr, error)
	// Ping sends an echo request from an interface, and returns nil when it is answered, or os.ErrDeadlineExceeded if it is not in time.
	Ping(ctx context.Context, name string, ip netip.Addr, wait time.Duration) error
	// Neighbors returns the hosts in an interface's ARP and IPv6 neighbour tables, the most recently active first.
	Neighbors(name string) ([]netip.Addr, error)
	// OpenPresence begins to listen for other members on an interface's network.
	OpenPresence(name string) (Presence, error)
	// SetRoutes makes these vipd's only routes and rules on the host, like [vip.SetRoutes].
	SetRoutes([]iproute.Route, []iproute.Rule) (vip.RouteOutcome, error)
	// ResetConnections aborts the TCP connections of addresses that are about to be removed, like
	// [vip.ResetConnections].
	ResetConnections([]vip.Address) (int, error)
	// RemoveVirtualMACs removes the VRRP interfaces that a previous process left, and returns their names.
	RemoveVirtualMACs() ([]string, error)
}

// Fence enforces the lease, like [fence.Fence]. The ends of leases are times of the node's Clock.
type Fence interface {
	Open(until int64) error
	Extend(until int64) error
	Shut() error
	// Guard sets the guarded addresses. Held addresses are guarded in any case. For the shared ones, which are among
	// them, only ARP and neighbour discovery are guarded.
	Guard(all, shared []netip.Addr) error
	Hold([]netip.Addr) error
	Block([]netip.Addr) error
	Guarded() []netip.Addr
	Held() []netip.Addr
	Counters() (fence.Counters, error)
	Verify() error
	// Restore creates the fence again: shut, with no held address, and the same guarded addresses.
	Restore() error
	// Detach ends the use of the fence but leaves it in place.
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

// Announcer announces on the link which host has an address, like [announce.Announcer].
type Announcer interface {
	Announce([]announce.Target)
	Stop([]netip.Addr)
	SetGroups(int)
	// Claims returns the recent claims of other hosts to addresses that are announced here.
	Conflicts() []announce.Conflict
	Run(ctx context.Context) error
	Close() error
}

// Presence broadcasts on an interface's network, like [announce.Presence].
type Presence interface {
	Send(message []byte) error
	// Receive returns the messages that have arrived since the last call. It does not wait.
	Receive() [][]byte
	Close() error
}
