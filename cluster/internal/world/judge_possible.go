package world

import (
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// This file says what is possible in the world, from the state of its machines, cables and services and from the operator's
// orders. It reads nothing from inside a daemon. All functions need the world's mu.

// Shares of the frames that a cable loses.
const (
	unnoticeableLoss = 0.01 // to a client
	anyLoss          = 1
)

// couldHold reports whether a correct vipd could serve a group's clients from this host. It cannot count on clients or a
// quorum that it reaches only through a bad cable.
func (h *Host) couldHold(g *state.Group) bool { return h.couldHoldDespite(0, g) }

// mightSucceed reports whether the host might hold a group if its holder crashed. A service with roles would then make it the
// primary.
func (h *Host) mightSucceed(g *state.Group) bool {
	defer func(primary *Host) { h.world.primary = primary }(h.world.primary)
	h.world.primary = h
	return h.couldHoldDespite(anyLoss, g)
}

func (h *Host) couldHoldDespite(loss float64, g *state.Group) bool {
	o := h.world.orders
	isAllowed := g.Allows(&state.Node{Name: h.Name}) && !h.isWitness() && !o.drained[h.Name]
	isReady := h.runsVipd() && h.couldServe(g) && h.lossFor(g) <= max(loss, unnoticeableLoss)
	return isAllowed && isReady && (g.FallsBack() || h.reachesQuorum(g, loss))
}

// couldServe reports whether clients would be served if the host had the addresses of a group and of its `together` set.
func (h *Host) couldServe(g *state.Group) bool {
	return !slices.ContainsFunc(h.world.orders.setOf(g), func(member *state.Group) bool { return !h.worksFor(member) })
}

// worksFor reports whether the ports and the service of a group work on the host.
func (h *Host) worksFor(g *state.Group) bool {
	isCutOff := func(a state.Address) bool { return !h.ports[a.Interface].carriesVIPs() }
	return !slices.ContainsFunc(g.Addresses, isCutOff) && h.providesService(g)
}

// providesService reports whether the host has what a group's checks test. A group without checks has no service.
func (h *Host) providesService(g *state.Group) bool {
	return !slices.ContainsFunc(g.Checks, func(use state.CheckUse) bool {
		switch h.world.orders.checks[use.Name].About {
		case state.AboutOutside:
			return h.uplinkDown > 0
		case state.AboutRole:
			return h.serviceDown.Load() || h.world.primary != h
		}
		return h.serviceDown.Load()
	})
}

// lossFor returns the highest share of frames that the host loses on a network of a group's set.
func (h *Host) lossFor(g *state.Group) (loss float64) {
	for _, member := range h.world.orders.setOf(g) {
		for _, a := range member.Addresses {
			loss = max(loss, h.ports[a.Interface].loss)
		}
	}
	return loss
}

func (h *Host) runsVipd() bool {
	return h.process != nil && !h.process.stopped && !h.world.orders.removed[h.Name]
}

// isMissing reports whether the host is a member whose daemon does not run.
func (h *Host) isMissing() bool { return !h.runsVipd() && !h.world.orders.removed[h.Name] }

// reachesQuorum reports whether the host exchanges datagrams with a majority of the members, on a network that they listen on or on
// that of a group. Such a majority contains one of the voters, whichever those are by default. Cables that lose more than
// maxLoss do not count.
func (h *Host) reachesQuorum(g *state.Group, maxLoss float64) bool {
	w := h.world
	members, reached := 0, 0
	for _, peer := range w.hosts {
		if w.orders.removed[peer.Name] {
			continue
		}
		members++
		connects := func(network string) bool {
			isClean := h == peer || max(h.ports[network].loss, peer.ports[network].loss) <= maxLoss
			return isClean && w.network.connects(network, h, peer) && w.network.connects(network, peer, h)
		}
		isConnected := connects(w.setup.clusterNetwork()) ||
			(!peer.isWitness() && (connects(g.Interface) || slices.ContainsFunc(h.links, connects)))
		if peer.runsVipd() && peer.remembersItsGrants() && isConnected && h.udpBlocked+peer.udpBlocked == 0 {
			reached++
		}
	}
	return 2*reached > members
}

// remembersItsGrants reports whether a running voter can know what it has granted. Until then, it must not grant anything.
func (h *Host) remembersItsGrants() bool {
	return !h.isRestored && time.Since(latest(h.process.startedAt, h.resumed)) > h.world.orders.longestLease
}
