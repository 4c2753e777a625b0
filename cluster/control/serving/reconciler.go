package serving

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/bond"
	"vipd/cluster/control/health"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vip"
)

const (
	// refreshInterval is how often the lifetimes of the addresses in the kernel are renewed.
	refreshInterval = vip.Lifetime / 3

	// verifiedPerRefresh spreads the cost of verifying the fence: with n times this many guarded addresses, it is
	// verified at every nth refresh. Nearly all changes by other programs are noticed at once anyway.
	verifiedPerRefresh = 250

	// The retry interval doubles while the kernel keeps refusing an address.
	minRetryInterval = 50 * time.Millisecond
	maxRetryInterval = time.Second

	// maxRefusalBackoff is the longest time for which the node avoids a group whose addresses the kernel refused.
	maxRefusalBackoff = 10 * time.Minute

	// `ip address flush`, which network scripts run, loops until no address is left and fails after a few rounds. So
	// an address that is removed twice within flushWindow is only restored after flushPause.
	flushWindow = 100 * time.Millisecond
	flushPause  = 20 * time.Millisecond

	// A burst of grants is over when none has arrived for batchGap, or after maxBatchTime.
	batchGap     = 4 * time.Millisecond
	maxBatchTime = 40 * time.Millisecond
)

// Lease is the part of [lease.Manager] that this package uses.
type Lease interface {
	Claim([]promise.Want)
	Challenged() map[netip.Addr]bool
	MarkUsed([]netip.Addr)
	ConfirmRemoved(remaining []netip.Addr)
	MaxDowntime(node string) time.Duration
	Status() lease.Status
}

// Fallback is the part of [vrrprouter.Fallback] that this package uses.
type Fallback interface {
	Step() time.Duration
	Priorities() vrrprouter.Priorities
}

// Options configure a [Reconciler].
type Options struct {
	Self      state.Identity
	Clock     platform.Clock
	Log       *slog.Logger
	Fatal     loop.Fatal
	Replica   consensus.Replica
	Reports   *health.Reports
	Host      *lease.Host
	Lease     Lease
	Fallback  Fallback
	Routers   *vrrprouter.Manager
	Announcer platform.Announcer
	Scripts   Scripts
	// LinkHealth returns the state of an interface and of the ports below it.
	LinkHealth func(name string) bond.Health
	// ResetConnections aborts the TCP connections of addresses, like [vip.ResetConnections].
	ResetConnections func([]vip.Address) (int, error)
	// RecordTakeovers adds takeovers to the cluster's history. It must not block.
	RecordTakeovers func([]Takeover)
	// Triggers are notified when something that Lease or Fallback returns has changed.
	Triggers []*loop.Topic
	// StatusChanged is notified when the result of [Reconciler.Status] changes.
	StatusChanged *loop.Topic
}

// ActiveGroups describes what this node is serving.
type ActiveGroups struct {
	// Groups has the groups with at least one address on this host, and the generations of their assignments. It is
	// nil until the reconciler has decided what happens to the addresses of the previous process.
	Groups map[string]uint64
	// Handovers has the groups that are waiting for a script on this node. They are not served.
	Handovers    map[string]Handover
	WithoutLease bool // the groups are served in the quorum-loss fallback
	Stopping     bool // the node is releasing all groups
}

// Reconciler claims addresses for this node, and keeps the host's addresses equal to those that it may serve.
type Reconciler struct {
	// HostChanged is notified when the host's addresses or interfaces change.
	HostChanged loop.Topic

	opts          Options
	activeChanged loop.Topic
	wake          chan struct{}
	kernelEvent   chan struct{} // receives when the kernel reports a change of addresses or links

	// Only the goroutine of Run uses these.
	relevant  relevantGroups
	planner   planner
	handovers *handovers
	host      hostSync
	retries   int // consecutive steps in which the kernel refused an address
	refreshes int // since the fence was last verified

	takeovers    *takeoverTracker
	scripts      *scriptRuns
	guardedIndex atomic.Uint64
	withholding  atomic.Bool
	stopping     atomic.Bool

	mu         sync.Mutex
	active     ActiveGroups
	onHost     []vip.Address
	refusals   backoffs
	movedLinks map[string]bool // links whose addresses have to be announced again
}

