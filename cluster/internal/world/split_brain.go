package world

import (
	"net/netip"
	"slices"
	"time"
)

// change applies a change to a host, and then checks for split brain. The caller holds mu.
func (w *World) change(h *Host, do func()) {
	served := w.eachAddress(h.serves)
	occupied := w.eachAddress(h.occupies)
	w.observe()
	do()
	w.observe()
	for i, ip := range w.addresses() {
		switch serves := h.serves(ip); {
		case serves && !served[i]:
			w.note("%s serves %s", h.Name, ip)
		case served[i] && !serves:
			w.note("%s no longer serves %s", h.Name, ip)
		}
		if occupied[i] || !h.occupies(ip) || w.fallsBack(ip) {
			continue
		}
		for _, other := range w.hosts {
			if other != h && other.occupies(ip) {
				w.splitBrain(other, h, ip)
			}
		}
	}
}

// splitBrain fails the scenario because two hosts serve the same address, would serve it through NAT, or run its
// unit or its prepare or release script. The caller holds mu.
//
// There are two exceptions. A machine that has just been resumed may use the rest of its lease, because its clock stood
// still and cannot tell that the lease has expired. And right after a firewall was flushed, nothing blocks the addresses that
// the host had at that moment.
func (w *World) splitBrain(a, b *Host, ip netip.Addr) {
	grace := time.Until(latest(a.resumed.Add(w.maxLease), b.resumed.Add(w.maxLease), a.exposedUntil[ip], b.exposedUntil[ip]))
	if grace <= 0 {
		w.fail("split brain: %s and %s serve %s or run its hooks or its unit", a.Name, b.Name, ip)
		return
	}
	w.note("tolerated split brain: %s and %s serve %s, because of a pause or a flushed firewall", a.Name, b.Name, ip)
	w.after(grace, func() {
		if a.occupies(ip) && b.occupies(ip) {
			w.splitBrain(a, b, ip)
		}
	})
}

// fallsBack reports whether the operator has given up the first guarantee for an address, with `on_quorum_loss: vrrp`. The
// caller holds mu.
func (w *World) fallsBack(ip netip.Addr) bool {
	for _, g := range w.orders.groups {
		if g.FallsBack() && slices.Contains(g.IPs(), ip) {
			return true
		}
	}
	return false
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// killTime is how long a script may outlive its daemon's discovery that the lease is lost.
const killTime = time.Millisecond

// checkHooksAreKilled fails the scenario if a script that relies on the lease keeps running although the daemon knows that
// the lease is lost. The exception for a resumed machine does not excuse that. The caller holds the world's mu.
func (h *Host) checkHooksAreKilled() {
	for _, run := range h.hooks {
		h.world.after(killTime, func() {
			if run.leased && slices.Contains(h.hooks, run) && !h.isPaused() {
				h.world.fail("%s runs a script for %v, although it knows that it has lost its lease", h.Name, run.addresses)
			}
		})
	}
}

// restoreTime is how long a running daemon may take to restore its fence.
const restoreTime = 10 * time.Millisecond

// recordFlush tolerates split brain on the host's current addresses until restoreTime has passed. An address that the daemon
// adds later needs a lease, with or without a fence. The caller holds the world's mu.
func (h *Host) recordFlush() {
	h.exposedUntil = map[netip.Addr]time.Time{}
	for _, address := range h.addresses {
		h.exposedUntil[address.Prefix.Addr()] = time.Now().Add(restoreTime)
	}
}

// eachAddress returns the result of test for the address of each group.
func (w *World) eachAddress(test func(netip.Addr) bool) []bool {
	var all []bool
	for _, ip := range w.addresses() {
		all = append(all, test(ip))
	}
	return all
}
