package vip

import (
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Lifetime is how long the kernel keeps an address after the last Refresh. It makes a dead daemon's addresses expire.
const Lifetime = time.Minute

// prefixLifetime replaces Lifetime for an address whose prefix the host may advertise. Daemons such as dnsmasq copy the
// lifetime of the address into their router advertisements, which can be ten minutes apart (RFC 4861 section 6.2.1).
const prefixLifetime = 24 * time.Hour

// needsPrefixLifetime reports whether one of this Host's addresses should have prefixLifetime. An address without a
// mark never does, because only its short lifetime identifies it.
func (a observed) needsPrefixLifetime() bool {
	ip := a.prefix.Addr()
	isAdvertisable := ip.Is6() && !ip.IsLinkLocalUnicast() && !a.prefix.IsSingleIP()
	isDeprecated := a.flags&unix.IFA_F_DEPRECATED != 0
	return isAdvertisable && !isDeprecated && a.proto == mark
}

// needsRenewal reports whether one of this Host's addresses cannot wait for the next Refresh.
func (a observed) needsRenewal(wanted change) bool {
	// The host's own address, which provides the connected route, may have been removed or added.
	routeChanged := (a.flags^wanted.flags)&unix.IFA_F_NOPREFIXROUTE != 0
	// Addresses are added with the short lifetime, because only reading them back shows whether the kernel stores
	// marks.
	tooShort := a.needsPrefixLifetime() && a.valid <= uint32(Lifetime/time.Second)
	return routeChanged || tooShort
}

// Refresh renews the full lifetime of every address of this Host that still exists, without disturbing its use. Call it
// several times per Lifetime. It does not restore addresses that another program removed; Set does.
func (h *Host) Refresh() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.added) == 0 {
		return nil
	}
	snap, err := h.observe()
	if err != nil {
		return err
	}
	return h.renew(snap, func(observed, change) bool { return true })
}

// renew gives those addresses of this Host for which isDue returns true their full lifetime, and the flags and metric
// that they should have now.
func (h *Host) renew(snap snapshot, isDue func(have observed, want change) bool) error {
	others := snap.routedByOthers()
	var changes []change
	lifetimes := map[key]uint32{}
	for _, a := range snap.have {
		c := snap.withFlags(change{address: h.added[a.key], key: a.key}, others)
		if snap.isOurs(a) && isDue(a, c) {
			changes = append(changes, c)
			lifetimes[a.key] = h.valid
			if a.needsPrefixLifetime() {
				lifetimes[a.key] = uint32(prefixLifetime / time.Second)
			}
		}
	}
	return h.replace(snap, changes, func(c change) uint32 { return lifetimes[c.key] })
}

// replace updates existing addresses, and gives each a new lifetime in seconds.
func (h *Host) replace(snap snapshot, changes []change, lifetime func(change) uint32) error {
	h.enablePromotion(snap, changes) // the kernel will remove the addresses if this daemon dies
	var failed []Failure
	replace := func(c change) *nl.NetlinkRequest { return putAddress(unix.NLM_F_REPLACE, c, lifetime(c)) }
	for i, err := range h.apply(changes, replace) {
		if err != nil {
			failed = append(failed, Failure{changes[i].address, err})
		}
	}
	return firstFailure("renew", failed)
}
