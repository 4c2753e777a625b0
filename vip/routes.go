package vip

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"vipd/vip/iproute"
)

// RouteOutcome is the result of SetRoutes.
type RouteOutcome struct {
	Added, Removed int
	// Routes and Rules have an error for each wanted route or rule that is missing. The keys are indexes into the
	// arguments of SetRoutes.
	Routes, Rules map[int]error
	// Stuck is the error of the last unwanted route or rule that could not be removed.
	Stuck error
}

// SetRoutes makes the wanted routes and rules the only ones on this host that carry vipd's mark. It removes the others,
// including those of a daemon that was killed, and adds the missing ones in the given order, routes first. One that
// cannot be added does not affect the others. There must be only one vipd in a network namespace.
func SetRoutes(routes []iproute.Route, rules []iproute.Rule) (RouteOutcome, error) {
	out := RouteOutcome{Routes: map[int]error{}, Rules: map[int]error{}}
	haveRoutes, haveRules, err := markedRoutes()
	if err != nil {
		return out, fmt.Errorf("list the routes and rules: %w", err)
	}
	wantRoutes := make([]netlink.Route, len(routes))
	wantRules := make([]netlink.Rule, len(rules))
	for i, r := range routes {
		wantRoutes[i], err = kernelRoute(r)
		if err != nil {
			out.Routes[i] = err
		}
	}
	for i, r := range rules {
		wantRules[i] = kernelRule(r)
	}
	// Rules are removed first and added last, so that none refers to an incomplete table.
	removeOthers(&out, haveRules, wantRules, sameRule, netlink.RuleDel)
	removeOthers(&out, haveRoutes, wantRoutes, sameRoute, netlink.RouteDel)
	out.Added = addMissing(out.Routes, haveRoutes, wantRoutes, sameRoute, netlink.RouteAdd) +
		addMissing(out.Rules, haveRules, wantRules, sameRule, netlink.RuleAdd)
	return out, nil
}

// removeOthers removes the routes or rules in have that are not in want, and records the result in out.
func removeOthers[T any](out *RouteOutcome, have, want []T, same func(want, have T) bool, remove func(*T) error) {
	for _, h := range have {
		if slices.ContainsFunc(want, func(w T) bool { return same(w, h) }) {
			continue
		}
		if err := remove(&h); err != nil {
			out.Stuck = fmt.Errorf("remove %v: %w", h, err)
		} else {
			out.Removed++
		}
	}
}

// addMissing adds the routes or rules in want that are not in have, and returns their number. It skips those that have
// an entry in failed, and records new errors there.
func addMissing[T any](
	failed map[int]error, have, want []T, same func(want, have T) bool, add func(*T) error,
) (added int) {
	for i, w := range want {
		if failed[i] != nil || slices.ContainsFunc(have, func(h T) bool { return same(w, h) }) {
			continue
		}
		switch err := add(&w); {
		case errors.Is(err, unix.EEXIST):
			failed[i] = ErrForeign
		case err != nil:
			failed[i] = err
		default:
			added++
			have = append(have, w) // Several groups may want the same one.
		}
	}
	return added
}

// markedRoutes lists the marked routes and rules.
func markedRoutes() (routes []netlink.Route, rules []netlink.Rule, err error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, nil, err
	}
	defer h.Close()
	// With strict checking the kernel lists only the marked routes, even if there are a million others.
	if err := h.SetStrictCheck(true); err != nil {
		return nil, nil, err
	}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		marked, err := ConsistentList(func() ([]netlink.Route, error) {
			return h.RouteListFiltered(family, &netlink.Route{Protocol: mark},
				netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE)
		})
		if err != nil {
			return nil, nil, err
		}
		routes = append(routes, marked...)
	}
	rules, err = ConsistentList(func() ([]netlink.Rule, error) { return netlink.RuleList(netlink.FAMILY_ALL) })
	return routes, slices.DeleteFunc(rules, func(r netlink.Rule) bool { return r.Protocol != mark }), err
}