// NewReconciler returns a Reconciler that changes nothing before Run.
func NewReconciler(opts Options) *Reconciler {
	triggers := append([]*loop.Topic{
		&opts.Host.Gate.Changed,
		&opts.Routers.Changed,
		opts.Replica.Commits(),
		opts.Reports.HealthChanged.Later(),
		opts.Reports.GuardChanged.Later(),
	}, opts.Triggers...)
	wake := loop.Subscribe(triggers...)
	r := &Reconciler{
		opts:        opts,
		wake:        wake,
		kernelEvent: make(chan struct{}, 1),
		planner:     planner{ages: addressAges{inherited: opts.Host.Guard().Addresses}},
		handovers:   newHandovers(),
		host: hostSync{
			host:      opts.Host,
			lease:     opts.Lease,
			announcer: opts.Announcer,
			log:       opts.Log,
			fatal:     opts.Fatal,
			reset:     opts.ResetConnections,
			guard:     opts.Host.Guard(),
			stale:     true,
		},
		takeovers:  newTakeoverTracker(),
		scripts:    newScriptRuns(opts.Scripts, opts.Clock, wake),
		refusals:   newBackoffs(maxRefusalBackoff),
		movedLinks: map[string]bool{},
	}
	if adopted := opts.Host.Adopted; adopted != nil {
		r.onHost = adopted.OnHost
		r.host.onHost = adopted.OnHost
		r.host.served = adopted.OnHost
		for _, a := range adopted.OnHost {
			r.movedLinks[a.Interface] = true // the announcer only defends addresses that it has announced
		}
	}
	return r
}

// Run reconciles until ctx ends. It then removes all addresses, unless they are kept for a restart.
func (r *Reconciler) Run(ctx context.Context) error {
	defer r.scripts.shutdown()
	refresh := time.NewTicker(refreshInterval)
	defer refresh.Stop()
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		// The fallback goes first, so that a group that continues without a lease is not removed in between.
		r.opts.Fallback.Step()
		result := r.step()
		if !result.settled {
			loop.ResetTimer(retry, min(minRetryInterval<<min(r.retries, 8), maxRetryInterval))
		}
		if result.changes >= promise.PerDatagram {
			r.awaitBatch(ctx)
		}

		select {
		case <-ctx.Done():
			if !r.opts.Host.Gate.Kept() {
				r.Clear()
			}
			return nil
		case <-r.wake:
		case <-retry.C:
			r.host.stale = true
		case <-r.kernelEvent:
			r.retries = 0
			if time.Since(r.host.restoredAt) < flushWindow {
				loop.ResetTimer(retry, flushPause)
			} else {
				r.host.stale = true
			}
			r.opts.Routers.HostChanged()
			r.HostChanged.Notify()
			r.opts.StatusChanged.Notify()
		case <-refresh.C:
			r.refresh()
		}
	}
}

// WatchHost passes the kernel's notifications about addresses and links to Run, until ctx ends.
func (r *Reconciler) WatchHost(ctx context.Context) error {
	return r.opts.Host.Watch(ctx, r.kernelEvent)
}

// SetStopping makes the node hand over all its groups and claim no more, or ends that.
func (r *Reconciler) SetStopping(stopping bool) {
	r.stopping.Store(stopping)
	loop.Wake(r.wake)
}

// LinksChanged requests new announcements on links whose neighbours may have to learn another port or MAC address.
func (r *Reconciler) LinksChanged(links []string) {
	r.mu.Lock()
	for _, link := range links {
		r.movedLinks[link] = true
	}
	r.mu.Unlock()
	loop.Wake(r.wake)
	r.opts.StatusChanged.Notify()
}

