package probe

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"

	"vipd/cluster/control/health"
	"vipd/cluster/core/link"
	"vipd/cluster/core/state"
)

// maxFrameLinks is how many frame links a node has to one peer. Every datagram takes each of them, and a router may have a
// hundred VLANs on one cable.
const maxFrameLinks = 3

// frameLinks are the networks of virtual IPs through which this node also renews its lease, so that those addresses do not depend
// on the cluster's network. They follow the hellos, so a node that has to stay quiet has none.
type frameLinks struct {
	interfaces map[string]bool // see [health.Report.Frames]
	// receiving also has the interfaces without hellos on which the node needs frames. A daemon that starts sends no hellos before
	// it has a peer's report, and that report may have no other way.
	receiving []string
	neighbors []link.Neighbor
}

func (f frameLinks) equal(other frameLinks) bool {
	return maps.Equal(f.interfaces, other.interfaces) && slices.Equal(f.receiving, other.receiving) &&
		slices.Equal(f.neighbors, other.neighbors)
}

// chooseFrameLinks returns the frame links of a node that listens on the given addresses. Two hosts need one on each network that
// does not have an address of both.
func chooseFrameLinks(cluster health.Cluster, listen []netip.Addr, ports map[string]*port) frameLinks {
	chosen := frameLinks{interfaces: map[string]bool{}}
	byPeer := map[string][]link.Neighbor{}
	for iface := range ports {
		if !hasLocalGroup(cluster.State, iface) {
			continue
		}
		isNeeded := needsFrames(cluster, listen, iface)
		if isNeeded {
			chosen.interfaces[iface] = true
		}
		for peer, report := range cluster.Reports() {
			peerNeeds, receives := report.Frames[iface]
			if !receives || (!isNeeded && !peerNeeds) || peer == cluster.Self || cluster.State.Nodes[peer] == nil {
				continue
			}
			if mac, _ := net.ParseMAC(report.InterfaceMACs[iface]); len(mac) == 6 {
				chosen.interfaces[iface] = isNeeded
				byPeer[peer] = append(byPeer[peer], link.Neighbor{Name: peer, Interface: iface, MAC: [6]byte(mac)})
			}
		}
	}
	for _, peer := range slices.Sorted(maps.Keys(byPeer)) {
		chosen.neighbors = append(chosen.neighbors, bestOf(byPeer[peer], ports)...)
	}
	for _, iface := range slices.Sorted(maps.Keys(cluster.Own().Interfaces)) {
		_, isChosen := chosen.interfaces[iface]
		if isChosen || (wantsHellos(cluster, iface) && hasLocalGroup(cluster.State, iface) && needsFrames(cluster, listen, iface)) {
			chosen.receiving = append(chosen.receiving, iface)
		}
	}
	return chosen
}

// needsFrames reports whether this node listens on no network of an interface.
func needsFrames(cluster health.Cluster, listen []netip.Addr, iface string) bool {
	return !slices.ContainsFunc(cluster.Own().Networks[iface], func(network netip.Prefix) bool {
		return slices.ContainsFunc(listen, network.Contains)
	})
}

// bestOf returns at most maxFrameLinks of the links to one peer. It prefers those on which the peer's hellos arrive in time.
func bestOf(links []link.Neighbor, ports map[string]*port) []link.Neighbor {
	byName := func(a, b link.Neighbor) int { return cmp.Compare(a.Interface, b.Interface) }
	doubt := func(n link.Neighbor) int {
		if p := ports[n.Interface]; slices.Contains(p.late, n.Name) || slices.Contains(p.missing, n.Name) {
			return 1
		}
		return 0
	}
	slices.SortFunc(links, func(a, b link.Neighbor) int { return cmp.Or(doubt(a)-doubt(b), byName(a, b)) })
	return slices.SortedFunc(slices.Values(links[:min(len(links), maxFrameLinks)]), byName)
}

// hasLocalGroup reports whether an interface has a group whose clients find it by ARP or neighbour discovery. A cloud's network
// passes no other frames, and a routed group has no network of its own.
func hasLocalGroup(view *state.State, iface string) bool {
	return slices.ContainsFunc(view.Catalog().ByInterface[iface], func(ip netip.Addr) bool {
		g := view.GroupOf(ip)
		return g.Attach == nil && !g.Routed
	})
}

// updateFrameLinks tells the core about the frame links if they have changed. After a failure, the next step tries again.
func (s *Segment) updateFrameLinks(cluster health.Cluster) {
	chosen := chooseFrameLinks(cluster, s.opts.Listen, s.ports)
	if chosen.equal(s.frames) && !s.framesFailed {
		return
	}
	err := s.opts.UseFrames(chosen.receiving, chosen.neighbors)
	if err != nil && !s.framesFailed {
		s.opts.Log.Warn("cannot renew leases through a network of the virtual IPs", "error", err)
	}
	s.frames, s.framesFailed = chosen, err != nil
}
