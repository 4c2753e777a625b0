package connections

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Abort ends this host's part in the TCP connections of addresses that have left it, and returns their number.
//
// Listing them takes time, in which an address may return to the host. Abort therefore calls isGone for each connection, and spares
// those for which it returns false.
func Abort(ctx context.Context, addresses []netip.Addr, isGone func(netip.Addr) bool) (int, error) {
	forgotten, forgetErr := forgetOwnClients(ctx, addresses, isGone)
	closed, closeErr := closeSockets(ctx, addresses, isGone)
	return forgotten + closed, errors.Join(forgetErr, closeErr)
}

// forgetOwnClients deletes the DNAT entries of clients whose packets still pass this host: its own programs, and those of its other
// networks, such as containers. The fence would drop these packets, so the clients would never reach the new holder's reset.
func forgetOwnClients(ctx context.Context, addresses []netip.Addr, isGone func(netip.Addr) bool) (int, error) {
	if !usesConntrack() {
		return 0, nil
	}
	own, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return 0, fmt.Errorf("list addresses: %w", err)
	}
	var requests []*nl.NetlinkRequest
	err = eachFlow(ctx, unix.IPPROTO_TCP, addresses, statusDNAT, func(f flow) {
		client, server := f.client.Addr().AsSlice(), f.server.Addr().AsSlice()
		hasClient := func(a netlink.Addr) bool { return a.IP.Equal(client) || (a.Contains(client) && !a.Contains(server)) }
		if slices.ContainsFunc(own, hasClient) && isGone(f.server.Addr()) {
			requests = append(requests, f.deleteRequest())
		}
	})
	if err != nil {
		return 0, err
	}
	return deleteFlows(ctx, requests)
}
