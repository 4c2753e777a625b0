package hold

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/storage"
	"vipd/vip"
)

// The fence is always updated before the host: it blocks an address before the host loses it, and lets it through before the
// host gets it.

// Times of the reconciler.
const (
	refreshInterval  = vip.Lifetime / 3
	retryInterval    = 50 * time.Millisecond // after the kernel refused something
	maxRetryInterval = time.Second           // after repeated refusals
	removalTimeout   = 2 * time.Second       // with a kernel that does not remove an address

	// `ip address flush`, which network scripts run, repeats until no address is left, and fails after some attempts.
	// So what is removed a second time within flushInterval is put back only after flushPause.
	flushInterval = 100 * time.Millisecond
	flushPause    = 20 * time.Millisecond
)

// Reconciler gives this host the addresses that the node may hold, and removes those that it may not. What it may
// hold is what a majority of the voters promises to it.
type Reconciler struct {
	ReconcilerOptions
	Changed     loop.Topic // this node is active for other groups
	wake        chan struct{}
	hostChanged chan struct{} // receives when the kernel's addresses or links changed

	onHost    []vip.Address // on the host, or about to be
	permitted []vip.Address // addresses that the host should answer for
	// wanted has the addresses that the last step asked for, and present those of them that the host had afterwards.
	wanted        []vip.Address
	present       []netip.Addr
	recheck       bool                              // something may have changed on the host since
	known         map[state.Address]promise.Instant // the addresses of all groups, and since when
	knownBy       uint64                            // index of the specification that known follows from
	unplaced      []*state.Group                    // groups that no node has held yet
	gone          map[state.Address]bool            // addresses that left their groups lately; see wants
	parts         map[string]part                   // by group; see splits
	changed       int                               // how many addresses the last step added or removed
	wantsMore     bool                              // wants will soon return something else
	waitingSince  map[string]promise.Instant        // by group that the log gives this node, and that is not here yet
	stuckSince    time.Time                         // since when the kernel has kept an address that was removed; zero: it has not
	restoredAt    time.Time                         // when an address was last put back that another program had removed
	refreshes     int                               // since the fence was last verified
	refusals      int                               // steps in a row in which the kernel refused an address
	unfencedSince time.Time                         // since when the fence could not be restored; zero: it is there
	deadLinks     map[string]bool                   // by interface: the answers of isDead in this step
	withoutLease  bool                              // the groups on the host are held without a lease
	// guard has the addresses that the fence guards. It is final if it follows from the specification alone.
	guard        storage.Guard
	guardSpec    uint64 // index of the specification that guard follows from
	guardFinal   bool
	former       storage.Guard // what the previous process guarded
	newAddresses newAddresses
	concerns     concerns
	guardedIndex atomic.Uint64 // see GuardedIndex
	withholding  atomic.Bool   // see Withholding
	stopping     atomic.Bool   // nothing is wanted any more

	mu         sync.Mutex
	movedLinks map[string]bool      // links on which addresses have to be announced again
	takeovers  map[string]*takeover // by group that is here in full
	backoffs   backoffs
	active     ActiveGroups
}

// ReconcilerOptions configure a Reconciler.
type ReconcilerOptions struct {
	health.Base
	Host      *lease.Host
	Links     health.Links
	Announcer machine.Announcer
	Keeper    Keeper
	Fallback  *Fallback
	Routers   *RouterManager
	Routes    *RouteReconciler
	History   history
}

// history takes note of takeovers, as [health.Recorder] does.
type history interface{ RecordTakeovers([]health.Takeover) }

// NewReconciler returns a Reconciler that has changed nothing yet.
func NewReconciler(o ReconcilerOptions) *Reconciler {
	t := &Reconciler{
		ReconcilerOptions: o,
		wake:              loop.Subscribe(&o.Host.Gate.Changed, o.Keeper.Changes(), &o.Fallback.Changed, &o.Routers.Changed, o.Raft.Commits(), o.Reports.HealthChanged.Later(), o.Reports.GuardChanged.Later()),
		hostChanged:       make(chan struct{}, 1),
		recheck:           true,
		movedLinks:        map[string]bool{},
		backoffs:          backoffs{},
		former:            o.Host.Guard(),
		guard:             o.Host.Guard(),
		takeovers:         map[string]*takeover{}, waitingSince: map[string]promise.Instant{}, gone: map[state.Address]bool{}, deadLinks: map[string]bool{},
	}
	if adopted := o.Host.Adopted; adopted != nil {
		t.onHost, t.permitted = adopted.OnHost, adopted.OnHost
		for _, a := range t.permitted {
			t.movedLinks[a.Interface] = true // announced again, so that claims of others are answered
		}
	}
	return t
}

// GuardedIndex returns the index of the specification whose addresses the fence guards. The host has given up those that are not in it.
func (r *Reconciler) GuardedIndex() uint64 { return r.guardedIndex.Load() }

// Withholding reports whether new addresses are not taken yet, since other hosts may still answer for them.
func (r *Reconciler) Withholding() bool { return r.withholding.Load() }

