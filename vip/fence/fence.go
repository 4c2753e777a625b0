// Package fence makes the kernel enforce a lease. This host answers for guarded addresses, and sends and receives their
// packets, only while an nftables set contains an element whose timeout the daemon keeps renewing. If the daemon dies
// or hangs, the fence shuts without it. The fence also covers addresses that another program added, at any time and on
// any interface.
//
// A fence is open while its lease is valid, and otherwise shut.
//
// # Tables
//
// There are two nftables tables, arp and inet, both named vipd. Each contains these sets:
//
//   - guarded: every address that the cluster may assign, whether this host has it or not.
//   - held: the guarded addresses that this host may answer for.
//   - lease_a and lease_b: the lease, as elements with a timeout. use_a and use_b select the one that counts.
//   - shared (inet only): the guarded addresses for which other hosts also accept packets, as hosts behind a load
//     balancer do. For these, only ARP and neighbour discovery are guarded.
//
// A packet to or from a guarded address passes if the address is held and the selected lease has not expired. All other
// packets of guarded addresses that concern this host are dropped and counted. The keys of the lease sets are
// protocols, because every rule can load its packet's protocol, on any kernel.
//
// # Packets that concern this host
//
// docs/design.md lists them, and what the fence does not cover.
//
//   - IP packets to an address are checked before defragmentation, connection tracking and destination NAT (priority
//     -450): these must not see packets that are dropped here, nor change the destination first.
//   - IP packets from an address are checked again after source NAT (priority 300), which may have put the address on a
//     forwarded packet.
//   - Sockets that act for the addresses of other hosts (IP_TRANSPARENT) may send while this host does not have the address.
//   - Incoming ARP and neighbour discovery pass: requests may come in because the replies cannot get out, and announcements
//     must come in because this host may itself be a client of the address.
//
// # Rules that nft can load again
//
// Administrators save `nft list ruleset` and load the file at boot, completely or not at all. So the tables contain
// only what nft 1.0.6 and later can read back. It cannot read raw payload, such as the target of a neighbour
// advertisement, nor `meta nfproto` in the arp family. The flags that protect a table from `flush ruleset` (owner,
// persist) would also prevent such a file from loading.
//
// # Why there are two lease sets
//
// The kernel counts a timeout from the moment when it reads the message. If the process is suspended between reading
// the clock and sending, the fence would stay open too long by that time. [Fence.Extend] therefore writes the new element
// into the set that is not in use, and reads the clock again. Only if that was quick enough, a second transaction, which
// contains no time, selects this set.
package fence

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"vipd/vip/clock"
)

var (
	// ErrUnsupported means that the kernel lacks a feature that the fence needs.
	ErrUnsupported = errors.New("kernel cannot enforce the lease: it needs CONFIG_NF_TABLES, CONFIG_NF_TABLES_ARP, " +
		"CONFIG_NF_TABLES_INET, CONFIG_NFT_FIB_INET, CONFIG_NFT_FIB_IPV4, CONFIG_NFT_FIB_IPV6 and CONFIG_NFT_SOCKET, and " +
		"before Linux 6.2 also CONFIG_NFT_OBJREF and CONFIG_NFT_COUNTER")
	// ErrPermission means that the process may not change the packet filter.
	ErrPermission = errors.New("changing nftables needs CAP_NET_ADMIN: run as root or grant it, with " +
		"AmbientCapabilities=CAP_NET_ADMIN in a systemd unit")
	// ErrShut means that the lease expired, so the fence is shut. Each address must be acquired again.
	ErrShut = errors.New("fence is shut")
	// ErrStalled means that every attempt to write the lease took too long, so that its end was uncertain. An open fence
	// stays open until the previous end.
	ErrStalled = errors.New("held up while writing the lease")
	// ErrHeld means that the fence cannot open because addresses are held, which an older lease allowed.
	ErrHeld = errors.New("addresses are held")
	// ErrGone means that another program removed or changed the tables, so nothing is enforced. Call [Fence.Restore] at
	// once. If that fails, remove all addresses from the host.
	ErrGone = errors.New("fence was removed or changed by another program")
)

