package world

import (
	"net/netip"
	"time"
)

// change applies a change to a host, and then checks for split brain. The caller holds mu.
func (w *World) change(h *Host, do func()) {
	served := w.eachAddress(h.serves)
	occupied := w.eachAddress(h.occupies)
	do()
	for i, ip := range w.addresses() {
		switch serves := h.serves(ip); {
		case serves && !served[i]:
			w.note("%s serves %s", h.Name, ip)
		case served[i] && !serves:
			w.note("%s no longer serves %s", h.Name, ip)
			w.recordInterruption(h, ip)
		}
		if occupied[i] || !h.occupies(ip) {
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
// prepare or release script. The caller holds mu.
//
// The one exception is a machine that has just been resumed. It may use the rest of its lease, because its clock stood
// still and cannot tell that the lease has expired.
func (w *World) splitBrain(a, b *Host, ip netip.Addr) {
	grace := w.maxLease - min(time.Since(a.resumed), time.Since(b.resumed))
	if grace <= 0 {
		w.violate("split brain: %s and %s serve %s or run its hooks", a.Name, b.Name, ip)
		return
	}
	w.note("tolerated split brain: %s and %s serve %s, because one of them was paused", a.Name, b.Name, ip)
	w.after(grace, func() {
		if a.occupies(ip) && b.occupies(ip) {
			w.splitBrain(a, b, ip)
		}
	})
}

// eachAddress returns the result of test for the address of each group.
func (w *World) eachAddress(test func(netip.Addr) bool) []bool {
	var all []bool
	for _, ip := range w.addresses() {
		all = append(all, test(ip))
	}
	return all
}
