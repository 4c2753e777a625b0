// Package vip adds virtual IP addresses, routes and rules to this host and removes them. It observes the kernel's
// state, plans the difference with a pure function, executes the plan, and reads back the result. It also finds the
// host's own addresses. README.md describes which addresses it changes and which properties it gives them.
//
// [Netlink] is the rtnetlink client that the packages bond and vrrp share with this one.
package vip

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Host manages the virtual addresses that one daemon adds in its network namespace. Its methods may be called
// concurrently; they run one at a time.
type Host struct {
	log   *slog.Logger
	valid uint32 // lifetime in seconds

	mu     sync.Mutex
	socket *Netlink
	// added contains every address that this Host has added or adopted, as last wanted. Those that carry the mark are
	// ours.
	added map[key]Address

	noMarks bool // ignore the marks of addresses; tests use it to behave as on Linux before 5.18
}

// Open opens a socket in the network namespace of the calling thread. It starts no goroutine and changes nothing.
func Open(log *slog.Logger) (*Host, error) {
	s, err := openNetlink()
	if err != nil {
		return nil, err
	}
	return &Host{log: log, valid: uint32(Lifetime / time.Second), socket: s, added: map[key]Address{}}, nil
}

// Close closes the socket. The addresses stay; to remove them, call Set(nil) first.
func (h *Host) Close() error {
	h.socket.Close()
	return nil
}

// Interfaces returns the network interfaces of this host by name.
func (h *Host) Interfaces() (map[string]Interface, error) { return interfaces(h.socket) }

// Set makes the wanted addresses the only ones of this Host: it removes the others, adds the missing ones in the given
// order, and reads back the result. An address that cannot be added is a Failure in the Outcome and does not affect the
// others. After an error, the state of the host is unknown: in particular, assume that no address was removed.
func (h *Host) Set(want []Address) (Outcome, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	snap, err := h.observe()
	if err != nil {
		return Outcome{}, err
	}
	// Keep the host's own addresses first, so that it does not use a virtual one as a source; see source_order.go.
	if ahead := snap.ahead(); len(ahead) > 0 && h.enablePromotion(snap, ahead) {
		h.moveBehind(snap, ahead)
		snap, err = h.observe()
		if err != nil {
			return Outcome{}, err
		}
	}
	outcome, snap, err := h.converge(snap, func(snap snapshot) plan { return makePlan(want, snap) })
	if err != nil {
		return Outcome{}, err
	}
	for _, f := range outcome.Failed {
		h.log.Debug("cannot add or remove an address", "address", f.Address, "error", f.Err)
	}
	if err := h.renew(snap, observed.needsRenewal); err != nil {
		h.log.Warn("cannot update the routes and lifetimes of addresses", "error", err)
	}
	return outcome, nil
}

// observe reads the host's interfaces and addresses. The caller holds mu.
func (h *Host) observe() (snapshot, error) {
	links, err := interfaces(h.socket)
	if err != nil {
		return snapshot{}, err
	}
	have, err := h.addresses()
	return snapshot{added: h.added, links: links, have: have}, err
}

func (h *Host) addresses() ([]observed, error) {
	have, err := hostAddresses(h.socket, unix.AF_UNSPEC)
	for i := range have {
		if h.noMarks && have[i].proto == mark {
			have[i].proto = 0
		}
	}
	return have, err
}

// Foreign returns the addresses that other programs added to this host.
func (h *Host) Foreign() ([]Address, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	snap, err := h.observe()
	names := snap.names()
	var found []Address
	for _, a := range snap.have {
		if !snap.isOurs(a) {
			found = append(found, a.address(names[a.index]))
		}
	}
	return found, err
}

// firstFailure describes the first failure and counts the others.
func firstFailure(verb string, failed []Failure) error {
	switch len(failed) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%s %s: %w", verb, failed[0].Address, failed[0].Err)
	}
	return fmt.Errorf("%s %s: %w (and %d more)", verb, failed[0].Address, failed[0].Err, len(failed)-1)
}
