package world

import (
	"net/netip"
	"time"
)

// change applies a change to a host and then checks for split brain. The caller holds mu.
func (w *World) change(h *Host, do func()) {
	before := w.answered(h)
	do()
	after := w.answered(h)
	for i, ip := range w.addresses() {
		switch {
		case after[i] && !before[i]:
			w.note("%s answers for %s", h.Name, ip)
			for _, other := range w.hosts {
				if other != h && other.answers(ip) {
					w.clash(other, h, ip)
				}
			}
		case before[i] && !after[i]:
			w.note("%s no longer answers for %s", h.Name, ip)
		}
	}
}

// clash handles two hosts that serve the same address. The caller holds mu.
func (w *World) clash(a, b *Host, ip netip.Addr) {
	// A machine that was paused may use the rest of its lease, because it cannot detect that the lease is over.
	excused := w.lease - min(time.Since(a.resumed), time.Since(b.resumed))
	if excused <= 0 {
		w.fail("%s and %s answer for %s", a.Name, b.Name, ip)
		return
	}
	w.note("%s and %s answer for %s, since one of them was paused", a.Name, b.Name, ip)
	w.after(excused, func() {
		if a.answers(ip) && b.answers(ip) {
			w.clash(a, b, ip)
		}
	})
}

func (w *World) answered(h *Host) []bool {
	var all []bool
	for _, ip := range w.addresses() {
		all = append(all, h.answers(ip))
	}
	return all
}