// Clear removes all virtual IPs from the host. It must not be called while Run is running.
func (r *Reconciler) Clear() {
	r.publish(nil, r.host.update(nil), false)
}

// Active returns what this node is serving. The caller must not modify the result.
func (r *Reconciler) Active() ActiveGroups {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.active
}

// ActiveChanged returns the topic that is notified when the result of Active changes.
func (r *Reconciler) ActiveChanged() *loop.Topic { return &r.activeChanged }

// OnHost returns the virtual IPs that this node has configured on its host. The caller must not modify the result.
func (r *Reconciler) OnHost() []vip.Address {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.onHost
}

// IsIdle reports whether the host has no virtual IP, and no prepare or release script is running.
func (r *Reconciler) IsIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.onHost) == 0 && len(r.active.Handovers) == 0
}

// GuardedIndex returns the index of the specification whose addresses the fence guards. The host serves no address
// that is missing from that specification.
func (r *Reconciler) GuardedIndex() uint64 { return r.guardedIndex.Load() }

// Withholding reports whether the node is waiting for the other members to guard new addresses.
func (r *Reconciler) Withholding() bool { return r.withholding.Load() }

// Unrecorded returns the moves to this node that have to be written to the Raft log.
func (r *Reconciler) Unrecorded(view *state.State) []state.Move {
	return r.takeovers.unrecorded(view, r.opts.Self.Node, r.opts.Clock.Now())
}

type stepResult struct {
	settled bool // no further step is needed until something changes
	changes int  // the number of addresses that were added or removed
}

// step observes, plans and executes once.
func (r *Reconciler) step() stepResult {
	if r.opts.Host.Gate.Broken() && !r.host.restoreFence() {
		r.Clear()
		r.opts.Routers.Sync(r.opts.Replica.View(), state.Allocation{}, nil)
		return stepResult{}
	}
	view := r.opts.Replica.View()
	if r.opts.Host.Adopted.Pending(view, r.opts.Clock.Now()) {
		return stepResult{}
	}
	if r.Active().Groups == nil {
		r.resumeAdopted(view)
	}
	for _, result := range r.scripts.collect(view) {
		r.handovers.scriptExited(result.group, result.err == nil)
		r.opts.StatusChanged.Notify()
	}
	guardBefore := r.host.guard
	if r.host.updateGuard(view, r.opts.Self.EntryIn(view) != nil) {
		r.planner.unguarded.add(guardBefore, r.host.guard, view.SpecIndex, r.opts.Clock.Now())
	}

	o := r.observe(view)
	p := r.planner.plan(o)
	owned := r.opts.Routers.Sync(view, p.allocation, o.fallback)
	actions := r.handovers.step(handoverInput{
		view:    view,
		node:    o.node,
		owned:   vrrprouter.OnVirtualMACs(view, owned),
		leaving: p.leaving,
	})
	update := r.execute(o, p, actions)

	if update.complete && o.fallback == nil {
		r.recordTakeovers(o, p, actions.serve)
	}
	r.publish(actions.serve, update, o.fallback != nil) // after recordTakeovers, because subscribers call Unrecorded
	r.opts.Routers.FinishStopped(view)
	r.announceAgain(actions.serve)
	r.withholding.Store(p.withholding)
	if r.guardedIndex.Swap(r.host.guardSpec) != r.host.guardSpec {
		r.opts.StatusChanged.Notify() // other nodes may be waiting to take a new address
	}
	return stepResult{
		settled: update.complete && !p.provisional && len(o.suspended) == 0,
		changes: len(update.Added) + len(update.Removed),
	}
}

// resumeAdopted marks the groups that the previous process left on the host as prepared.
func (r *Reconciler) resumeAdopted(view *state.State) {
	for name := range groupsWith(view, slices.Values(IPs(r.host.served))) {
		r.handovers.resume(name)
	}
}