// ipv6Metric is the metric that the kernel gives an IPv6 route without one (IP6_RT_PRIO_USER).
const ipv6Metric = 1024

func kernelRoute(r iproute.Route) (netlink.Route, error) {
	route := netlink.Route{
		Dst:      ipNet(r.To),
		Src:      r.Source.AsSlice(),
		Table:    cmp.Or(int(r.Table), unix.RT_TABLE_MAIN),
		Priority: int(r.Metric),
		Protocol: mark,
		Type:     unix.RTN_UNICAST,
	}
	for _, h := range r.Hops {
		hop := &netlink.NexthopInfo{Gw: h.Via.AsSlice(), Hops: int(max(h.Weight, 1) - 1)}
		if h.OnLink {
			hop.Flags = unix.RTNH_F_ONLINK
		}
		if h.Interface != "" {
			link, err := netlink.LinkByName(h.Interface)
			if err != nil {
				return netlink.Route{}, ErrNoInterface
			}
			hop.LinkIndex = link.Attrs().Index
		}
		route.MultiPath = append(route.MultiPath, hop)
	}
	if only := route.MultiPath[0]; len(route.MultiPath) == 1 {
		route.MultiPath = nil
		route.Gw = only.Gw
		route.LinkIndex = only.LinkIndex
		route.Flags = only.Flags
	}
	switch {
	case r.To.Addr().Is6():
		route.Priority = cmp.Or(route.Priority, ipv6Metric)
	case route.MultiPath == nil && route.Gw == nil:
		route.Scope = unix.RT_SCOPE_LINK
	}
	return route, nil
}

// sameRoute reports whether an existing route matches a wanted one, which may leave the choice of the interface to the
// kernel.
func sameRoute(want, have netlink.Route) bool {
	unmatched := nextHops(have)
	for _, w := range nextHops(want) {
		i := slices.IndexFunc(unmatched, func(h netlink.NexthopInfo) bool {
			sameOnLink := (h.Flags^w.Flags)&unix.RTNH_F_ONLINK == 0
			sameLink := w.LinkIndex == 0 || h.LinkIndex == w.LinkIndex
			return h.Gw.Equal(w.Gw) && h.Hops == w.Hops && sameOnLink && sameLink
		})
		if i < 0 {
			return false
		}
		unmatched = slices.Delete(unmatched, i, i+1)
	}
	return len(unmatched) == 0 &&
		want.Dst.String() == have.Dst.String() &&
		want.Src.Equal(have.Src) &&
		want.Type == have.Type &&
		want.Table == have.Table &&
		want.Priority == have.Priority &&
		want.Scope == have.Scope
}

func nextHops(r netlink.Route) (hops []netlink.NexthopInfo) {
	for _, h := range r.MultiPath {
		hops = append(hops, *h)
	}
	if hops == nil {
		hops = []netlink.NexthopInfo{{LinkIndex: r.LinkIndex, Gw: r.Gw, Flags: r.Flags}}
	}
	return hops
}

func kernelRule(r iproute.Rule) netlink.Rule {
	rule := netlink.NewRule()
	rule.Family = netlink.FAMILY_V4
	if r.IPv6 {
		rule.Family = netlink.FAMILY_V6
	}
	rule.Src = ipNet(r.From)
	rule.Dst = ipNet(r.To)
	rule.IifName = r.Interface
	rule.Mark = r.Mark
	rule.Table = int(r.Table)
	rule.Priority = int(r.Priority)
	rule.Protocol = mark
	return *rule
}

func sameRule(want, have netlink.Rule) bool {
	return want.Priority == have.Priority &&
		want.Family == have.Family &&
		want.Table == have.Table &&
		want.Mark == have.Mark &&
		want.IifName == have.IifName &&
		want.Src.String() == have.Src.String() &&
		want.Dst.String() == have.Dst.String()
}

// ipNet converts a prefix. It returns nil for the zero prefix, which in a rule means all addresses.
func ipNet(p netip.Prefix) *net.IPNet {
	if !p.IsValid() {
		return nil
	}
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
