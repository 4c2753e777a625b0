package bond

import (
	"math"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// ipv6Addresses returns the IPv6 addresses of a link, which the kernel removes when the link goes down.
func ipv6Addresses(link Link) []netlink.Addr {
	return slices.DeleteFunc(slices.Clone(link.Addresses), func(a netlink.Addr) bool { return a.IP.To4() != nil })
}

// clear removes all routes and the given addresses from a link.
func (p *planner) clear(link Link, addresses []netlink.Addr) {
	for _, r := range slices.Backward(link.Routes) {
		p.undo(addRoute(link.Name, r))
	}
	for _, a := range slices.Backward(addresses) {
		p.undo(addAddress(link.Name, a))
	}
}

// moveToBond clears a link, and queues its routes and the given addresses to be added to the bond.
func (p *planner) moveToBond(link Link, addresses []netlink.Addr) {
	p.clear(link, addresses)
	p.addresses = append(p.addresses, addresses...)
	p.routes = append(p.routes, link.Routes...)
}

// hasLifetime reports whether an address expires, as one from DHCP does.
func hasLifetime(a netlink.Addr) bool {
	return a.ValidLft != 0 && uint32(a.ValidLft) != math.MaxUint32
}

func withoutLifetime(a netlink.Addr) netlink.Addr {
	a.ValidLft = 0
	a.PreferedLft = 0
	return a
}

// planAddresses adds the moved and the configured addresses to the bond. Configured addresses become permanent, because
// the DHCP client of a member would not renew them on the bond.
func (p *planner) planAddresses() {
	have := slices.DeleteFunc(slices.Clone(p.actual.Link.Addresses),
		func(a netlink.Addr) bool { return slices.ContainsFunc(p.addresses, a.Equal) })
	want := slices.Clone(p.addresses)
	for _, prefix := range p.cfg.Addresses {
		configured := netlink.Addr{IPNet: ipNet(prefix)}
		if i := slices.IndexFunc(want, configured.Equal); i >= 0 {
			want[i] = withoutLifetime(want[i])
		}
		if i := slices.IndexFunc(have, configured.Equal); i >= 0 && hasLifetime(have[i]) {
			p.do(makePermanent(p.cfg.Name, have[i]))
		}
		want = append(want, configured)
	}
	for _, a := range want {
		if !slices.ContainsFunc(have, a.Equal) {
			p.do(addAddress(p.cfg.Name, a))
			have = append(have, a)
		}
	}
	p.planRoutes()
}

// planRoutes adds the moved routes to the bond. A configured gateway replaces other default routes of its family.
func (p *planner) planRoutes() {
	routes := p.routes
	for _, gw := range []netip.Addr{p.cfg.Gateway, p.cfg.Gateway6} {
		if !gw.IsValid() {
			continue
		}
		isConfigured := func(r netlink.Route) bool { return isDefault(r) && r.Gw.Equal(gw.AsSlice()) }
		conflicts := func(r netlink.Route) bool {
			sameFamily := (r.Gw.To4() != nil) == gw.Is4()
			return isDefault(r) && sameFamily && r.Table == unix.RT_TABLE_MAIN && !isConfigured(r)
		}
		if !p.takenDown {
			for _, r := range p.actual.Link.Routes {
				if conflicts(r) {
					p.undo(addRoute(p.cfg.Name, r))
				}
			}
		}
		routes = slices.DeleteFunc(slices.Clone(routes), conflicts)
		isOnBond := !p.takenDown && slices.ContainsFunc(p.actual.Link.Routes, isConfigured)
		if !isOnBond && !slices.ContainsFunc(routes, isConfigured) {
			routes = append(routes, defaultRoute(gw))
		}
	}
	for _, r := range routes {
		p.do(addRoute(p.cfg.Name, r))
	}
}

func defaultRoute(gw netip.Addr) netlink.Route {
	dst := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	if gw.Is6() {
		dst = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	return netlink.Route{Dst: ipNet(dst), Gw: gw.AsSlice(), Protocol: unix.RTPROT_STATIC, Table: unix.RT_TABLE_MAIN}
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