func (r *Reconciler) observe(view *state.State) observation {
	o := observation{
		now:             r.opts.Clock.Now(),
		view:            view,
		node:            r.opts.Self.Node,
		self:            r.opts.Self.EntryIn(view),
		stopping:        r.stopping.Load(),
		deadLinks:       map[string]bool{},
		suspended:       r.scripts.suspended(),
		scripts:         r.handovers.inProgress(),
		fallback:        r.opts.Fallback.Priorities(),
		granted:         r.opts.Host.Gate.Granted(),
		challenged:      r.opts.Lease.Challenged(),
		leaseAcquiredAt: r.opts.Lease.Status().AcquiredAt,
		heldElsewhere:   r.opts.Reports.HasHeld,
		guardedByAll:    func(specIndex uint64) bool { return r.opts.Reports.GuardedByAll(view, specIndex) },
	}
	o.groups = r.relevant.update(view, o.node, o.granted)
	for name := range o.fallback {
		if g := view.Groups[name]; g != nil {
			o.groups[name] = g
		}
	}
	if o.mayHoldGroups() {
		o.fitness = r.opts.Reports.OwnHealthFor(view, o.groups)
	}
	// Looking up an interface that is not monitored yet is slow, so each is looked up once.
	for _, g := range o.groups {
		for _, address := range g.Addresses {
			if _, known := o.deadLinks[address.Interface]; !known {
				o.deadLinks[address.Interface] = r.opts.LinkHealth(address.Interface).Dead
			}
		}
	}
	return o
}

// execute carries out a plan. The order matters: connections are reset while their addresses are still granted and
// served, and a release script starts only after its addresses are gone.
func (r *Reconciler) execute(o observation, p plan, actions handoverActions) hostUpdate {
	for _, group := range actions.abort {
		r.scripts.abort(group)
	}
	r.host.resetConnections(addressesOf(actions.reset...))
	r.opts.Lease.Claim(p.wants(func(group string) bool { return r.handovers.retains(o.groups[group]) }))
	r.opts.Announcer.SetGroups(len(o.view.Groups))
	update := r.host.update(addressesOf(actions.serve...))
	r.recordRefusals(actions.serve, update.Outcome)
	for _, g := range actions.prepare {
		var token uint64
		if a := o.view.Assignments[g.Name]; a.Holder == o.node && o.fallback == nil {
			token = a.Generation
		}
		r.scripts.startPrepare(g, token)
	}
	for _, g := range actions.release {
		r.scripts.startRelease(g)
	}
	return update
}

// recordRefusals starts a backoff for each group with an address that the kernel refused.
func (r *Reconciler) recordRefusals(served []state.Holding, outcome vip.Outcome) {
	if len(outcome.Failed) > 0 {
		r.retries++
	} else {
		r.retries = 0
	}
	problems := refusedGroups(served, outcome)
	now := r.opts.Clock.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range served {
		problem, refused := problems[h.Group]
		switch {
		case refused && r.refusals.fail(h.Group, problem, now):
			r.opts.Log.Warn("the kernel refused an address", "group", h.Group, "problem", problem)
			r.opts.StatusChanged.Notify()
		case !refused && r.refusals.succeed(h.Group):
			r.opts.Log.Info("the kernel has accepted all addresses of the group", "group", h.Group)
			r.opts.StatusChanged.Notify()
		}
	}
}

// refusedGroups describes, by group, an address that the kernel refused. It ignores missing interfaces: the health
// report covers those, and recovers as soon as the interface is back.
func refusedGroups(served []state.Holding, outcome vip.Outcome) map[string]string {
	if len(outcome.Failed) == 0 {
		return nil
	}
	groupOf := map[addressID]string{}
	for _, h := range served {
		for _, a := range addressesOf(h) {
			groupOf[idOf(a)] = h.Group
		}
	}
	problems := map[string]string{}
	for _, f := range outcome.Failed {
		if group, ok := groupOf[idOf(f.Address)]; ok && !errors.Is(f.Err, vip.ErrNoInterface) {
			problems[group] = fmt.Sprintf("%s on %s: %v", f.Address.Prefix.Addr(), f.Address.Interface, f.Err)
		}
	}
	return problems
}

