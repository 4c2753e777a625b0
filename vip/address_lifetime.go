package vip

import (
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Lifetime is how long the kernel keeps an address after the last Refresh. It makes a dead daemon's addresses expire.
const Lifetime = time.Minute

// Refresh renews the full lifetime of every address of this Host that still exists, without disturbing its use. Call it
// several times per Lifetime. It does not restore addresses that another program removed; Set does.
func (h *Host) Refresh() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.added) == 0 {
		return nil
	}
	w, err := h.observe()
	if err != nil {
		return err
	}
	return h.renew(w, func(observed, change) bool { return true })
}

// renew gives the chosen addresses of this Host their full lifetime, and the flags and metric that they should have
// now.
func (h *Host) renew(w snapshot, chosen func(now observed, then change) bool) error {
	others := w.routedByOthers()
	var changes []change
	for _, a := range w.have {
		c := w.withFlags(change{address: h.added[a.key], key: a.key}, others)
		if w.isOurs(a) && chosen(a, c) {
			changes = append(changes, c)
		}
	}
	h.promote(w, changes) // the kernel will remove the addresses if this daemon dies
	var failed []Failure
	replace := func(c change) *nl.NetlinkRequest { return putAddress(unix.NLM_F_REPLACE, c, h.valid) }
	for i, err := range h.change(changes, replace) {
		if err != nil {
			failed = append(failed, Failure{changes[i].address, err})
		}
	}
	return firstFailure("renew", failed)
}