// Options configure [Create] and [Adopt].
type Options struct {
	// Guard are addresses to guard from the start, in addition to those that a predecessor's tables guard.
	Guard []netip.Addr
	// Shared are the addresses for which only ARP and neighbour discovery are guarded. They are guarded from the start,
	// too.
	Shared []netip.Addr
	// Now returns the time in nanoseconds, on the clock in which the ends of leases are given. Nil means [clock.Now].
	Now func() int64
}

// A Fence is the pair of nftables tables in the network namespace of the calling threads. Its methods may be called concurrently.
type Fence struct {
	now    func() int64
	tables []*table
	reader reader

	mu        sync.Mutex // guards what follows
	writer    writer
	slot      int   // the lease set in use; noSlot if the fence is shut
	until     int64 // end of the lease that was written last
	expires   int64 // when its element is expected to expire, a little earlier; 0: another process wrote it
	addresses addresses
	shape     shape
}

const noSlot = -1

func newFence(opts Options) *Fence {
	f := &Fence{
		now: opts.Now, tables: newTables(Name), slot: noSlot, writer: writer{port: writerPort},
		addresses: addresses{guarded: setOf(opts.Guard, opts.Shared), held: setOf(), shared: setOf(opts.Shared)},
	}
	if f.now == nil {
		f.now = clock.Now
	}
	return f
}

// Create creates the tables in place of a predecessor's, if there are any. The fence is shut, and no address is held.
// Addresses that the predecessor guarded stay guarded (see [Fence.Guarded]), and the counters start at zero. To
// continue a predecessor's lease, use [Adopt].
func Create(opts Options) (*Fence, error) {
	f := newFence(opts)
	err := f.guardLeftovers()
	if err == nil {
		err = f.Restore()
	}
	if err == nil {
		f.shape, err = readShape(connect, f.tables)
	}
	switch {
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		return nil, fmt.Errorf("%w (%w)", ErrPermission, err)
	case slices.ContainsFunc(unsupported, func(e error) bool { return errors.Is(err, e) }):
		return nil, fmt.Errorf("%w (%w)", ErrUnsupported, err)
	case err != nil:
		return nil, err
	}
	return f, nil
}

// unsupported are the errors of a kernel that lacks a feature.
var unsupported = []error{unix.EOPNOTSUPP, unix.EAFNOSUPPORT, unix.EPROTONOSUPPORT, unix.ENOENT, unix.EINVAL, unix.ENOPROTOOPT, unix.ENOSYS}

// guardLeftovers adds the addresses that a predecessor's tables guard. It reads both tables, in case one is missing, and
// ignores everything else in them.
func (f *Fence) guardLeftovers() error {
	return connect(func(c *nftables.Conn) error {
		for _, t := range f.tables {
			_, there, err := t.find(c)
			if err != nil {
				return err
			}
			for _, s := range t.addresses {
				if s.kind != guarded || !slices.ContainsFunc(there, func(o *nftables.Set) bool { return o.Name == s.Name }) {
					continue
				}
				left, err := s.read(c)
				if err != nil {
					return err
				}
				maps.Copy(f.addresses[guarded], setOf(left))
			}
		}
		return nil
	})
}

// Restore creates the tables again after another program removed or changed them. The fence is then shut, no address is
// held, and the same addresses are guarded. It replaces both tables in one transaction, so that no packet passes in between.
func (f *Fence) Restore() error {
	return connect(func(c *nftables.Conn) error {
		f.mu.Lock() // only now: connections take milliseconds, and must not delay a renewal
		defer f.mu.Unlock()
		f.slot = noSlot
		clear(f.addresses[held])
		if err := create(c, f.tables, f.addresses); err != nil {
			return fmt.Errorf("create the fence: %w", err)
		}
		return nil
	})
}

// Detach ends the use of the Fence and leaves the tables in place for [Adopt]. An open fence stays open until its lease
// expires.
func (f *Fence) Detach() {
	f.reader.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writer.close()
}

// Close removes both tables and thereby all restrictions.
func (f *Fence) Close() error {
	f.Detach()
	return Remove()
}

// Remove removes the tables, if they exist.
func Remove() error {
	if err := connect(func(c *nftables.Conn) error { return drop(c, newTables(Name)) }); err != nil {
		return fmt.Errorf("remove the fence: %w", err)
	}
	return nil
}
