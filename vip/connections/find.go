package connections

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Find returns the TCP connections of the addresses, up to limit in total: those whose local end is one of them, and those to one of
// them that the host translates with DNAT or REDIRECT. An address without connections has no entry. After an error, the lists have
// what was found until then.
func Find(ctx context.Context, addresses []netip.Addr, limit int) (map[netip.Addr]List, error) {
	lists := map[netip.Addr]List{}
	found := 0
	add := func(local, peer netip.AddrPort, translated *flow) {
		if found == limit {
			return
		}
		found++
		list := lists[local.Addr()]
		list.Local = local.Addr()
		list.Add(local.Port(), peer)
		if translated != nil {
			list.Translated++
			list.Zone = translated.zone()
		}
		lists[local.Addr()] = list
	}
	if err := eachSocket(ctx, addresses, func(s socket) { add(s.local(), s.peer(), nil) }); err != nil || !usesConntrack() {
		return lists, err
	}
	err := eachFlow(ctx, unix.IPPROTO_TCP, addresses, statusDNAT|statusReplied, func(f flow) {
		if state := f.tcpState(); state >= nl.TCP_CONNTRACK_ESTABLISHED && state <= nl.TCP_CONNTRACK_CLOSE_WAIT {
			add(f.server, f.client, &f)
		}
	})
	if err != nil || len(lists) == 0 {
		return lists, err
	}
	return lists, findZones(ctx, lists)
}

// findZones sets the zone of the lists that have only sockets. Few hosts use zones, so it scans the table only for the addresses
// whose first connection is missing from the default one.
func findZones(ctx context.Context, lists map[netip.Addr]List) error {
	conntrack, err := openSession(unix.NETLINK_NETFILTER)
	if err != nil {
		return fmt.Errorf("open a conntrack socket: %w", err)
	}
	defer conntrack.close()
	var elsewhere []netip.Addr
	pace := pacer{perBurst: requestsPerBurst}
	for ip, list := range lists {
		port, peer := parseRecord(list.Records[:list.recordSize()])
		if list.Translated == 0 && conntrack.execute(lookupRequest(netip.AddrPortFrom(ip, port), peer)) != nil {
			elsewhere = append(elsewhere, ip)
		}
		if err := pace.step(ctx); err != nil {
			return err
		}
	}
	return eachFlow(ctx, unix.IPPROTO_TCP, elsewhere, statusReplied, func(f flow) {
		list := lists[f.server.Addr()]
		list.Zone = f.zone()
		lists[list.Local] = list
	})
}

func setOf(addresses []netip.Addr) map[netip.Addr]bool {
	set := make(map[netip.Addr]bool, len(addresses))
	for _, ip := range addresses {
		set[ip] = true
	}
	return set
}
