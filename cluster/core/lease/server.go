package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/storage"
	"vipd/vip"
	"vipd/vip/announce"
)

const (
	// kernelTimeout is how long the kernel may refuse to remove an address, or to restore the fence, before the daemon
	// stops so that other nodes can take over.
	kernelTimeout = 2 * time.Second
	// kernelRetry is the time between two attempts at either.
	kernelRetry = 50 * time.Millisecond

	// refreshInterval is how often the lifetimes of the addresses in the kernel are renewed.
	refreshInterval = vip.Lifetime / 3

	// verifiedPerRefresh spreads the cost of verifying the fence: with n times this many guarded addresses, it is
	// verified at every nth refresh. Nearly all changes by other programs are noticed at once anyway.
	verifiedPerRefresh = 250
)

// ServedLease is the part of [Manager] that a [Server] uses.
type ServedLease interface {
	ConfirmRemoved(remaining []netip.Addr)
	MarkUsed([]netip.Addr)
}

// ServerOptions configure a [Server].
type ServerOptions struct {
	Self      state.Identity
	Clock     platform.Clock
	Log       *slog.Logger
	Fatal     loop.Fatal
	Replica   consensus.Replica
	Host      *Host
	Lease     ServedLease
	Announcer platform.Announcer
	// GuardedByAll reports whether all other live members guard the addresses of the specification with this index.
	GuardedByAll func(view *state.State, specIndex uint64) bool
	// OnGuarded is called, and must not block, when the result of [Server.GuardedIndex] changes.
	OnGuarded func()
}

// Server is the only code that puts virtual IPs on this host. Its caller says which addresses it wants, and the Server
// serves those that are also permitted. While the fence works, an address is blocked before it is removed and passes
// before it is added.
//
// Three duties do not depend on the caller: the Server makes the fence guard every address of the specification, it
// restores a fence that another program has removed, and it removes revoked addresses. The removal never waits for a
// transaction of the fence, because the firewall reload that delays a transaction may end by deleting the fence.
//
// All methods are safe for concurrent use.
type Server struct {
	options      ServerOptions
	wakeFence    chan struct{}
	wakeRemoval  chan struct{}
	refreshed    loop.Topic
	guardedIndex atomic.Uint64
	onHost       atomic.Pointer[[]vip.Address] // served, plus what the kernel has failed to remove

	fenceMu       loop.Mutex // guards the following fields; held during transactions; taken before mu
	stopped       bool       // Run has returned
	guard         storage.Guard
	guardSpec     uint64 // the index of the specification that guard was computed from
	guardFinal    bool   // guard only changes with the specification
	unguarded     unguardedAddresses
	refreshes     int            // since the fence was last verified
	unfencedSince uptime.Instant // since when restoring the fence has failed

	mu         loop.Mutex     // guards the following fields and the host's addresses; never held during a transaction
	stuckSince uptime.Instant // since when the kernel has refused to remove an address
	served     []vip.Address  // what the host should be serving

	// Reading the kernel's addresses is slow if there are many, so the result of the last update is reused.
	lastWanted  []vip.Address
	lastPresent []netip.Addr
	stale       bool // the kernel's addresses may differ from lastPresent
	hasFailed   bool // the last update could not read the kernel's addresses
}

// Update is the result of [Server.Serve].
type Update struct {
	vip.Outcome
	// Err is set if the kernel's addresses could not be read. Outcome says nothing in that case.
	Err error
	// Complete reports that the host has exactly the wanted addresses.
	Complete bool
	// Restored reports that another program had removed an address, which is back now.
	Restored bool
}

// NewServer returns a Server that takes over the addresses which the host has adopted.
func NewServer(o ServerOptions) *Server {
	gateChanged := &o.Host.Gate.Changed
	if o.Host.Gate.Enforced() {
		// The fence blocks a revoked address, so its removal can be left to the caller's next update for a moment.
		gateChanged = gateChanged.Later()
	}
	s := &Server{options: o, guard: o.Host.Guard(), stale: true}
	s.wakeFence = loop.Subscribe(gateChanged, o.Replica.Commits())
	s.wakeRemoval = loop.Subscribe(gateChanged, o.Host.Gate.blocked.Later(), &s.refreshed)
	if o.Host.Adopted != nil {
		s.served = o.Host.Adopted.OnHost
	}
	s.onHost.Store(new(s.served))
	return s
}

