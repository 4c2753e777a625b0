package doctor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/mesh"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

const dialTimeout = 2 * time.Second

// peer is another node, with its cluster and gossip addresses.
type peer struct {
	name         string
	addr, gossip netip.AddrPort
	from         netip.Addr // the address of this node that reaches them
	isSilent     bool       // the local daemon receives no datagrams from it, and no drill is the reason
}

// others returns the other nodes of the cluster.
func (h Host) others() (others []peer) {
	if h.Status == nil {
		return nil
	}
	for _, n := range h.Status.Nodes {
		addr, gossip := h.addressesOf(n)
		if !addr.IsValid() || n.Name == h.Status.Node {
			continue
		}
		isDown := n.State == api.Failed || n.State == api.Unreachable
		isSilent := isDown && !h.Status.Conditions.Has(condition.Drill, n.Name)
		others = append(others, peer{name: n.Name, addr: addr, gossip: gossip, isSilent: isSilent})
	}
	return others
}

// addressesOf returns where a node is reached. cluster is invalid if the status does not say.
func (h Host) addressesOf(n api.NodeStatus) (cluster, gossip netip.AddrPort) {
	cluster, _ = netip.ParseAddrPort(n.Address)
	gossip, err := netip.ParseAddrPort(n.Gossip)
	if err != nil { // The daemon is older than this vipctl.
		gossip = netip.AddrPortFrom(cluster.Addr(), uint16(h.File.GossipPort))
	}
	return cluster, gossip
}

// checkAll runs a check on all items concurrently, and returns the findings in the order of the items.
func checkAll[T any](items []T, check func(T) []Finding) (found []Finding) {
	for _, more := range loop.Parallel(items, check) {
		found = append(found, more...)
	}
	return found
}

// checkPeers connects to both TCP ports of every other node through each IP link, and tests the path MTU.
func (h Host) checkPeers(ctx context.Context) []Finding {
	ends := h.peerEnds()
	unreachable := checkAll(ends, func(n peer) []Finding {
		found := append(h.dial(ctx, n, n.addr), h.dial(ctx, n, n.gossip)...)
		if len(found) == 0 && n.isSilent {
			found = append(found, missingDatagrams(n))
		}
		return found
	})
	return append(unreachable, checkMTUs(ctx, ends)...)
}

// peerEnds returns the far ends of all IP links.
func (h Host) peerEnds() (ends []peer) {
	for _, n := range h.others() {
		ends = append(ends, h.linksTo(n)...)
	}
	return ends
}

// linksTo returns a peer once for each IP link to it, with the addresses of that link.
func (h Host) linksTo(n peer) (ends []peer) {
	for _, l := range h.Status.Links {
		from, _ := netip.ParseAddr(l.Local) // The ends of a frame link are no IP addresses.
		to, _ := netip.ParseAddr(l.Remote)
		if l.Peer == n.name && from.IsValid() && to.IsValid() {
			ends = append(ends, peer{
				name: n.name, from: from, addr: netip.AddrPortFrom(to, n.addr.Port()), gossip: netip.AddrPortFrom(to, n.gossip.Port()),
				isSilent: n.isSilent || (!l.Up && h.Status.Conditions.Has(condition.LinkDown, h.Status.Node)),
			})
		}
	}
	if len(ends) == 0 && len(h.File.Listen) > 0 {
		n.from = mesh.SourceFor(platform.HostNetwork(slog.New(slog.DiscardHandler)), h.File.Listen, n.addr.Addr())
		ends = append(ends, n)
	}
	return ends
}

// missingDatagrams returns the finding for a peer that accepts connections, but is silent over UDP. The kernel accepts
// connections for a daemon that hangs, too.
func missingDatagrams(n peer) Finding {
	return Finding{
		Severity: Problem,
		About:    "peer",
		Text: fmt.Sprintf("%s accepts TCP connections, but no UDP packets arrive from it: "+
			"probably a firewall drops them, or its daemon hangs", n.name),
		Remedy: fmt.Sprintf("allow UDP port %d (gossip_port) in both directions, also in firewalls between the hosts, "+
			"and run vipctl doctor on %s", n.gossip.Port(), n.name),
	}
}

// dial reports a port of a peer that does not accept connections.
func (h Host) dial(ctx context.Context, n peer, addr netip.AddrPort) []Finding {
	d := net.Dialer{Timeout: dialTimeout, LocalAddr: &net.TCPAddr{IP: n.from.AsSlice()}}
	conn, err := d.DialContext(ctx, "tcp", addr.String())
	if err == nil {
		conn.Close()
		return nil
	}
	f := Finding{Severity: Problem, About: "peer"}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		f.Text = fmt.Sprintf("%s refuses connections at %s: vipd is not running there, or a firewall rejects them",
			n.name, addr)
		f.Remedy = "on " + n.name + ": systemctl start vipd; vipctl doctor"
	case os.IsTimeout(err), errors.Is(err, syscall.EHOSTUNREACH):
		f.Text = fmt.Sprintf("%s cannot be reached at %s: it is down, or a firewall drops the packets, "+
			"or the link to that address has failed", n.name, addr)
		f.Remedy = fmt.Sprintf("run vipctl doctor on %s to check its firewall; firewalls between the hosts must "+
			"allow TCP and UDP port %d and TCP port %d", n.name, n.gossip.Port(), n.addr.Port())
	default:
		f.Text = fmt.Sprintf("%s cannot be reached at %s: %v", n.name, addr, err)
		f.Remedy = "ip route get " + addr.Addr().String()
	}
	return []Finding{f}
}

// linkOf returns the interface that has ip, or nil if there is none.
func linkOf(ip netip.Addr) *net.Interface {
	links, _ := net.Interfaces()
	for _, l := range links {
		addrs, _ := l.Addrs()
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr() == ip {
				return &l
			}
		}
	}
	return nil
}
