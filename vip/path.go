package vip

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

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

// Way is how this host reaches an address.
type Way struct {
	Interface string
	Local     netip.Addr // the first of the caller's addresses that is on that interface, if any
	IsDirect  bool       // no router is in between
}

// WayTo returns the way to a destination, or the zero Way if there is no route. own are the addresses that may be its source.
func WayTo(destination netip.Addr, own []netip.Addr) (Way, error) {
	routes, err := netlink.RouteGet(destination.AsSlice())
	if hasNoRoute(err) || (err == nil && len(routes) == 0) {
		return Way{}, nil
	}
	if err != nil {
		return Way{}, fmt.Errorf("look up the route to %s: %w", destination, err)
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return Way{}, fmt.Errorf("look up the interface that leads to %s: %w", destination, err)
	}
	way := Way{Interface: link.Attrs().Name, IsDirect: nextHop(routes[0]) == nil}
	if source, _ := netip.AddrFromSlice(routes[0].Src); slices.Contains(own, source.Unmap()) {
		way.Local = source.Unmap()
		return way, nil
	}
	addresses, err := netlink.AddrList(link, netlink.FAMILY_ALL)
	if err != nil {
		return Way{}, fmt.Errorf("list the addresses of %s: %w", way.Interface, err)
	}
	for _, ip := range slices.Backward(own) {
		isHere := func(a netlink.Addr) bool { return a.IP.Equal(ip.AsSlice()) }
		if ip.Is4() == destination.Is4() && slices.ContainsFunc(addresses, isHere) {
			way.Local = ip
		}
	}
	return way, nil
}

// nextHop returns the gateway of a route, which may be of the other address family, or nil.
func nextHop(r netlink.Route) net.IP {
	if via, ok := r.Via.(*netlink.Via); ok {
		return via.Addr
	}
	return r.Gw
}
