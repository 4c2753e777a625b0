package vip

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// PathTo returns the addresses that this host's packets to a destination depend on: their source and, if the route has
// one, the next hop. The result is empty if there is no route. PathTo needs no privileges.
func PathTo(destination netip.Addr) ([]netip.Addr, error) {
	routes, err := netlink.RouteGet(destination.AsSlice())
	if err != nil && !hasNoRoute(err) {
		return nil, fmt.Errorf("look up the route to %s: %w", destination, err)
	}
	var path []netip.Addr
	for _, r := range routes {
		for _, raw := range []net.IP{r.Src, nextHop(r)} {
			if ip, ok := netip.AddrFromSlice(raw); ok {
				path = append(path, ip.Unmap())
			}
		}
	}
	return path, nil
}

// nextHop returns the gateway of a route, which may be of the other address family, or nil.
func nextHop(r netlink.Route) net.IP {
	if via, ok := r.Via.(*netlink.Via); ok {
		return via.Addr
	}
	return r.Gw
}
