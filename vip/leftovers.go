package vip

import (
	"errors"
	"net/netip"
	"slices"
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
	h.mu.Lock()
	defer h.mu.Unlock()
	snap, err := h.observe()
	if err != nil {
		return nil, err
	}
	outcome, _, err := h.converge(snap, func(snap snapshot) (p plan) {
		names := snap.names()
		for _, a := range snap.have {
			isFromVipd := a.proto == mark || (a.marked() && slices.Contains(known, a.prefix.Addr()))
			if isFromVipd && !snap.isOurs(a) {
				p.remove = append(p.remove, change{address: a.address(names[a.index]), key: a.key, flags: a.flags})
			}
		}
		return p
	})
	return outcome.Removed, errors.Join(err, firstFailure("remove leftover", outcome.Failed))
}
