package vip

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

var (
	errStillPresent = errors.New("still present after it was removed")
	errMissing      = errors.New("missing after it was added")
)

// converge executes a plan, reads back the addresses, and plans again: whatever is still to be done has failed. It also
// returns the new state of the host.
func (h *Host) converge(snap snapshot, makePlan func(snapshot) plan) (Outcome, snapshot, error) {
	p := makePlan(snap)
	if p.empty() {
		return h.outcome(p, p, nil), snap, nil
	}
	rejected := h.execute(snap, p)
	have, err := h.addresses()
	if err != nil {
		return Outcome{}, snap, fmt.Errorf("read back: %w", err)
	}
	snap.have = have
	return h.outcome(p, makePlan(snap), rejected), snap, nil
}

// outcome compares a plan with what remains to be done after executing it. rejected contains the kernel's errors.
func (h *Host) outcome(p, remaining plan, rejected map[key]error) Outcome {
	out := Outcome{Failed: remaining.failed}
	missing := keysOf(remaining.add)
	stuck := keysOf(remaining.remove)
	for _, c := range p.add {
		if !missing[c.key] {
			out.Added = append(out.Added, c.address)
		}
	}
	for _, c := range p.remove {
		if !stuck[c.key] {
			out.Removed = append(out.Removed, c.address)
		}
	}
	for _, c := range remaining.add {
		out.Failed = append(out.Failed, Failure{c.address, cmp.Or(rejected[c.key], errMissing)})
	}
	for _, c := range remaining.remove {
		out.Failed = append(out.Failed, Failure{c.address, cmp.Or(rejected[c.key], errStillPresent)})
	}
	for _, c := range remaining.wanted {
		if missing[c.key] {
			continue
		}
		if _, ours := h.added[c.key]; ours {
			h.added[c.key] = c.address // properties that are not read back may have changed
		}
		out.Present = append(out.Present, c.key.prefix.Addr())
	}
	return out
}

func keysOf(changes []change) map[key]bool {
	keys := make(map[key]bool, len(changes))
	for _, c := range changes {
		keys[c.key] = true
	}
	return keys
}

// execute carries out a plan, and returns the kernel's errors. Whether it succeeded is known only after the addresses
// have been read back.
func (h *Host) execute(snap snapshot, p plan) map[key]error {
	h.enablePromotion(snap, p.remove, p.add)
	// When the kernel removes the primary address of a subnet, it promotes another and updates the routes of all
	// others. For thousands of addresses in sequence that takes a minute, during which the kernel blocks all network
	// changes. So the primary ones come last.
	slices.SortStableFunc(p.remove, func(a, b change) int {
		return int(b.flags&unix.IFA_F_SECONDARY) - int(a.flags&unix.IFA_F_SECONDARY)
	})
	// The kernel removes the connected route of an IPv6 subnet only along with an address of unlimited lifetime.
	withRoute := slices.DeleteFunc(slices.Clone(p.remove), func(c change) bool { return !c.hasOwnRoute() })
	h.apply(withRoute, func(c change) *nl.NetlinkRequest {
		return putAddress(unix.NLM_F_REPLACE, c, forever)
	})
	rejected := map[key]error{}
	for i, err := range h.apply(p.remove, deleteAddress) {
		rejected[p.remove[i].key] = err
	}
	for i, err := range h.add(p.add) {
		k := p.add[i].key
		rejected[k] = cmp.Or(rejected[k], err)
	}
	return rejected
}

// add adds addresses. It records them first, because an address may exist even if the kernel's reply is lost.
func (h *Host) add(changes []change) []error {
	return h.apply(changes, func(c change) *nl.NetlinkRequest {
		h.added[c.key] = c.address
		return putAddress(unix.NLM_F_CREATE|unix.NLM_F_EXCL, c, h.valid)
	})
}

// apply sends one request for each change, and returns the kernel's errors in the same order.
func (h *Host) apply(changes []change, request func(change) *nl.NetlinkRequest) []error {
	requests := make([]*nl.NetlinkRequest, len(changes))
	for i, c := range changes {
		requests[i] = request(c)
	}
	return h.socket.Change(requests)
}

// enablePromotion enables promote_secondaries on the interfaces of changed IPv4 addresses, and reports whether it is
// now enabled on all of them. Without it, removing the first address of a subnet removes all others, the host's own
// included. Another program may have disabled it since an address was added, as `sysctl --system` does.
func (h *Host) enablePromotion(snap snapshot, changes ...[]change) bool {
	affected := map[uint32]bool{}
	for _, c := range slices.Concat(changes...) {
		affected[c.key.index] = affected[c.key.index] || c.key.prefix.Addr().Is4()
	}
	done := true
	for name, l := range snap.links {
		if l.promotes || !affected[uint32(l.Index)] {
			continue
		}
		request := promoteSecondaries(uint32(l.Index))
		if err := h.socket.Change([]*nl.NetlinkRequest{request})[0]; err != nil {
			done = false
			h.log.Warn("removing one address may also remove others of its subnet",
				"interface", name, "error", fmt.Errorf("set promote_secondaries: %w", err))
		}
	}
	return done
}
