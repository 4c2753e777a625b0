package lease

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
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

// ServedLease is the part of [Lease] that a [Server] uses.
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
	addresses    *hostAddresses
	wakeFence    chan struct{}
	wakeRemoval  chan struct{}
	refreshed    loop.Topic
	guardedIndex atomic.Uint64

	fenceMu       loop.Mutex // guards the following fields; held during transactions
	stopped       bool       // Run has returned
	isUpgraded    bool       // the fence has the rules of this release
	guard         *guard
	refreshes     int            // since the fence was last verified
	unfencedSince uptime.Instant // since when restoring the fence has failed
}

// NewServer returns a Server that takes over the addresses which the host has adopted.
func NewServer(o ServerOptions) *Server {
	gateChanged := &o.Host.Gate.Changed
	if o.Host.Gate.Fence.Enforced() {
		// The fence blocks a revoked address, so its removal can be left to the caller's next update for a moment.
		gateChanged = gateChanged.Later()
	}
	s := &Server{options: o, addresses: newHostAddresses(o)}
	s.guard = &guard{
		fence:        o.Host.Gate.Fence,
		file:         &o.Host.GuardFile,
		clock:        o.Clock,
		guardedByAll: func(specIndex uint64) bool { return o.GuardedByAll(o.Replica.View(), specIndex) },
		current:      o.Host.GuardFile.Get(),
	}
	s.wakeFence = loop.Subscribe(gateChanged, o.Replica.Commits())
	s.wakeRemoval = loop.Subscribe(gateChanged, o.Host.Gate.Fence.blocked.Later(), &s.refreshed)
	return s
}

// Run performs the Server's own duties until ctx ends. It then removes all addresses, unless they are kept for a restart.
func (s *Server) Run(ctx context.Context) error {
	// The removal of revoked addresses outlasts ctx, because Run may still have to wait for a transaction before it returns.
	removing, stopRemoving := context.WithCancel(context.WithoutCancel(ctx))
	var removal sync.WaitGroup
	removal.Go(func() { loop.Run(removing, s.wakeRemoval, s.addresses.removeRevoked) })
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
	if !s.options.Host.RestartHold.Kept() {
		s.Clear()
	}
	return nil
}

// Refresh renews the lifetimes of the addresses in the kernel, and verifies the fence. Run calls it periodically.
func (s *Server) Refresh() {
	s.addresses.renewLifetimes()
	s.fenceMu.Lock()
	defer s.fenceMu.Unlock()
	s.refreshes++
	if s.refreshes > len(s.guard.current.Addresses)/verifiedPerRefresh {
		s.refreshes = 0
		s.options.Host.Gate.Fence.Verify()
	}
	s.refreshed.Notify()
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
	return maps.Clone(s.guard.withheld()), true
}

// Serve gives the host those of the wanted addresses that it may serve, and no others. It changes nothing after Run has
// returned.
func (s *Server) Serve(wanted []vip.Address) Update {
	s.fenceMu.Lock()
	defer s.fenceMu.Unlock()
	if s.stopped || !s.prepareFence() {
		return Update{}
	}
	allowed := s.guard.servable(s.options.Host.Gate.Fence.permitted(wanted))
	update := s.update(allowed)
	update.Complete = update.Complete && len(allowed) == len(wanted)
	s.updateGuard() // A deleted address stays guarded until it has left the host.
	return update
}

// Recheck makes the next call of Serve read the kernel's addresses, which another program may have changed.
func (s *Server) Recheck() { s.addresses.recheck() }

// Clear removes all virtual IPs from the host.
func (s *Server) Clear() {
	s.fenceMu.Lock()
	defer s.fenceMu.Unlock()
	s.update(nil)
}

// OnHost returns the virtual IPs that this node has configured on its host. The caller must not modify the result.
func (s *Server) OnHost() []vip.Address { return s.addresses.list() }

// GuardedIndex returns the index of the newest specification whose addresses the fence guards, and whose deleted
// addresses have left the host.
func (s *Server) GuardedIndex() uint64 { return s.guardedIndex.Load() }

// Announce sends gratuitous ARP or unsolicited neighbour advertisements for those of addresses that the host serves.
func (s *Server) Announce(addresses []vip.Address) {
	s.addresses.announce(addresses)
}

// Conflicts returns recent evidence that other hosts use addresses that this one serves.
func (s *Server) Conflicts() []announce.Conflict { return s.options.Announcer.Conflicts() }

// update lets the wanted addresses pass the fence, and then gives the host those that it may have. If the fence is broken or cannot be
// opened, the host gets no new address. The caller holds fenceMu.
func (s *Server) update(wanted []vip.Address) Update {
	fence := s.options.Host.Gate.Fence
	if len(wanted) > 0 && fence.Status().IsOverdue {
		// The helper process has removed the addresses. They must not come back before the next renewal, because the fence
		// may be missing.
		return s.addresses.unchanged()
	}
	opened, isPassing := fence.Pass(vip.IPs(wanted))
	return s.addresses.set(wanted, opened, isPassing)
}

// prepareFence makes sure that the fence exists and guards the specification. If the fence is missing, nothing blocks
// the addresses, so prepareFence removes them and returns false. The caller holds fenceMu.
func (s *Server) prepareFence() bool {
	if s.options.Host.Gate.Fence.Status().IsBroken && !s.restoreFence() {
		s.update(nil)
		return false
	}
	s.updateGuard()
	return true
}

// updateGuard lets the guard follow the specification, and tells the peers when it is complete. The caller holds fenceMu.
func (s *Server) updateGuard() {
	view := s.options.Replica.View()
	if !s.isUpgraded && view.Version >= state.CheapFenceVersion {
		s.isUpgraded = true
		s.options.Host.Gate.Fence.Upgrade()
	}
	if !s.guard.update(view, s.options.Self.EntryIn(view) != nil, s.OnHost()) {
		return
	}
	s.options.Announcer.SetGroups(len(view.Groups))
	if s.guard.isFinal && s.guardedIndex.Swap(view.SpecIndex) != view.SpecIndex {
		s.options.OnGuarded()
	}
}

// restoreFence recreates a fence that another program has removed, or that the kernel refused to change.
func (s *Server) restoreFence() bool {
	err := s.options.Host.Gate.Fence.Restore()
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
