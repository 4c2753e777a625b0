package doctor

import (
	"context"
	"fmt"
	"net"
	"sort"
	"strings"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

const (
	echoTimeout = 500 * time.Millisecond
	smallEcho   = 64 // bytes, which every path supports
)

// A narrowPath drops the largest packets that an interface can send to some peers. Raft snapshots would not arrive.
type narrowPath struct {
	link    *net.Interface
	peers   []string
	largest int // the largest packet that reaches them all
}

// checkMTUs returns one finding for each interface, because it has one MTU for all peers.
func checkMTUs(ctx context.Context, ends []peer) (found []Finding) {
	var paths []*narrowPath
	byLink := map[int]*narrowPath{}
	for _, p := range loop.Parallel(ends, func(n peer) *narrowPath { return measurePath(ctx, n) }) {
		if p == nil {
			continue
		}
		if first := byLink[p.link.Index]; first != nil {
			first.peers, first.largest = append(first.peers, p.peers...), min(first.largest, p.largest)
			continue
		}
		byLink[p.link.Index] = p
		paths = append(paths, p)
	}
	for _, p := range paths {
		found = append(found, Finding{
			Severity: Problem,
			About:    "peer",
			Text: fmt.Sprintf("packets of %d bytes, the MTU of %s, do not reach %s, but small ones do",
				p.link.MTU, p.link.Name, strings.Join(p.peers, " and ")),
			Remedy: "use the same MTU on the hosts and on all devices between them, or reduce this host's: " +
				fmt.Sprintf("ip link set %s mtu %d", p.link.Name, p.largest),
		})
	}
	return found
}

// measurePath sends a peer unfragmented echo requests. It returns nil unless only the small ones get a reply.
func measurePath(ctx context.Context, n peer) *narrowPath {
	link := linkOf(n.from)
	isLost := func(size int) bool { return platform.PingUnfragmented(ctx, n.addr.Addr(), size, echoTimeout) != nil }
	if link == nil || !n.addr.Addr().Is4() || isLost(smallEcho) {
		return nil // This process lacks root, or the peer is down or ignores pings.
	}
	if !isLost(link.MTU) || ctx.Err() != nil {
		return nil
	}
	largest := smallEcho + sort.Search(link.MTU-smallEcho, func(more int) bool { return isLost(smallEcho + more + 1) })
	return &narrowPath{link: link, peers: []string{n.name}, largest: largest}
}
