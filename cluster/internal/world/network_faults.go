package world

import (
	"net/netip"
	"strings"
	"time"
)

// The methods in this file begin a fault of the network, and return a function that ends it. Faults may overlap.

// Isolate partitions a host from all others.
func (w *World) Isolate(h *Host) (repair func()) { return w.Partition(w.Hosts(h), []*Host{h}) }

// CutPath drops all packets between two hosts.
func (w *World) CutPath(a, b *Host) (repair func()) { return w.Partition([]*Host{a}, []*Host{b}) }

// Partition drops all packets between two sets of hosts.
func (w *World) Partition(a, b []*Host) (repair func()) {
	return w.cut(append(routes(a, b), routes(b, a)...), names(a)+" <-> "+names(b))
}

// CutDirection drops the packets from some hosts to others. The opposite direction keeps working.
func (w *World) CutDirection(from, to []*Host) (repair func()) {
	return w.cut(routes(from, to), names(from)+" -> "+names(to))
}

func (w *World) cut(routes []route, description string) (repair func()) {
	var cuts map[route]int
	count := func(delta int) {
		for _, r := range routes {
			cuts[r] += delta
		}
	}
	w.fault(func() {
		cuts = w.network.cuts // repairNetwork replaces the map, so that a later repair has no effect
		count(1)
	}, "cut: %s", description)
	return func() { w.fault(func() { count(-1) }, "repaired: %s", description) }
}

// BlockTCP blocks all of a host's TCP connections, so that it cannot follow the Raft log. Datagrams, including lease
// renewals, still arrive.
func (w *World) BlockTCP(h *Host) (repair func()) {
	return w.countedFault(&h.tcpBlocked, "TCP is blocked on "+h.Name)
}

// BlockNewConnections makes a host's firewall drop new connections to it. Established ones and datagrams pass.
func (w *World) BlockNewConnections(h *Host) (repair func()) {
	return w.countedFault(&h.connectBlocked, "new connections to "+h.Name+" are blocked")
}

// BlockUDP drops all datagrams to a host, as a full receive buffer would. Connections keep working.
func (w *World) BlockUDP(h *Host) (repair func()) {
	return w.countedFault(&h.udpBlocked, "UDP to "+h.Name+" is blocked")
}

// BlockFragments makes a host's firewall drop the datagrams to it that do not fit into one frame.
func (w *World) BlockFragments(h *Host) (repair func()) {
	return w.countedFault(&h.fragmentsBlocked, "IP fragments to "+h.Name+" are blocked")
}

// countedFault begins a fault of which several may be active at once. active is their number.
func (w *World) countedFault(active *int, description string) (repair func()) {
	w.fault(func() { *active++ }, "fault: %s", description)
	return func() { w.fault(func() { *active-- }, "repaired: %s", description) }
}

// Delay delays the packets from some hosts to others.
func (w *World) Delay(from, to []*Host, delay time.Duration) (repair func()) {
	set := func(delay time.Duration) {
		w.fault(func() {
			for _, r := range routes(from, to) {
				w.network.delays[r] = delay
			}
		}, "delay: %s -> %s by %v", names(from), names(to), delay)
	}
	set(delay)
	return func() { set(0) }
}

// Renumber gives the witness another public address and updates its host name, as with dynamic DNS. Other nodes cannot
// reach the witness until they have resolved the name again.
func (w *World) Renumber(address string) {
	w.fault(func() { w.network.witnessAddress = netip.MustParseAddr(address) }, "the witness moves to %s", address)
}

// Degrade changes the quality of all links.
func (w *World) Degrade(quality LinkQuality) (repair func()) {
	w.setQuality(quality)
	return func() { w.setQuality(healthyLink) }
}

func (w *World) setQuality(quality LinkQuality) {
	w.fault(func() { w.network.quality = quality }, "link quality: %+v", quality)
}

// repairNetwork ends all faults of the network.
func (w *World) repairNetwork() {
	w.fault(func() {
		w.network.quality = healthyLink
		w.network.cuts = map[route]int{}
		clear(w.network.delays)
		for _, h := range w.hosts {
			h.tcpBlocked = 0
			h.connectBlocked = 0
			h.udpBlocked = 0
			h.fragmentsBlocked = 0
			h.ports = healthyPorts()
			h.notifyWatchers()
		}
	}, "the network is repaired")
}

func routes(from, to []*Host) []route {
	var all []route
	for _, a := range from {
		for _, b := range to {
			all = append(all, route{a.ip, b.ip})
		}
	}
	return all
}

func names(hosts []*Host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, ",")
}