// OnHost returns the addresses that this node has on its host. It may be called only while Run does not run.
func (r *Reconciler) OnHost() []vip.Address { return r.onHost }

// Run keeps the host's addresses as they should be until ctx ends. Then it removes them, unless the fence is kept for
// a restart.
func (r *Reconciler) Run(ctx context.Context) error {
	refresh := time.NewTicker(refreshInterval)
	defer refresh.Stop()
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		r.Fallback.Step() // first, so that groups that go on without a lease are not removed in between
		if !r.step() || r.wantsMore {
			loop.ResetTimer(retry, min(retryInterval<<min(r.refusals, 8), maxRetryInterval))
		}
		r.gather(ctx)
		select {
		case <-ctx.Done():
			if !r.Host.Gate.Kept() {
				r.Clear()
			}
			return nil
		case <-r.wake:
		case <-retry.C:
			r.recheck = true
		case <-r.hostChanged:
			if r.refusals = 0; time.Since(r.restoredAt) < flushInterval {
				loop.ResetTimer(retry, flushPause)
			} else {
				r.recheck = true
			}
			r.Routers.Recheck()
			r.Routes.Recheck()
			r.Reports.Outdated.Notify()
		case <-refresh.C:
			r.refresh()
		}
	}
}

// Times of gather.
const (
	gatherGap = 4 * time.Millisecond
	maxGather = 40 * time.Millisecond
)

// gather waits after a step that has changed a datagram's worth of addresses, until nothing more has come for gatherGap. Promises come and go
// a datagram at a time, and a step for each would hold the next one up. A host without a fence never waits: it answers until the next step.
func (r *Reconciler) gather(ctx context.Context) {
	if r.changed < promise.PerDatagram || !r.Host.Gate.Enforced() {
		return
	}
	r.changed = 0
	for range maxGather / gatherGap {
		if !loop.Sleep(ctx, gatherGap) || !loop.Woken(r.wake) {
			break
		}
	}
	loop.Wake(r.wake)
}

// WatchHost notices changes of the host's addresses and links until ctx ends.
func (r *Reconciler) WatchHost(ctx context.Context) error { return r.Host.Watch(ctx, r.hostChanged) }

// verifiedPerRefresh is how many guarded addresses there may be for the fence to be verified with each refresh. With more, that is done more
// rarely. Nearly all changes by other programs are noticed at once anyway.
const verifiedPerRefresh = 250

// refresh renews the lifetime of the addresses in the kernel, and verifies the fence.
func (r *Reconciler) refresh() {
	r.recheck = true
	if err := r.Host.Refresh(); err != nil {
		r.Log.Warn("cannot refresh the lifetime of addresses", "error", err)
	}
	if r.refreshes++; r.refreshes > len(r.guard.Addresses)/verifiedPerRefresh {
		r.refreshes = 0
		r.Host.Gate.Verify()
	}
}

// Stop has this node give back everything and want nothing any more, or ends that.
func (r *Reconciler) Stop(stopping bool) {
	r.stopping.Store(stopping)
	loop.Wake(r.wake)
}

// step gives the host what it may hold now. It returns false if that takes another step soon.
func (r *Reconciler) step() bool {
	clear(r.deadLinks)
	if r.Host.Gate.Broken() && !r.restoreFence() {
		r.Routers.Sync(r.Raft.View(), state.Allocation{}, nil)
		return false
	}
	view := r.Raft.View()
	if r.Host.Adopted.Pending(view, r.Clock.Now()) {
		return false
	}
	r.updateGuard(view)
	r.Announcer.SetGroups(len(view.Groups))
	fallback := r.Fallback.Priorities()
	promised := r.Host.Gate.Granted()
	groups := r.concerns.groups(view, r.Self.Node, promised)
	r.Keeper.Claim(r.wants(view, groups, promised))
	allocation := r.allocation(view, groups)
	if fallback != nil {
		allocation = r.allocationWithoutLease(view, fallback)
	}
	// The group's own interface has to work. The interface of a virtual MAC is down while the router is in state BACKUP.
	allocation.Allowed = r.onWorkingLinks(allocation.Allowed)
	held, withheld := r.withholdNew(view, allocation.Allowed)
	allocation.Allowed = held
	onVirtualMACs(view, allocation.Allowed)
	onVirtualMACs(view, allocation.Waiting)
	r.withoutLease = fallback != nil
	done := r.applyAllocation(view, allocation, fallback)
	r.announceMoved()
	if r.guardedIndex.Swap(r.guardSpec) != r.guardSpec {
		r.Reports.Outdated.Notify() // other nodes may wait for this
	}
	return done && !withheld
}

// Active returns the groups that this node is active for. The result must not be changed. Its Groups are nil before
// the first step, while it is not decided what becomes of the addresses of the previous process.
func (r *Reconciler) Active() ActiveGroups {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.active
}

// IsEmpty reports whether this host has none of the addresses.
func (r *Reconciler) IsEmpty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.onHost) == 0
}

// ActiveGroups names the groups of which this node has at least one address, with their serials, and says whether they are
// held without a lease.
type ActiveGroups struct {
	Groups       map[string]uint64
	WithoutLease bool
}
