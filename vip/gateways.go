package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// unrouted are addresses reserved for documentation (RFC 5737, RFC 3849), which only a default route covers.
var unrouted = []string{"192.0.2.1", "2001:db8::1"}

// Gateways returns the next hops of this host's default routes, for IPv4 and IPv6. It asks the kernel for the route to
// one address instead of listing all routes, of which a router may have a million.
func (*Host) Gateways() (gateways []netip.Addr, err error) {
	for _, to := range unrouted {
		routes, lookupErr := netlink.RouteGet(net.ParseIP(to))
		switch {
		case hasNoRoute(lookupErr):
			continue
		case lookupErr != nil:
			err = errors.Join(err, fmt.Errorf("look up the default route: %w", lookupErr))
		}
		for _, r := range routes {
			if ip, ok := netip.AddrFromSlice(nextHop(r)); ok {
				gateways = append(gateways, ip.Unmap())
			}
		}
	}
	return gateways, err
}

// hasNoRoute reports whether the error of a route lookup means that there is no route, that the route rejects packets,
// or that the host has no IPv6.
func hasNoRoute(err error) bool {
	noRoute := []error{unix.ENETUNREACH, unix.EHOSTUNREACH, unix.EACCES, unix.EINVAL, unix.EOPNOTSUPP, unix.EAFNOSUPPORT}
	return slices.ContainsFunc(noRoute, func(e error) bool { return errors.Is(err, e) })
}
