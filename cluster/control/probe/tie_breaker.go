package probe

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// breakTie probes hosts outside the cluster through a port, and compares the result with those of the peers.
func (s *Segment) breakTie(ctx context.Context, now time.Time, cluster health.Cluster, p *port) {
	reports := cluster.Current()
	unheard := unheardStandbys(cluster, p.iface)
	maps.DeleteFunc(reports, func(peer string, _ health.Report) bool { return slices.Contains(unheard, peer) })
	peers := peerTests(cluster.State, reports, s.opts.Node, p.iface)
	if !p.isSuspect() && !p.tie.isDue(now, peers) {
		return
	}
	if !p.tie.test.Reached {
		p.tie.remember(s.neighbors(cluster, p.iface))
	}
	p.tie.record(now, s.firstToReply(ctx, cluster, p.iface, p.tie.targets(peers)))

	peerIsConnected := slices.ContainsFunc(peers, func(test health.NeighborTest) bool { return test.Reached })
	confirmation := confirmationTime(cluster.State.Profile)
	strike := func() { p.strike(p.tie.suspectSince(now, confirmation), confirmation) }
	switch {
	case p.tie.purpose == forPeer:
	case p.tie.test.Reached:
		p.markWorking(now)
	case peerIsConnected || isMissedByMainPart(cluster.State, reports, s.opts.Node, p.iface):
		strike()
	case len(peers) == 0 && len(unheard) > 0 && len(p.tie.neighbors) > 0:
		strike() // This holder has lost its clients, and the standby cannot say whether it has too.
	default:
		p.strikes = 0 // no node reaches a neighbour, so the whole network may be down
		p.tie.wasShared = p.tie.wasShared || len(peers) > 0
	}
}

// hasPeerInDoubt reports whether a peer on an interface reaches no neighbour, and does not know yet whether its port is at fault.
func hasPeerInDoubt(cluster health.Cluster, iface string) bool {
	for peer, report := range cluster.Reports() {
		test, isTied := report.NeighborTests[iface]
		_, isIsolated := report.IsolatedOn[iface]
		if isTied && !test.Reached && !isIsolated && peer != cluster.Self && cluster.IsCurrent(peer) {
			return true
		}
	}
	return false
}

// unheardStandbys returns the hosts that are next in line for this node's groups on an interface, and that another voter hears
// although this node does not.
func unheardStandbys(cluster health.Cluster, iface string) (peers []string) {
	view, own := cluster.State, cluster.Own()
	for _, peer := range own.UDPUnreachable {
		hears := func(voter string) bool {
			report := cluster.Report(voter)
			isHeard := cluster.IsCurrent(voter) && !slices.Contains(own.UDPUnreachable, voter)
			return isHeard && report.Applied <= view.Index && !slices.Contains(report.UDPUnreachable, peer)
		}
		awaitsPeer := func(group string) bool {
			return view.Groups[group].UsesInterface(iface) && view.Assignments[group].Place(peer) > 0
		}
		_, sendsHellos := cluster.Report(peer).MissingHellos[iface]
		if sendsHellos && slices.ContainsFunc(view.Voters.Names, hears) && slices.ContainsFunc(view.AssignedTo(cluster.Self), awaitsPeer) {
			peers = append(peers, peer)
		}
	}
	return peers
}

// isMissedByMainPart reports whether a peer that shares a group with self misses its hellos and sees no tie. That peer is in
// a main part, possibly with nodes whose reports do not reach this one.
func isMissedByMainPart(view *state.State, reports map[string]health.Report, self, iface string) bool {
	isIsolatedPeer := func(node string) bool {
		_, isIsolated := reports[node].IsolatedOn[iface]
		return isIsolated && node != self
	}
	for peer, report := range reports {
		_, isTied := report.NeighborTests[iface]
		// A peer that misses a working node as well may be the one that is cut off.
		missing := slices.DeleteFunc(slices.Clone(report.MissingHellos[iface]), isIsolatedPeer)
		missesOnlySelf := slices.Equal(missing, []string{self})
		if missesOnlySelf && !isTied && !isIsolatedPeer(peer) && view.Nodes[peer].Live() && shareGroup(view, iface, self, peer) {
			return true
		}
	}
	return false
}