// Run performs the Server's own duties until ctx ends. It then removes all addresses, unless they are kept for a restart.
func (s *Server) Run(ctx context.Context) error {
	// The removal of revoked addresses outlasts ctx, because Run may still have to wait for a transaction before it returns.
	removing, stopRemoving := context.WithCancel(context.WithoutCancel(ctx))
	var removal sync.WaitGroup
	removal.Go(func() { loop.Run(removing, s.wakeRemoval, s.removeRevoked) })
	defer removal.Wait()
	defer stopRemoving()

	refreshedAt := time.Now()
	loop.Run(ctx, s.wakeFence, func() time.Duration {
		if time.Since(refreshedAt) >= refreshInterval {
			refreshedAt = time.Now()
			s.Refresh()
		}
		s.fenceMu.Lock()
		defer s.fenceMu.Unlock()
		if !s.prepareFence() {
			return kernelRetry
		}
		return refreshInterval - time.Since(refreshedAt)
	})

	s.fenceMu.Lock()
	s.stopped = true
	s.fenceMu.Unlock()
	if !s.options.Host.Gate.Kept() {
		s.Clear()
	}
	return nil
}

// removeRevoked removes the addresses that the host may no longer have, even if Serve is never called again or is waiting for
// a transaction. It returns how long to wait before the next call.
func (s *Server) removeRevoked() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	gate := s.options.Host.Gate
	// OnHost lists the served addresses and those whose removal has failed.
	hasOnlyPermitted := len(gate.permitted(s.served)) == len(s.OnHost())
	if hasOnlyPermitted {
		s.options.Lease.ConfirmRemoved(vip.IPs(s.OnHost()))
		return loop.UntilWoken
	}
	s.configure(gate.safeOnHost(s.served), nil)
	if s.stuckSince != 0 {
		return kernelRetry
	}
	return loop.UntilWoken
}

// Refresh renews the lifetimes of the addresses in the kernel, and verifies the fence. Run calls it periodically.
func (s *Server) Refresh() {
	s.renewLifetimes()
	s.fenceMu.Lock()
	defer s.fenceMu.Unlock()
	s.refreshes++
	if s.refreshes > len(s.guard.Addresses)/verifiedPerRefresh {
		s.refreshes = 0
		s.options.Host.Gate.Verify()
	}
	s.refreshed.Notify()
}

func (s *Server) renewLifetimes() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.options.Host.Refresh(); err != nil {
		s.options.Log.Warn("cannot renew the lifetimes of the virtual IPs", "error", err)
	}
	s.stale = true
}

// Refreshed returns a topic that is notified after each Refresh. The next call of Serve then restores missing addresses.
func (s *Server) Refreshed() *loop.Topic { return &s.refreshed }

// Withheld returns the new addresses that Serve refuses until the other members guard them. ok is false if Serve refuses
// all addresses, because the fence is missing and cannot be restored.
func (s *Server) Withheld() (addresses map[netip.Addr]bool, ok bool) {
	s.fenceMu.Lock()
	defer s.fenceMu.Unlock()
	if s.stopped || !s.prepareFence() {
		return nil, false
	}
	return maps.Clone(s.withheld()), true
}

// Serve gives the host those of the wanted addresses that it may serve, and no others. It changes nothing after Run has
// returned.
func (s *Server) Serve(wanted []vip.Address) Update {
	s.fenceMu.Lock()
	defer s.fenceMu.Unlock()
	if s.stopped || !s.prepareFence() {
		return Update{}
	}
	withheld := s.withheld()
	allowed := slices.DeleteFunc(s.options.Host.Gate.permitted(wanted), func(a vip.Address) bool {
		return withheld[a.Prefix.Addr()] || !containsSorted(s.guard.Addresses, a.Prefix.Addr())
	})
	update := s.update(allowed)
	update.Complete = update.Complete && len(allowed) == len(wanted)
	s.updateGuard() // A deleted address stays guarded until it has left the host.
	return update
}

// Recheck makes the next call of Serve read the kernel's addresses, which another program may have changed.
func (s *Server) Recheck() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stale = true
}

// Clear removes all virtual IPs from the host.
func (s *Server) Clear() {
	s.fenceMu.Lock()
	defer s.fenceMu.Unlock()
	s.update(nil)
}

// OnHost returns the virtual IPs that this node has configured on its host. The caller must not modify the result.
func (s *Server) OnHost() []vip.Address { return *s.onHost.Load() }

// GuardedIndex returns the index of the newest specification whose addresses the fence guards, and whose deleted
// addresses have left the host.
func (s *Server) GuardedIndex() uint64 { return s.guardedIndex.Load() }

