package doctor

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sort"
	"strings"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

const (
	echoTimeout = 500 * time.Millisecond
	smallEcho   = 64   // bytes, which every path supports
	minIPv6MTU  = 1280 // Linux removes all IPv6 addresses from an interface with a lower MTU.
)

// narrowPath describes the way to some peers whose path MTU is lower than the MTU of the local interface. Full-size packets, such as
// those of a Raft snapshot, get lost on it.
type narrowPath struct {
	link    *net.Interface
	peers   []string
	largest int // the largest packet that reaches them all
}

// checkMTUs returns one finding for each interface, because it has one MTU for all peers.
func checkMTUs(ctx context.Context, ends []peer) (found []Finding) {
	var paths []*narrowPath
	for _, p := range loop.Parallel(ends, func(n peer) *narrowPath { return measurePath(ctx, n) }) {
		if p == nil {
			continue
		}
		i := slices.IndexFunc(paths, func(other *narrowPath) bool { return other.link.Index == p.link.Index })
		if i < 0 {
			paths = append(paths, p)
			continue
		}
		paths[i].peers = append(paths[i].peers, p.peers...)
		paths[i].largest = min(paths[i].largest, p.largest)
	}
	for _, p := range paths {
		found = append(found, p.finding())
	}
	return found
}

func (p *narrowPath) finding() Finding {
	peers := strings.Join(p.peers, " and ")
	remedy := fmt.Sprintf("use the same MTU here, on %s, and on all devices in between", peers)
	if p.largest >= minIPv6MTU {
		remedy += fmt.Sprintf("; if the path cannot be changed: ip link set %s mtu %d", p.link.Name, p.largest)
	}
	return Finding{
		Severity: Problem,
		About:    "peer",
		Text: fmt.Sprintf("packets of %d bytes, the MTU of %s, do not reach %s, but those of %d do",
			p.link.MTU, p.link.Name, peers, p.largest),
		Remedy: remedy,
	}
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
