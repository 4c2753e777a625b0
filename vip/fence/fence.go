// Package fence makes the kernel enforce a lease. This host replies to ARP and neighbour discovery for a virtual IP,
// and sends and receives its packets, only while the daemon keeps renewing timers in nftables. If the daemon dies or
// hangs, the timers expire and the fence shuts without it. The fence also covers addresses that another program added,
// at any time and on any interface.
//
// There are two tables named vipd, in the families arp and inet. They contain these sets:
//
//   - guarded: every address that the cluster may assign, whether or not this host has it.
//   - held: the guarded addresses that this host may serve.
//   - shared (inet only): the guarded addresses for which other hosts also accept packets, as hosts behind a load
//     balancer do. Only ARP and neighbour discovery are guarded for these.
//   - lease: two timers. The fence is open while both are running, and otherwise shut.
//
// A packet to or from a guarded address passes if the address is held and the fence is open. Otherwise it is dropped
// and counted, unless this host forwards it without translating that address. README.md lists the packets that the
// fence does not see, and explains how the timers are renewed without disturbing the host's firewall.
//
// Administrators save `nft list ruleset` and load the file at boot, completely or not at all. So the tables contain
// only what nft 1.0.6 and later can read back. That excludes lookups of raw payload, such as the target of a neighbour
// advertisement, and the flags that would protect a table from `flush ruleset` (owner, persist).
package fence

import (
	"errors"
	"fmt"
	"log/slog"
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
		"CONFIG_NF_TABLES_INET and CONFIG_NFT_FIB_INET, and before Linux 6.2 also CONFIG_NFT_OBJREF and CONFIG_NFT_COUNTER")
	// ErrPermission means that the process may not change the packet filter.
	ErrPermission = errors.New("changing nftables needs CAP_NET_ADMIN: run as root or grant it, with " +
		"AmbientCapabilities=CAP_NET_ADMIN in a systemd unit")
	// ErrShut means that the lease has expired. Block all addresses, then call [Fence.Open].
	ErrShut = errors.New("fence is shut")
	// ErrStalled means that the new deadline could not be written in time. An open fence shuts by its previous
	// deadline.
	ErrStalled = errors.New("stalled while writing the lease")
	// ErrHeld means that the fence cannot open because addresses are still held from an earlier lease.
	ErrHeld = errors.New("addresses are held")
	// ErrGone means that another program removed or changed the tables, so nothing is enforced. Call [Fence.Restore] at
	// once. If that fails, remove all addresses from the host.
	ErrGone = errors.New("fence was removed or changed by another program")
)

// missingFeatureErrors are the errors with which a kernel rejects tables that it cannot support.
var missingFeatureErrors = []error{
	unix.EOPNOTSUPP, unix.EAFNOSUPPORT, unix.EPROTONOSUPPORT, unix.ENOENT, unix.EINVAL, unix.ENOPROTOOPT, unix.ENOSYS,
}

// Options configure [Create] and [Adopt].
type Options struct {
	// Guard lists addresses to guard from the start, in addition to those that a predecessor's tables guard.
	Guard []netip.Addr
	// Shared lists further addresses to guard from the start, for which only ARP and neighbour discovery are guarded.
	Shared []netip.Addr
	// Now returns the time in nanoseconds on the clock of the deadlines. Nil means [clock.Now].
	Now func() int64
	// Logger receives a warning when renewals have to use transactions. Nil discards it.
	Logger *slog.Logger
}

// A Fence is the pair of nftables tables in the network namespace of the calling threads. It is safe for concurrent
// use.
//
// Open, Guard, Pass, Block, Upgrade, Restore and Close are nftables transactions. They wait while another program loads a
// ruleset, which can take seconds. Extend and Shut wait neither for other programs nor for a concurrent Guard, Pass,
// Block or Verify.
type Fence struct {
	tables []*table
	reader reader

	// The locks are taken in this order.
	writeMu sync.Mutex // held during changes of the address sets
	writer  writer
	// hasFirstLayout is set while adopted tables have the rules of 76ef2cd0, which do not depend on the addresses.
	hasFirstLayout bool

	leaseMu sync.Mutex
	lease   lease

	addressesMu sync.Mutex // never held during a system call
	addresses   addresses  // what the kernel's sets contain
	shape       shape      // and what the rest of the tables looks like
	// exposed has the addresses that Restore has left out of the kernel's sets, and that must be guarded again. writeMu
	// guards it.
	exposed map[netip.Addr]bool
}