// Announce sends gratuitous ARP or unsolicited neighbour advertisements for those of addresses that the host serves.
func (s *Server) Announce(addresses []vip.Address) {
	targets := make([]announce.Target, len(addresses))
	for i, a := range addresses {
		targets[i] = announce.Target{Addr: a.Prefix.Addr(), Interface: a.Interface}
	}
	s.options.Announcer.Announce(targets)
}

// Conflicts returns recent evidence that other hosts use addresses that this one serves.
func (s *Server) Conflicts() []announce.Conflict { return s.options.Announcer.Conflicts() }

// prepareFence makes sure that the fence exists and guards the specification. If the fence is missing, nothing blocks
// the addresses, so prepareFence removes them and returns false. The caller holds fenceMu.
func (s *Server) prepareFence() bool {
	if s.options.Host.Gate.Broken() && !s.restoreFence() {
		s.update(nil)
		return false
	}
	s.updateGuard()
	return true
}

// restoreFence recreates a fence that another program has removed, or that the kernel refused to change.
func (s *Server) restoreFence() bool {
	err := s.options.Host.Gate.Restore()
	if err == nil {
		s.unfencedSince = 0
		return true
	}
	s.options.Log.Error("cannot restore the fence; removing all virtual IPs", "error", err)
	if s.unfencedSince == 0 {
		s.unfencedSince = s.options.Clock.Now()
	} else if s.options.Clock.Now().Sub(s.unfencedSince) > kernelTimeout {
		s.options.Fatal.Report(fmt.Errorf("the kernel does not enforce the lease: %w", err))
	}
	return false
}

// updateGuard makes the fence guard the addresses of the specification, and saves them for the next start.
func (s *Server) updateGuard() {
	view := s.options.Replica.View()
	if s.guardFinal && s.guardSpec == view.SpecIndex {
		return
	}
	isMember := s.options.Self.EntryIn(view) != nil
	next, final := nextGuard(s.guard, view, isMember, vip.IPs(s.OnHost()))
	if !slices.Equal(next.Addresses, s.guard.Addresses) || !slices.Equal(next.Shared, s.guard.Shared) {
		if err := s.options.Host.Gate.Guard(next.Addresses, next.Shared); err != nil {
			return
		}
		s.options.Host.SetGuard(next)
		s.unguarded.add(s.guard, next, view.SpecIndex, s.options.Clock.Now())
	}
	s.options.Announcer.SetGroups(len(view.Groups))
	s.guard = next
	s.guardSpec = view.SpecIndex
	s.guardFinal = final
	if final && s.guardedIndex.Swap(view.SpecIndex) != view.SpecIndex {
		s.options.OnGuarded()
	}
}

func (s *Server) withheld() map[netip.Addr]bool {
	guardedByAll := func(specIndex uint64) bool { return s.options.GuardedByAll(s.options.Replica.View(), specIndex) }
	return s.unguarded.pending(s.options.Clock.Now(), guardedByAll)
}

// update gives the host those of the wanted addresses that the gate allows, and no others. If the fence is broken or cannot be
// opened, the host gets no new address. If the lease is about to end ([Gate.Overdue]), update does nothing unless wanted is
// empty. The caller holds fenceMu.
func (s *Server) update(wanted []vip.Address) Update {
	gate := s.options.Host.Gate
	if len(wanted) > 0 && gate.Overdue() {
		// The helper process has removed the addresses. They must not come back before the next renewal, because the fence
		// may be missing.
		s.mu.Lock()
		defer s.mu.Unlock()
		return Update{Outcome: vip.Outcome{Present: s.lastPresent}}
	}
	opened, gateOK := gate.Pass(vip.IPs(wanted))

	s.mu.Lock()
	defer s.mu.Unlock()
	// The permissions are checked again, because Pass may have waited for a firewall reload that has outlasted the lease and
	// removed the fence. safeOnHost alone would accept a revoked address, which may stay on the host but must not be added.
	allowed := gate.safeOnHost(gate.permitted(wanted))
	if !gateOK {
		allowed = subtract(allowed, subtract(allowed, s.served))
	}
	update := s.configure(allowed, opened)
	update.Complete = update.Complete && gateOK && len(allowed) == len(wanted)
	return update
}

