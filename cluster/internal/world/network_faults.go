package world

import (
	"net/netip"
	"slices"
	"time"
)

// Each of these methods starts a fault of the network and returns a function that ends it. Faults may overlap.

// CutOff partitions a host from all others.
func (w *World) Isolate(h *Host) (mend func()) { return w.cut(w.Hosts(h), []*Host{h}, true) }

// CutPath cuts the connection between two hosts in both directions.
func (w *World) CutPath(a, b *Host) (mend func()) { return w.cut([]*Host{a}, []*Host{b}, true) }

// CutDirection cuts the connection from some hosts to others, but not in the other direction.
func (w *World) CutDirection(from, to []*Host) (mend func()) { return w.cut(from, to, false) }

// Deafen blocks a host's TCP connections, so that it learns no decisions. Datagrams, including renewals, still arrive.
func (w *World) BlockTCP(h *Host) (mend func()) {
	return w.strike(&h.tcpBlocked, h.Name+" learns nothing of what is decided", h.Name+" learns what is decided")
}

// Filter makes a host's packet filter drop new connections to it. Existing ones and datagrams pass.
func (w *World) BlockNewConnections(h *Host) (mend func()) {
	return w.strike(&h.connectBlocked, h.Name+" lets no new connections in", h.Name+" lets new connections in")
}

// LoseDatagrams drops all datagrams to a host, as with a full receive buffer. Connections work.
func (w *World) BlockUDP(h *Host) (mend func()) {
	return w.strike(&h.udpBlocked, h.Name+" receives no datagrams", h.Name+" receives datagrams")
}

// Unplug blackholes a host's port on the service network without taking its carrier away. The cluster uses another
// network.
func (w *World) Unplug(h *Host) (mend func()) {
	return w.strike(&h.unplugged, h.Name+"'s port on the clients' network passes nothing", h.Name+"'s port on the clients' network passes everything")
}

// PassOwnOnly makes a host's port on the service network drop all source addresses but its own, like port security.
func (w *World) FilterVIPs(h *Host) (mend func()) {
	return w.strike(&h.vipsFiltered, h.Name+"'s port on the clients' network passes only its own address", h.Name+"'s port on the clients' network passes all addresses")
}

// strike begins a fault and returns a function that ends it. count tracks how many such faults are active.
func (w *World) strike(count *int, begun, ended string) (mend func()) {
	change := func(what string, by int) {
		w.note("%s", what)
		w.mu.Lock()
		defer w.mu.Unlock()
		*count += by
	}
	change(begun, 1)
	return func() { change(ended, -1) }
}

func (w *World) cut(from, to []*Host, both bool) func() {
	var ways []route
	for _, a := range from {
		for _, b := range to {
			ways = append(ways, route{a.ip, b.ip})
			if both {
				ways = append(ways, route{b.ip, a.ip})
			}
		}
	}
	w.mu.Lock()
	cuts := w.network.cuts
	w.mu.Unlock()
	arrow := map[bool]string{true: "<->", false: "->"}[both]
	change := func(what string, by int) {
		w.note("%s: %s %s %s", what, names(from), arrow, names(to))
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, way := range ways {
			cuts[way] += by
		}
	}
	change("cut", 1)
	return func() { change("mended", -1) }
}

func names(hosts []*Host) string {
	text := ""
	for _, h := range hosts {
		text += h.Name
	}
	return text
}

// Slow delays packets from some hosts to others.
func (w *World) Delay(from, to []*Host, by time.Duration) (mend func()) {
	change := func(by time.Duration) {
		w.note("what %s sends to %s takes %v longer", names(from), names(to), by)
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, a := range from {
			for _, b := range to {
				w.network.delays[route{a.ip, b.ip}] = by
			}
		}
	}
	change(by)
	return func() { change(0) }
}

// Renumber gives the witness another public address and updates its host name, as with dynamic DNS.
func (w *World) Renumber(to string) {
	w.note("the witness has the address %s now", to)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.network.witnessAddress = netip.MustParseAddr(to)
}

// Weather changes the quality of the network.
func (w *World) Degrade(now LinkQuality) (mend func()) {
	before := w.setQuality(now)
	return func() { w.setQuality(before) }
}

func (w *World) setQuality(now LinkQuality) (before LinkQuality) {
	w.note("the network has %+v", now)
	w.mu.Lock()
	defer w.mu.Unlock()
	before, w.network.quality = w.network.quality, now
	return before
}

// mend ends all faults of the network.
func (w *World) repairNetwork() {
	w.setQuality(healthyLink)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.network.cuts = map[route]int{}
	clear(w.network.delays)
	for _, h := range w.hosts {
		h.tcpBlocked, h.connectBlocked, h.udpBlocked, h.unplugged, h.vipsFiltered = 0, 0, 0, 0, 0
	}
}

// hit counts a fault, and whether it affects a holder.
func (w *World) countFault(hosts ...*Host) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults++
	for _, h := range hosts {
		if slices.Contains(w.served(h), true) {
			w.holderFaults++
			return
		}
	}
}
