package vip

import (
	"errors"
	"math"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Adopt makes this Host the owner of the addresses that its predecessor left in place: those that carry the mark and
// are among guarded, the addresses that the predecessor's fence guards. It changes nothing on the host.
func (h *Host) Adopt(guarded []netip.Addr) ([]Address, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	snap, err := h.observe()
	if err != nil {
		return nil, err
	}
	names := snap.names()
	var adopted []Address
	for _, a := range snap.have {
		if !a.marked() || !slices.Contains(guarded, a.prefix.Addr()) {
			continue
		}
		address := a.address(names[a.index])
		h.added[a.key] = address
		adopted = append(adopted, address)
	}
	return adopted, nil
}

// RemoveLeftovers removes the addresses that a killed predecessor left on this host: those that carry the mark and that
// this Host did not add. If the kernel does not store marks, they must also be among known, the addresses that the
// predecessor may have had. It returns those that are gone, and an error if any remains.
func (h *Host) RemoveLeftovers(known []netip.Addr) ([]Address, error) {
	leftovers, err := h.Leftovers(known)
	if err != nil {
		return nil, err
	}
	return leftovers.Remove()
}

// Leftovers are the addresses that another vipd process had on the host at some moment. An address that has been
// removed and added again since then is no longer among them.
type Leftovers struct {
	host    *Host
	created map[key]uint32
}

// Leftovers returns the addresses that [Host.RemoveLeftovers] would remove now.
func (h *Host) Leftovers(known []netip.Addr) (Leftovers, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	snap, err := h.observe()
	leftovers := Leftovers{host: h, created: map[key]uint32{}}
	for _, a := range snap.have {
		if a.isFromVipd(known) && !snap.isOurs(a) {
			leftovers.created[a.key] = a.created
		}
	}
	return leftovers, err
}

// Len returns the number of addresses.
func (l Leftovers) Len() int { return len(l.created) }

// changes returns a change for each leftover that still exists.
func (l Leftovers) changes(snap snapshot) (changes []change) {
	names := snap.names()
	for _, a := range snap.have {
		if created, ok := l.created[a.key]; ok && created == a.created {
			changes = append(changes, change{address: a.address(names[a.index]), key: a.key, flags: a.flags})
		}
	}
	return changes
}

// Remove removes the addresses. It returns those that are gone, and an error if any remains.
func (l Leftovers) Remove() ([]Address, error) {
	h := l.host
	h.mu.Lock()
	defer h.mu.Unlock()
	snap, err := h.observe()
	if err != nil {
		return nil, err
	}
	outcome, _, err := h.converge(snap, func(snap snapshot) plan { return plan{remove: l.changes(snap)} })
	return outcome.Removed, errors.Join(err, firstFailure("remove leftover", outcome.Failed))
}

// ExpireAfter makes the kernel remove the addresses after d, rounded up to whole seconds, unless a Host adopts and
// refreshes them first. d must be positive, and is limited to [Lifetime].
func (l Leftovers) ExpireAfter(d time.Duration) error {
	h := l.host
	h.mu.Lock()
	defer h.mu.Unlock()
	snap, err := h.observe()
	if err != nil {
		return err
	}
	others := snap.routedByOthers()
	changes := l.changes(snap)
	for i, c := range changes {
		c.address.NoPrefixRoute = c.flags&unix.IFA_F_NOPREFIXROUTE != 0
		changes[i] = snap.withFlags(c, others)
	}
	seconds := uint32(math.Ceil(min(d, Lifetime).Seconds()))
	return h.replace(snap, changes, func(change) uint32 { return seconds })
}
