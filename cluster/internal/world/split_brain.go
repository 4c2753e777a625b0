package world

import (
	"net/netip"
	"time"
)

// change applies a change to a host, and then checks for split brain. The caller holds mu.
func (w *World) change(h *Host, do func()) {
	before := w.served(h)
	do()
	after := w.served(h)
	for i, ip := range w.addresses() {
		switch {
		case after[i] && !before[i]:
			w.note("%s serves %s", h.Name, ip)
			for _, other := range w.hosts {
				if other != h && other.serves(ip) {
					w.splitBrain(other, h, ip)
				}
			}
		case before[i] && !after[i]:
			w.note("%s no longer serves %s", h.Name, ip)
			w.recordInterruption(h, ip)
		}
	}
}

// splitBrain fails the scenario because two hosts serve the same address. The caller holds mu.
//
// The one exception is a machine that has just been resumed. It may use the rest of its lease, because its clock stood
// still and cannot tell that the lease has expired.
func (w *World) splitBrain(a, b *Host, ip netip.Addr) {
	grace := w.maxLease - min(time.Since(a.resumed), time.Since(b.resumed))
	if grace <= 0 {
		w.violate("split brain: %s and %s serve %s", a.Name, b.Name, ip)
		return
	}
	w.note("tolerated split brain: %s and %s serve %s, because one of them was paused", a.Name, b.Name, ip)
	w.after(grace, func() {
		if a.serves(ip) && b.serves(ip) {
			w.splitBrain(a, b, ip)
		}
	})
}

// served reports for each group whether a host serves it. The caller holds mu.
func (w *World) served(h *Host) []bool {
	var all []bool
	for _, ip := range w.addresses() {
		all = append(all, h.serves(ip))
	}
	return all
}
