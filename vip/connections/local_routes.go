package connections

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	// localRouteTimeout is how long the kernel may take to finish adding an IPv6 address.
	localRouteTimeout = time.Second
	routesPerBurst    = 5
)

// routeToArrivals waits until the kernel treats the newly added IPv6 addresses as local, so that NAT rules for local addresses match.
// It then invalidates the cached routes by which the host's own sockets would keep sending to the previous holder. IPv4 needs neither.
func routeToArrivals(ctx context.Context, stale map[netip.Addr]Stale) error {
	hasArrived := func(ip netip.Addr) bool { return ip.Is6() && stale[ip] != AllStreams }
	if !slices.ContainsFunc(slices.Collect(maps.Keys(stale)), hasArrived) {
		return nil
	}
	addresses, _ := netlink.AddrList(nil, netlink.FAMILY_V6) // An interrupted listing still has most of them.
	// All addresses may leave again meanwhile, so they share one timeout.
	waitCtx, cancel := context.WithTimeout(ctx, localRouteTimeout)
	defer cancel()
	pace := pacer{perBurst: routesPerBurst}
	for _, a := range addresses {
		ip, _ := netip.AddrFromSlice(a.IP)
		if !hasArrived(ip) || awaitLocalRoute(waitCtx, ip, a.LinkIndex) != nil {
			continue
		}
		if err := invalidateRoutesTo(ip, a.LinkIndex); err != nil {
			return fmt.Errorf("invalidate the routes to %s: %w", ip, err)
		}
		if err := pace.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitLocalRoute waits until the host receives packets for one of its addresses.
//
// Linux adds the local route of an IPv6 address from a work queue, even without duplicate address detection. A segment that
// is sent earlier causes a neighbour solicitation from the address, and the host drops the reply. All traffic to that
// neighbour, which may be the gateway, would then wait a second for the next solicitation.
func awaitLocalRoute(ctx context.Context, local netip.Addr, linkIndex int) error {
	if local.Is4() {
		return nil
	}
	isLocal := func(r netlink.Route) bool { return r.Type == unix.RTN_LOCAL }
	for deadline := time.Now().Add(localRouteTimeout); time.Now().Before(deadline); {
		// The lookup fails while no route at all covers the address.
		routes, _ := netlink.RouteGetWithOptions(local.AsSlice(), &netlink.RouteGetOptions{OifIndex: linkIndex})
		if slices.ContainsFunc(routes, isLocal) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		time.Sleep(rest)
	}
	return fmt.Errorf("the kernel has no local route for %s", local)
}

// invalidateRoutesTo makes the sockets that are connected to an IPv6 address look up their route again. A new address has that effect
// only after duplicate address detection. A more specific route always has it, so this adds one and deletes it again. It is a throw
// route, which BIRD and FRR ignore, and it expires at once in case this process dies in between.
func invalidateRoutesTo(ip netip.Addr, linkIndex int) error {
	link, err := netlink.LinkByIndex(linkIndex)
	if err != nil {
		return err
	}
	table := uint32(unix.RT_TABLE_MAIN)
	if vrf := vrfOf(link); vrf != nil {
		table = vrf.Table
	}
	send := func(operation, flags int) error {
		request := nl.NewNetlinkRequest(operation, unix.NLM_F_ACK|flags)
		request.AddData(&nl.RtMsg{Family: unix.AF_INET6, Dst_len: 128, Protocol: unix.RTPROT_STATIC, Type: unix.RTN_THROW})
		request.AddData(nl.NewRtAttr(unix.RTA_DST, ip.AsSlice()))
		request.AddData(nl.NewRtAttr(unix.RTA_TABLE, nl.Uint32Attr(table)))
		request.AddData(nl.NewRtAttr(unix.RTA_PRIORITY, nl.Uint32Attr(math.MaxUint32))) // No other route has that metric.
		request.AddData(nl.NewRtAttr(unix.RTA_EXPIRES, nl.Uint32Attr(0)))
		_, err := request.Execute(unix.NETLINK_ROUTE, 0)
		return err
	}
	err = send(unix.RTM_NEWROUTE, unix.NLM_F_CREATE)
	_ = send(unix.RTM_DELROUTE, 0) // The kernel may have collected it already.
	return err
}
