package vip

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// DefaultAddress returns the address that this host uses on its default route, preferring IPv4, or the zero Addr if
// there is none. It ignores addresses that carry vipd's mark and, since older kernels do not store marks, those for
// which virtual returns true.
func DefaultAddress(virtual func(netip.Addr) bool) (netip.Addr, error) {
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		addresses, err := hostAddresses(new(Netlink), uint8(family))
		if err != nil {
			return netip.Addr{}, err
		}
		addresses = slices.DeleteFunc(addresses, func(a observed) bool {
			return virtual(a.prefix.Addr()) || !a.reachable()
		})
		filter := &netlink.Route{Table: unix.RT_TABLE_MAIN}
		routes, err := netlink.RouteListFiltered(family, filter, netlink.RT_FILTER_DST|netlink.RT_FILTER_TABLE)
		if err != nil {
			return netip.Addr{}, fmt.Errorf("list the default routes: %w", err)
		}
		slices.SortStableFunc(routes, func(a, b netlink.Route) int { return a.Priority - b.Priority })
		routes = slices.DeleteFunc(routes, func(r netlink.Route) bool { return r.Type != unix.RTN_UNICAST })
		for _, r := range routes {
			for _, hop := range nextHops(r) {
				if ip := pickSource(r.Src, hop, addresses); ip.IsValid() {
					return ip, nil
				}
			}
		}
	}
	return netip.Addr{}, nil
}

// pickSource returns the address that a host should use towards a next hop: the source of the route, else an address in
// the router's network, else the first one on the link. It returns the zero Addr if there is none.
func pickSource(source net.IP, hop netlink.NexthopInfo, addresses []observed) netip.Addr {
	router, _ := netip.AddrFromSlice(hop.Gw)
	var best netip.Addr
	inRouterSubnet := false
	for _, a := range addresses {
		ip := a.prefix.Addr()
		switch {
		case source.Equal(ip.AsSlice()):
			return ip
		case int(a.index) != hop.LinkIndex:
		case !best.IsValid(), !inRouterSubnet && a.prefix.Contains(router.Unmap()):
			best = ip
			inRouterSubnet = a.prefix.Contains(router.Unmap())
		}
	}
	return best
}

// HasAddress reports whether this host has an address and can use it. An IPv6 address cannot be used until duplicate
// address detection has finished.
func HasAddress(ip netip.Addr) (bool, error) {
	addresses, err := hostAddresses(new(Netlink), unix.AF_UNSPEC)
	return slices.ContainsFunc(addresses, func(a observed) bool {
		return a.prefix.Addr() == ip && a.flags&(unix.IFA_F_TENTATIVE|unix.IFA_F_DADFAILED) == 0
	}), err
}

// Local returns the addresses that the kernel treats as local, because of an address on an interface or a local route.
// If that cannot be determined, an address counts as local.
func (h *Host) Local(addrs []netip.Addr) []netip.Addr {
	kernel, err := netlink.NewHandle(unix.NETLINK_ROUTE) // a socket for each address would take most of the time
	if err != nil {
		return slices.Clone(addrs)
	}
	defer kernel.Close()
	return slices.DeleteFunc(slices.Clone(addrs), func(ip netip.Addr) bool {
		routes, err := kernel.RouteGet(ip.AsSlice())
		lookupFailed := err != nil && !hasNoRoute(err)
		if lookupFailed || ip.IsLinkLocalUnicast() {
			return false
		}
		return !slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Type == unix.RTN_LOCAL })
	})
}
