package world

import (
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// This file says which hosts could serve a group, from the state of machines, cables and services and from the operator's orders.
// All functions need the world's mu.

// Shares of the frames that a cable loses.
const (
	noLoss           = 0
	unnoticeableLoss = 0.01 // to a client
	anyLoss          = 1
)

// isEligible reports whether a correct vipd could serve a group from this host now. It cannot count on a bad cable.
func (h *Host) isEligible(g *state.Group) bool {
	return h.isWorking(g) && every(h.world.orders.setOf(g), h.hasRoleFor) && h.lossFor(g) <= unnoticeableLoss &&
		((g.FallsBack() && h.hasRunForALease()) || h.reachesQuorum(g, noLoss))
}

// mightTakeOver reports whether the host might take a group over, even if it has a bad cable or has yet to become the primary.
func (h *Host) mightTakeOver(g *state.Group) bool {
	return h.isWorking(g) && (g.FallsBack() || h.reachesQuorum(g, anyLoss))
}

// isWorking reports whether the host may hold a group, and has the ports and services for the group's whole `together` set.
func (h *Host) isWorking(g *state.Group) bool {
	orders := h.world.orders
	isAllowed := g.Allows(&state.Node{Name: h.Name}) && !h.isWitness() && !orders.drained[h.Name]
	return isAllowed && h.runsVipd() && every(orders.setOf(g), h.hasPortsFor) && every(orders.setOf(g), h.hasServiceFor)
}

// reachesQuorum reports whether the host exchanges datagrams with a majority of the members. That includes a majority of the
// default voters. Cables that lose more than maxLoss do not count.
func (h *Host) reachesQuorum(g *state.Group, maxLoss float64) bool {
	w := h.world
	members, reached := 0, 0
	for _, peer := range w.hosts {
		if w.orders.removed[peer.Name] {
			continue
		}
		members++
		connects := func(network string) bool { return w.network.carriesDatagrams(network, h, peer, maxLoss) }
		// Hosts also use their other links and the group's network. A witness has neither.
		isConnected := connects(w.setup.clusterNetwork()) ||
			(!peer.isWitness() && (connects(g.Interface) || slices.ContainsFunc(h.links, connects)))
		if isConnected && peer.hasRunForALease() && !peer.isRestored {
			reached++
		}
	}
	return 2*reached > members
}

// hasRunForALease reports whether a node can know who may be serving. After a start or a pause, that takes a lease.
func (h *Host) hasRunForALease() bool {
	return h.runsVipd() && time.Since(latest(h.process.startedAt, h.resumed)) > h.world.orders.longestLease
}

func every[T any](all []T, isTrue func(T) bool) bool {
	return !slices.ContainsFunc(all, func(one T) bool { return !isTrue(one) })
}
