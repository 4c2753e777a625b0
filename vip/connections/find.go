package connections

import (
	"context"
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
	add := func(local, peer netip.AddrPort, isTranslated bool) {
		if found == limit {
			return
		}
		found++
		list := lists[local.Addr()]
		list.Local = local.Addr()
		list.Add(local.Port(), peer)
		if isTranslated {
			list.Translated++
		}
		lists[local.Addr()] = list
	}
	if err := eachSocket(ctx, addresses, func(s socket) { add(s.local(), s.peer(), false) }); err != nil || !usesConntrack() {
		return lists, err
	}
	return lists, eachFlow(ctx, unix.IPPROTO_TCP, addresses, statusDNAT|statusReplied, func(f flow) {
		if state := f.tcpState(); state >= nl.TCP_CONNTRACK_ESTABLISHED && state <= nl.TCP_CONNTRACK_CLOSE_WAIT {
			add(f.server, f.client, true)
		}
	})
}

func setOf(addresses []netip.Addr) map[netip.Addr]bool {
	set := make(map[netip.Addr]bool, len(addresses))
	for _, ip := range addresses {
		set[ip] = true
	}
	return set
}
