package platform

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/connections"
	"vipd/vip/fence"
	"vipd/vip/iproute"
	"vipd/vrrp"
)

// HostKernel returns the kernel of this host, in the network namespace of this process.
func HostKernel(log *slog.Logger) Kernel { return hostKernel{log, fence.NewRouting(log)} }

type hostKernel struct {
	log     *slog.Logger
	routing *fence.Routing
}

func (hostKernel) BootID() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("read the boot id: %w", err)
	}
	return strings.TrimSpace(string(id)), nil
}

func (k hostKernel) OpenFence(all, shared []netip.Addr) (Fence, error) {
	return fence.Create(fence.Options{Guard: all, Shared: shared, Logger: k.log})
}

func (k hostKernel) AdoptFence() (Fence, error) {
	return fence.Adopt(fence.Options{Logger: k.log})
}

func (hostKernel) RemoveFence() error { return fence.Remove() }

func (hostKernel) WatchFence(ctx context.Context, changed func()) error {
	return fence.Watch(ctx, changed)
}

func (k hostKernel) LimitRouting(after time.Duration) error {
	if after == 0 {
		return k.routing.Remove()
	}
	return k.routing.Pass(after, max(after, vip.Lifetime))
}

func (k hostKernel) OpenAddresses() (Addresses, error) { return vip.Open(k.log) }

func (k hostKernel) OpenAnnouncer(permit, shared func(netip.Addr) bool) Announcer {
	return announce.New(announce.Options{Logger: k.log, Permit: permit, Shared: shared})
}

func (hostKernel) Probe(
	ctx context.Context, name string, ips []netip.Addr, members []net.HardwareAddr,
) (map[netip.Addr]net.HardwareAddr, error) {
	return announce.Probe(ctx, name, ips, members)
}

func (hostKernel) Resolve(
	ctx context.Context, name string, ips []netip.Addr, virtual map[netip.Addr]bool, wait time.Duration,
) (map[netip.Addr]net.HardwareAddr, error) {
	return announce.Resolve(ctx, name, ips, virtual, wait)
}

func (hostKernel) Ping(ctx context.Context, name string, ip netip.Addr, wait time.Duration) error {
	if isLocal, err := vip.HasAddress(ip); isLocal || err != nil {
		return errors.Join(err, errors.New("this host has the address itself"))
	}
	e, err := NewPinger(ctx, ip, name, 0)
	if err != nil {
		return err
	}
	defer e.Close()
	// Without an address on the interface, the kernel uses one of another interface. Its ARP request would then make the peers
	// send the traffic for that address, perhaps the cluster's own, to this interface.
	if ip.Is4() && !interfaceHasAddress(name, e.Source()) {
		return fmt.Errorf("%s has no address to ping from", name)
	}
	return e.Ping(0, wait)
}

func interfaceHasAddress(name string, ip net.IP) bool {
	link, err := net.InterfaceByName(name)
	if err != nil {
		return false
	}
	addresses, _ := link.Addrs() // After an error, the list is empty.
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}

func (hostKernel) OpenHelloSocket(name string) (HelloSocket, error) {
	return announce.OpenHelloSocket(name)
}

func (hostKernel) SetRoutes(routes []iproute.Route, rules []iproute.Rule) (vip.RouteOutcome, error) {
	return vip.SetRoutes(routes, rules)
}

func (hostKernel) FindConnections(
	ctx context.Context, addresses []netip.Addr, limit int,
) (map[netip.Addr]connections.List, error) {
	return connections.Find(ctx, addresses, limit)
}

func (hostKernel) AbortConnections(ctx context.Context, addresses []netip.Addr, isGone func(netip.Addr) bool) (int, error) {
	return connections.Abort(ctx, addresses, isGone)
}

func (hostKernel) ForgetStreams(ctx context.Context, stale map[netip.Addr]connections.Stale) (int, error) {
	return connections.ForgetStreams(ctx, stale)
}

func (hostKernel) Tickle(ctx context.Context, interfaceName string, list connections.List) error {
	return connections.Tickle(ctx, interfaceName, list)
}

// Neighbors implements Kernel.
func (hostKernel) Neighbors(name string, skip func(net.HardwareAddr) bool) ([]netip.Addr, error) {
	return neighbors(name, skip)
}

func (hostKernel) Connect(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (hostKernel) OpenVRRPSocket(cfg vrrp.ConnConfig) (VRRPSocket, error) {
	conn, err := vrrp.Listen(cfg)
	if err != nil {
		return nil, err // A nil *vrrp.Conn would not be a nil VRRPSocket.
	}
	return conn, nil
}

func (hostKernel) VRRPSource(name string, ipv6 bool, except []netip.Addr) (netip.Addr, error) {
	return vrrp.SourceAddress(name, ipv6, except)
}

func (hostKernel) RunsOtherVRRP() (bool, error) { return vrrp.OtherProgram() }

func (hostKernel) RemoveVirtualMACs() ([]string, error) { return vrrp.RemoveVMACs() }

func (hostKernel) PathTo(destination netip.Addr) ([]netip.Addr, error) {
	return vip.PathTo(destination)
}
