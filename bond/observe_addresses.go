package bond

// This file tells the addresses and routes that a program has configured from those that the kernel generates. The former have to
// move with a member. Their protocol does not tell: NetworkManager adds a subnet's route itself, and labels it "kernel".

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// The metrics of the IPv6 routes that the kernel generates; see include/uapi/linux/ipv6_route.h.
const (
	subnetMetric6 = 256
	routerMetric6 = 1024
)

// readAddresses reads the configured addresses and routes of a link.
func (l *Link) readAddresses() error {
	link := &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: l.Index, Name: l.Name}}
	addresses, err := vip.ConsistentList(func() ([]netlink.Addr, error) {
		return netlink.AddrList(link, netlink.FAMILY_ALL)
	})
	if err != nil {
		return fmt.Errorf("list addresses of %s: %w", l.Name, err)
	}
	routes, err := vip.ConsistentList(func() ([]netlink.Route, error) {
		return netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{}, netlink.RT_FILTER_TABLE)
	})
	if err != nil {
		return fmt.Errorf("list routes of %s: %w", l.Name, err)
	}
	l.keepConfigured(addresses, routes)
	return nil
}

// keepConfigured takes the link's share of the host's routes, and leaves out the addresses and routes that the kernel generates.
func (l *Link) keepConfigured(addresses []netlink.Addr, routes []netlink.Route) {
	usesLink := func(hop *netlink.NexthopInfo) bool { return hop.LinkIndex == l.Index }
	for _, r := range routes {
		isGenerated := r.Table == unix.RT_TABLE_LOCAL || (r.Protocol == unix.RTPROT_RA && r.Priority == routerMetric6) ||
			slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return isSubnetRouteOf(a, r) })
		switch {
		case r.Type != unix.RTN_UNICAST || r.Dst == nil || isGenerated:
		case r.LinkIndex == l.Index:
			l.Routes = append(l.Routes, r)
		case slices.ContainsFunc(r.MultiPath, usesLink):
			l.SharedRoutes = append(l.SharedRoutes, r)
		}
	}
	// Routes through a gateway come after the routes to that gateway.
	slices.SortStableFunc(l.Routes, func(a, b netlink.Route) int { return len(a.Gw) - len(b.Gw) })

	for _, a := range addresses {
		// The library cannot carry the metric of an address, so its subnet's route moves as a route.
		if slices.ContainsFunc(l.Routes, func(r netlink.Route) bool { return r.Protocol == unix.RTPROT_KERNEL && leadsToSubnet(a, r) }) {
			a.Flags |= unix.IFA_F_NOPREFIXROUTE
		}
		if !l.generates(a) {
			l.Addresses = append(l.Addresses, a)
		}
	}
}

func leadsToSubnet(a netlink.Addr, r netlink.Route) bool {
	subnet := cmp.Or(a.Peer, a.IPNet)
	return r.Dst != nil && r.Gw == nil && r.Dst.String() == (&net.IPNet{IP: subnet.IP.Mask(subnet.Mask), Mask: subnet.Mask}).String()
}

// isSubnetRouteOf reports whether adding an address creates a route.
func isSubnetRouteOf(a netlink.Addr, r netlink.Route) bool {
	metric := 0
	if a.IP.To4() == nil {
		metric = subnetMetric6
	}
	return a.Flags&unix.IFA_F_NOPREFIXROUTE == 0 && r.Protocol == unix.RTPROT_KERNEL && r.Priority == metric && leadsToSubnet(a, r)
}

// generates reports whether the kernel has made an IPv6 address up, as its link-local one or after a router advertisement.
func (l *Link) generates(a netlink.Addr) bool {
	switch {
	case a.IP.To4() != nil:
		return false
	case a.Flags&(unix.IFA_F_TEMPORARY|unix.IFA_F_STABLE_PRIVACY) != 0:
		return true
	case a.Flags&unix.IFA_F_NOPREFIXROUTE != 0:
		return false // Network managers that do their own autoconfiguration set this flag.
	}
	isFromMAC := a.IP[11] == 0xff && a.IP[12] == 0xfe // RFC 4291 appendix A
	return a.Flags&unix.IFA_F_MANAGETEMPADDR != 0 || (a.IP.IsLinkLocalUnicast() && isFromMAC)
}