// configure gives the host the wanted addresses and no others. It announces the addresses that it adds, and those in opened,
// which have just begun to pass the fence. The caller holds mu.
func (s *Server) configure(wanted []vip.Address, opened []netip.Addr) Update {
	s.served = wanted
	leaving := subtract(s.OnHost(), wanted)
	s.options.Announcer.Stop(vip.IPs(leaving))
	update := s.setAddresses(wanted)
	if s.hasFailed { // The previous update may have added any of the addresses without announcing it.
		opened = vip.IPs(wanted)
	}
	s.hasFailed = update.Err != nil
	// Stop also ends the announcements of a link-local address that stays on another link, so those start again.
	s.Announce(needingAnnouncement(wanted, slices.Concat(opened, vip.IPs(leaving)), update.Outcome))

	stuck := notRemoved(leaving, update)
	s.onHost.Store(new(slices.Concat(wanted, stuck)))
	s.options.Lease.ConfirmRemoved(vip.IPs(s.OnHost()))
	s.markUsed(opened, update.Outcome)

	// Other nodes may be waiting for the steps above, so logging comes last.
	if update.Err != nil {
		s.options.Log.Error("cannot update the host's addresses", "error", update.Err)
	}
	if update.Changed() {
		s.options.Log.Info("addresses changed", "added", update.Added, "removed", update.Removed)
	}
	s.checkStuck(stuck)
	update.Complete = update.Err == nil && len(stuck) == 0 && len(update.Failed) == 0
	return update
}

func (s *Server) setAddresses(wanted []vip.Address) Update {
	unchanged := slices.Equal(wanted, s.lastWanted)
	if unchanged && !s.stale {
		return Update{Outcome: vip.Outcome{Present: s.lastPresent}}
	}
	outcome, err := s.options.Host.Set(wanted)
	s.stale = err != nil || len(outcome.Failed) > 0
	s.lastWanted = wanted
	s.lastPresent = outcome.Present
	return Update{Outcome: outcome, Err: err, Restored: unchanged && len(outcome.Added) > 0}
}

// markUsed tells the lease which vacant addresses are now served. Some groups take vacant addresses without a conflict
// probe, and later holders then need none either.
func (s *Server) markUsed(opened []netip.Addr, outcome vip.Outcome) {
	if len(opened) == 0 {
		return
	}
	granted := s.options.Host.Gate.Granted()
	var used []netip.Addr
	for _, ip := range opened {
		if granted[ip].Vacant && outcome.Has(ip) {
			used = append(used, ip)
		}
	}
	if len(used) > 0 {
		s.options.Lease.MarkUsed(used)
	}
}

// checkStuck stops the daemon if the kernel has refused to remove addresses for too long.
func (s *Server) checkStuck(stuck []vip.Address) {
	switch {
	case len(stuck) == 0:
		s.stuckSince = 0
	case s.stuckSince == 0:
		s.stuckSince = s.options.Clock.Now()
	case s.options.Clock.Now().Sub(s.stuckSince) > kernelTimeout:
		s.options.Fatal.Report(errors.New("the kernel refuses to remove virtual IPs"))
	}
}

// needingAnnouncement returns the addresses that were added, and those of wanted that were on the host already and
// are among reopened.
func needingAnnouncement(wanted []vip.Address, reopened []netip.Addr, outcome vip.Outcome) []vip.Address {
	if len(reopened) == 0 {
		return outcome.Added
	}
	isReopened := setOf(reopened)
	isPresent := setOf(outcome.Present)
	isAdded := setOf(vip.IPs(outcome.Added))
	addresses := slices.Clone(outcome.Added)
	for _, a := range wanted {
		if ip := a.Prefix.Addr(); isReopened[ip] && isPresent[ip] && !isAdded[ip] {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

// notRemoved returns the addresses of leaving that are still on the host after an update. After an error, that is
// assumed of all of them.
func notRemoved(leaving []vip.Address, update Update) []vip.Address {
	if update.Err != nil {
		return leaving
	}
	failed := make(map[vip.ID]bool, len(update.Failed))
	for _, f := range update.Failed {
		failed[f.Address.ID()] = true
	}
	for _, a := range update.Removed {
		delete(failed, a.ID()) // the failure was to add the address back with new options
	}
	return slices.DeleteFunc(slices.Clone(leaving), func(a vip.Address) bool { return !failed[a.ID()] })
}

// subtract returns the elements of list that are not in other, in their original order.
func subtract(list, other []vip.Address) []vip.Address {
	drop := setOf(other)
	var rest []vip.Address
	for _, a := range list {
		if !drop[a] {
			rest = append(rest, a)
		}
	}
	return rest
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, element := range list {
		set[element] = true
	}
	return set
}