func newFence(opts Options) *Fence {
	if opts.Now == nil {
		opts.Now = clock.Now
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	tables := newTables(Name)
	return &Fence{
		tables: tables,
		writer: writer{port: writerPort},
		lease: lease{
			now:     opts.Now,
			renewer: renewer{sets: []*timerSet{tables[arpTable].timers, tables[inetTable].timers}, log: opts.Logger},
			spare:   map[*timerSet]timerID{},
		},
		addresses: addresses{guarded: setOf(opts.Guard, opts.Shared), held: setOf(), shared: setOf(opts.Shared)},
	}
}

// Create creates the tables, replacing those of a predecessor. The fence is shut, no address is held, and the counters
// start at zero. Addresses that the predecessor guarded stay guarded. To continue a predecessor's lease, use [Adopt].
func Create(opts Options) (*Fence, error) {
	f := newFence(opts)
	err := f.create()
	if err == nil {
		return f, nil
	}
	f.Detach()
	isMissingFeature := slices.ContainsFunc(missingFeatureErrors, func(e error) bool { return errors.Is(err, e) })
	switch {
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		return nil, fmt.Errorf("%w (%w)", ErrPermission, err)
	case isMissingFeature:
		return nil, fmt.Errorf("%w (%w)", ErrUnsupported, err)
	}
	return nil, err
}

func (f *Fence) create() error {
	if err := f.reader.read(f.guardLeftovers); err != nil {
		return err
	}
	return f.Restore(nil)
}

// guardLeftovers adds the addresses that a predecessor's tables guard. It reads both tables, in case one is missing.
func (f *Fence) guardLeftovers(c *nftables.Conn) error {
	for _, t := range f.tables {
		_, existing, err := t.find(c)
		if err != nil {
			return err
		}
		for _, s := range t.addresses {
			exists := slices.ContainsFunc(existing, func(e *nftables.Set) bool { return e.Name == s.Name })
			if s.kind != guarded || !exists {
				continue
			}
			leftovers, err := s.read(c)
			if err != nil {
				return err
			}
			maps.Copy(f.addresses[guarded], setOf(leftovers))
		}
	}
	return nil
}

// Open opens the fence until a deadline on the clock [Options].Now, which is at most a minute away.
//
// It returns ErrHeld while addresses are held, because the new lease may not cover them. It returns ErrShut if less
// than 14 ms remain, and ErrStalled if the deadline could not be written in time.
func (f *Fence) Open(deadline int64) error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	if n := len(f.Passing()); n > 0 {
		return fmt.Errorf("open the fence: %w", f.diagnose(fmt.Errorf("%d %w", n, ErrHeld)))
	}
	return f.updateLease("open the fence", func(l *lease) error { return l.start(deadline) })
}

// Extend moves the deadline of an open fence, either forwards or backwards. It does not change the generation of the
// nftables ruleset, and its cost does not depend on the number of addresses.
//
// ErrShut means that the fence is shut: the lease had already expired, or the new deadline is earlier than the previous
// one and less than 14 ms away. ErrStalled means that the previous deadline still applies.
func (f *Fence) Extend(deadline int64) error {
	return f.updateLease("extend the lease of the fence", func(l *lease) error { return l.extend(deadline) })
}

// Shut shuts the fence immediately.
func (f *Fence) Shut() error {
	return f.updateLease("shut the fence", (*lease).shut)
}

func (f *Fence) updateLease(action string, update func(*lease) error) error {
	f.leaseMu.Lock()
	defer f.leaseMu.Unlock()
	err := update(&f.lease)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrShut), errors.Is(err, ErrStalled):
		return fmt.Errorf("%s: %w", action, err)
	}
	return fmt.Errorf("%s: %w", action, f.diagnose(err))
}

// Guard sets the guarded addresses. Held addresses stay guarded in any case. For those in sharedAddrs, a subset of all,
// only ARP and neighbour discovery are guarded. After an error, some of the changes may have been made.
func (f *Fence) Guard(all, sharedAddrs []netip.Addr) error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	current := f.snapshot()
	return errors.Join(
		f.change(without(current[shared], setOf(sharedAddrs)), removeFrom(shared)),
		f.change(without(setOf(all), current[guarded]), addTo(guarded)),
		f.change(without(setOf(sharedAddrs), current[shared]), addTo(shared)),
		f.change(without(current[guarded], setOf(all), current[held]), removeFrom(guarded)),
	)
}