// peerTests returns the neighbour tests of the live peers that share a group on iface with self. Other peers may be on
// a different network that merely has the same interface name.
func peerTests(view *state.State, reports map[string]health.Report, self, iface string) []health.NeighborTest {
	var tests []health.NeighborTest
	for _, peer := range slices.Sorted(maps.Keys(reports)) {
		test, tied := reports[peer].NeighborTests[iface]
		if tied && peer != self && view.Nodes[peer].Live() && shareGroup(view, iface, self, peer) {
			tests = append(tests, test)
		}
	}
	return tests
}

// shareGroup reports whether both nodes may hold some group that has an address on iface.
func shareGroup(view *state.State, iface, a, b string) bool {
	nodeA, nodeB := view.Nodes[a], view.Nodes[b]
	for _, group := range view.Groups {
		if group.UsesInterface(iface) && group.Allows(nodeA) && group.Allows(nodeB) {
			return true
		}
	}
	return false
}

// neighbors returns hosts that should reply on iface: the gateways, and then the hosts that have replied to this one most
// recently. On a holder, those are its clients.
func (s *Segment) neighbors(cluster health.Cluster, iface string) []netip.Addr {
	view, own := cluster.State, cluster.Own()
	var ips []netip.Addr
	for _, gateway := range own.Gateways {
		if slices.ContainsFunc(own.Networks[iface], func(network netip.Prefix) bool {
			return network.Contains(gateway)
		}) {
			ips = append(ips, gateway)
		}
	}
	recent, err := s.opts.Kernel.Neighbors(iface, s.insiders(cluster, iface))
	if err != nil {
		s.opts.Log.Debug("cannot read the neighbour table", "interface", iface, "error", err)
	}
	return slices.DeleteFunc(append(ips, recent...), func(ip netip.Addr) bool { return view.GroupOf(ip) != nil })
}

// firstToReply probes all targets once, and returns the first one for which an outsider replies. It returns the zero Addr if
// there is none.
func (s *Segment) firstToReply(ctx context.Context, cluster health.Cluster, iface string, targets []netip.Addr) netip.Addr {
	replies := map[netip.Addr]net.HardwareAddr{}
	// A dead port makes each family wait for the timeout, which would delay the verdict if they took turns.
	for _, ofFamily := range loop.Parallel(byFamily(targets), func(family []netip.Addr) map[netip.Addr]net.HardwareAddr {
		found, err := s.opts.Kernel.Resolve(ctx, iface, family, cluster.State.VirtualAddresses(), replyTimeout)
		if err != nil {
			s.opts.Log.Debug("cannot probe neighbours", "interface", iface, "error", err)
		}
		return found
	}) {
		maps.Copy(replies, ofFamily)
	}
	if len(replies) == 0 {
		return netip.Addr{}
	}
	isInsider := s.insiders(cluster, iface)
	for _, ip := range targets {
		if mac := replies[ip]; mac != nil && !isInsider(mac) {
			return ip
		}
	}
	return netip.Addr{}
}

// insiders returns a function that recognizes the hosts whose reply proves nothing about a port: the members, and this host's
// guests. The members probe each other, so they would also crowd the clients out of the list of recent neighbours.
func (s *Segment) insiders(cluster health.Cluster, iface string) (isInsider func(net.HardwareAddr) bool) {
	isGuest, err := s.opts.Links.Guests(iface)
	if err != nil {
		s.opts.Log.Debug("cannot tell guests from other neighbours", "interface", iface, "error", err)
	}
	members := cluster.MACs()
	return func(mac net.HardwareAddr) bool { return health.ContainsMAC(members, mac) || isGuest(mac) }
}
