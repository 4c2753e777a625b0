package connections

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Stale says which of the UDP streams to an address have a conntrack entry that no longer applies.
type Stale uint8

// The values of Stale.
const (
	AllStreams   Stale = iota
	Untranslated       // those without DNAT
	Unanswered         // those without DNAT that have had no reply
)

func (s Stale) includes(f flow) bool {
	sparedBy := [...]uint32{Untranslated: statusDNAT, Unanswered: statusDNAT | statusReplied}
	return f.status&sparedBy[s] == 0
}

// ForgetStreams deletes conntrack entries of UDP streams to addresses, and returns their number. The kernel applies its NAT rules only
// to the first packet of a stream, and keeps the result for as long as packets follow. Streams that come from an address, or are
// translated to come from it, stay. The host's own sockets also forget their routes to the addresses that have arrived.
func ForgetStreams(ctx context.Context, stale map[netip.Addr]Stale) (count int, err error) {
	routesErr := routeToArrivals(ctx, stale)
	if !usesConntrack() {
		return 0, routesErr
	}
	var requests []*nl.NetlinkRequest
	err = eachFlow(ctx, unix.IPPROTO_UDP, slices.Collect(maps.Keys(stale)), 0, func(f flow) {
		if stale[f.server.Addr()].includes(f) {
			requests = append(requests, f.deleteRequest())
		}
	})
	if err == nil {
		count, err = deleteFlows(ctx, requests)
	}
	return count, errors.Join(err, routesErr)
}