// Pass lets this host serve addresses while the fence is open, and guards them if necessary. Call it before adding them
// to an interface. More than 1000 addresses take several transactions, so some may be held after an error.
func (f *Fence) Pass(addrs []netip.Addr) error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	return f.change(addrs, addTo(guarded), addTo(held))
}

// Block stops this host from serving addresses, which stay guarded. Call it before removing them from an interface.
func (f *Fence) Block(addrs []netip.Addr) error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	return f.change(addrs, addTo(guarded), removeFrom(held))
}

// change commits edits for the addresses. The caller holds writeMu.
func (f *Fence) change(addrs []netip.Addr, edits ...edit) error {
	for batch := range slices.Chunk(sorted(setOf(addrs)), maxBatch) {
		if err := f.changeBatch(batch, edits); err != nil {
			return fmt.Errorf("change %d addresses from %s in the fence: %w", len(batch), batch[0], f.diagnose(err))
		}
	}
	return nil
}

// changeBatch commits one transaction. It includes the hooks if the patterns change, so that those always cover the guarded set.
func (f *Fence) changeBatch(batch []netip.Addr, edits []edit) error {
	content := f.snapshot()
	before := patternsOf(content)
	for _, e := range edits {
		e.record(content, batch)
	}
	after := patternsOf(content)
	changesHooks := after != before && !f.hasFirstLayout
	err := f.writer.commit(func(tx *transaction) {
		for _, e := range edits {
			e.queue(tx, f.tables, batch)
		}
		if changesHooks {
			replaceHookRules(tx, f.tables, after)
		}
	})
	if err != nil {
		return err
	}
	for _, ip := range batch {
		delete(f.exposed, ip)
	}
	f.setAddresses(content)
	if changesHooks {
		return f.learnShape(after)
	}
	return nil
}

func (f *Fence) setAddresses(content addresses) {
	f.addressesMu.Lock()
	defer f.addressesMu.Unlock()
	f.addresses = content
}

// learnShape reads back the hooks that were just written. The rest of the shape is learned only once, so that a change by another
// program cannot become part of it later. No other goroutine may be changing the fence.
func (f *Fence) learnShape(p patterns) error {
	s, err := readOwnShape(&f.reader, f.tables, p, f.shape.fixed)
	if err != nil {
		return err
	}
	f.addressesMu.Lock()
	defer f.addressesMu.Unlock()
	f.shape = s
	return nil
}

// Guarded returns the guarded addresses, sorted.
func (f *Fence) Guarded() []netip.Addr { return f.list(guarded) }

// Passing returns the addresses that this host may serve while the fence is open, sorted.
func (f *Fence) Passing() []netip.Addr { return f.list(held) }

func (f *Fence) list(kind addressKind) []netip.Addr {
	f.addressesMu.Lock()
	defer f.addressesMu.Unlock()
	return sorted(f.addresses[kind])
}

func (f *Fence) snapshot() addresses {
	f.addressesMu.Lock()
	defer f.addressesMu.Unlock()
	return f.addresses.clone()
}

// unheld returns the content of new tables that guard everything and hold nothing. The caller holds writeMu.
func (f *Fence) unheld() addresses {
	content := f.snapshot()
	clear(content[held])
	maps.Copy(content[guarded], f.exposed)
	return content
}

// Detach closes the Fence's sockets and leaves the tables in place for [Adopt]. An open fence stays open until its
// deadline.
func (f *Fence) Detach() {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	f.leaseMu.Lock()
	defer f.leaseMu.Unlock()
	f.reader.close()
	f.writer.close()
	f.lease.renewer.close()
}

// Close ends the enforcement of the lease. From then on, a guarded address passes if the host has it, so that an
// administrator or another program can serve it. The others stay blocked, because NAT rules would serve them otherwise.
// [Remove] lifts that restriction too.
func (f *Fence) Close() error {
	f.Detach()
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	content := f.unheld()
	if len(content[guarded]) == 0 {
		return Remove()
	}
	if err := leaveUnattended(content); err != nil {
		return fmt.Errorf("close the fence: %w", err)
	}
	return nil
}