func (r *Reconciler) recordTakeovers(o observation, p plan, served []state.Holding) {
	confirmed := r.takeovers.update(takeoverInput{
		now:           r.opts.Clock.Now(),
		view:          o.view,
		node:          o.node,
		waiting:       p.allocation.Waiting,
		served:        served,
		preparing:     r.handovers.groupsIn(preparing),
		downtimeSince: r.opts.Lease.MaxDowntime,
		quorumLoss:    r.opts.Lease.Status().LastLoss,
		heldElsewhere: r.opts.Reports.HasHeld,
	})
	if len(confirmed) > 0 {
		r.opts.RecordTakeovers(confirmed)
	}
}

// publish makes the result of an update visible to other goroutines.
func (r *Reconciler) publish(served []state.Holding, update hostUpdate, withoutLease bool) {
	before := r.Active()
	after := ActiveGroups{
		Groups:       map[string]uint64{},
		Handovers:    r.handovers.inProgress(),
		WithoutLease: withoutLease,
		Stopping:     r.stopping.Load(),
	}
	isPresent := func(a state.Address) bool { return update.Has(a.Prefix.Addr()) }
	for _, h := range served {
		_, wasActive := before.Groups[h.Group]
		assumedPresent := update.err != nil && wasActive
		if assumedPresent || slices.ContainsFunc(h.Addresses, isPresent) {
			after.Groups[h.Group] = h.Generation
		}
	}
	r.mu.Lock()
	r.active = after
	r.onHost = r.host.onHost
	r.mu.Unlock()
	if reflect.DeepEqual(before, after) {
		return
	}

	r.activeChanged.Notify()
	r.opts.StatusChanged.NotifyLater()
	for _, group := range slices.Sorted(maps.Keys(after.Groups)) {
		if _, ok := before.Groups[group]; !ok {
			r.opts.Log.Info("acquired group", "group", group, "generation", after.Groups[group])
		}
	}
	for _, group := range slices.Sorted(maps.Keys(before.Groups)) {
		if _, ok := after.Groups[group]; !ok {
			r.opts.Log.Info("released group", "group", group)
		}
	}
}

// announceAgain repeats the announcements that the virtual routers and LinksChanged have requested. A change of a link
// also concerns the VLANs and macvlans on top of it.
func (r *Reconciler) announceAgain(served []state.Holding) {
	groups := r.opts.Routers.TakeAnnouncements()
	for _, h := range served {
		if slices.Contains(groups, h.Group) {
			r.host.announce(addressesOf(h))
		}
	}

	r.mu.Lock()
	moved := r.movedLinks
	r.movedLinks = map[string]bool{}
	r.mu.Unlock()
	if len(moved) > 0 {
		r.host.announce(slices.DeleteFunc(slices.Clone(r.host.served), func(a vip.Address) bool {
			return !moved[a.Interface] && !moved[r.opts.LinkHealth(a.Interface).Link]
		}))
	}
}

// awaitBatch waits for the end of a burst of grants. Grants arrive one datagram at a time, and a step for each would
// delay the next. A host without a fence never waits, because it keeps serving a revoked address until the next step.
func (r *Reconciler) awaitBatch(ctx context.Context) {
	if !r.opts.Host.Gate.Enforced() {
		return
	}
	for range maxBatchTime / batchGap {
		if !loop.Sleep(ctx, batchGap) || !loop.Woken(r.wake) {
			break
		}
	}
	loop.Wake(r.wake)
}

// refresh renews the lifetimes of the addresses in the kernel, and verifies the fence.
func (r *Reconciler) refresh() {
	r.host.stale = true
	if err := r.opts.Host.Refresh(); err != nil {
		r.opts.Log.Warn("cannot renew the lifetimes of the virtual IPs", "error", err)
	}
	r.refreshes++
	if r.refreshes > len(r.host.guard.Addresses)/verifiedPerRefresh {
		r.refreshes = 0
		r.opts.Host.Gate.Verify()
	}
}
