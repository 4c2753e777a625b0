package serving

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
	"vipd/vip"
)

const (
	// The retry interval doubles while the kernel keeps refusing an address.
	minRetryInterval = 50 * time.Millisecond
	maxRetryInterval = time.Second

	// `ip address flush`, which network scripts run, loops until no address is left and fails after a few rounds. So
	// an address that is removed twice within flushWindow is only restored after flushPause.
	flushWindow = 100 * time.Millisecond
	flushPause  = 20 * time.Millisecond

	// A step waits for at most maxBatchTime while grants are arriving, and checks at least every batchPoll.
	batchPoll    = 2 * time.Millisecond
	maxBatchTime = 500 * time.Millisecond
)

// Reconciler claims addresses for this node, and keeps the host's addresses equal to those that it may serve.
type Reconciler struct {
	// HostChanged is notified when the host's addresses or interfaces change.
	HostChanged loop.Topic

	opts          Options
	activeChanged loop.Topic
	wake          chan struct{}
	kernelEvent   chan struct{} // receives when the kernel reports a change of addresses or links

	// Only the goroutine of Run uses these.
	relevant        relevantGroups
	planner         planner
	handovers       *handovers
	lastHolders     map[string]string
	leaseAcquiredAt uptime.Instant // as of the previous step
	retries         int            // consecutive steps in which the kernel refused an address
	restoredAt      time.Time      // when an address that another program had removed was last put back
	// suspended has the groups that were backing off from a failed prepare script in the previous step.
	suspended map[string]bool

	takeovers  *takeoverTracker
	scripts    *scriptRuns
	units      *unitJobs
	unreleased *unreleasedFile
	streams    *streams
	services   *serviceFailures
	standby    standbyTests
	stopping   atomic.Bool

	mu         sync.Mutex
	active     ActiveGroups
	isIdle     bool // the last step left no virtual IP on the host and no handover unfinished
	refusals   backoffs
	releasedAt map[string]uptime.Instant // by group that this node has recently handed over
	movedLinks map[string]bool           // links whose addresses have to be announced again
}

// NewReconciler returns a Reconciler that changes nothing before Run.
func NewReconciler(opts Options) *Reconciler {
	triggers := append([]*loop.Topic{&opts.Routers.Changed, &opts.Health.HealthChanged}, opts.Triggers...)
	wake := loop.Subscribe(triggers...)
	unreleased, left := openUnreleasedFile(opts.Prepared, opts.Log)
	r := &Reconciler{
		opts:            opts,
		wake:            wake,
		kernelEvent:     make(chan struct{}, 1),
		planner:         planner{ages: addressAges{inherited: opts.Inherited}},
		handovers:       newHandovers(left, rand.Uint64()>>1),
		leaseAcquiredAt: uptime.Never,
		unreleased:      unreleased,
		streams:         newStreams(opts),
		units:           newUnitJobs(opts, func() { loop.Wake(wake); opts.StatusChanged.Notify() }),
		takeovers:       newTakeoverTracker(),
		scripts:         newScriptRuns(opts.Scripts, opts.Clock, wake),
		services:        newServiceFailures(),
		standby:         standbyTests{groups: map[string]*loopbackTest{}},
		refusals:        newBackoffs(maxRefusalBackoff),
		movedLinks:      map[string]bool{},
		releasedAt:      map[string]uptime.Instant{},
	}
	for _, adopted := range opts.Server.OnHost() {
		r.movedLinks[adopted.Interface] = true // the announcer only defends addresses that it has announced
	}
	return r
}

// Run reconciles until ctx ends. It then removes all addresses, unless they are kept for a restart.
func (r *Reconciler) Run(ctx context.Context) error {
	defer r.scripts.shutdown()
	defer func() { r.units.shutdown(r.opts.RestartHold.Kept()) }()
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		began := r.opts.Clock.Now()
		var revoked []string
		if hasWaited := r.awaitGrants(ctx); hasWaited {
			revoked = r.revokedGroups()
		}
		// The fallback goes first, so that a group that continues without a lease is not removed in between.
		r.opts.Fallback.Step()
		if settled := r.step(); !settled {
			loop.ResetTimer(retry, min(minRetryInterval<<min(r.retries, 8), maxRetryInterval))
		}
		r.recordInterruptions(revoked, began)

		select {
		case <-ctx.Done():
			if !r.opts.RestartHold.Kept() {
				r.Clear()
			}
			return nil
		case <-r.wake:
		case <-retry.C:
			r.opts.Server.Recheck()
		case <-r.kernelEvent:
			r.retries = 0
			if time.Since(r.restoredAt) < flushWindow {
				loop.ResetTimer(retry, flushPause)
			} else {
				r.opts.Server.Recheck()
			}
			r.opts.Routers.HostChanged()
			r.HostChanged.Notify()
			// The same change may be about to fail a check, whose report must not wait for the reporter to rest after this one.
			r.opts.StatusChanged.NotifyLater()
		}
	}
}

// WatchHost passes the kernel's notifications about addresses and links to Run, until ctx ends.
func (r *Reconciler) WatchHost(ctx context.Context) error {
	return r.opts.Host.Watch(ctx, r.kernelEvent)
}

// RecordUnreleased keeps the list of release scripts that a crash would leave on disk, until ctx ends.
func (r *Reconciler) RecordUnreleased(ctx context.Context) error {
	r.unreleased.run(ctx)
	return nil
}

// RedirectStreams makes UDP streams follow the addresses that arrive or leave, until ctx ends.
func (r *Reconciler) RedirectStreams(ctx context.Context) error {
	r.streams.run(ctx)
	return nil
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
	active := ActiveGroups{SpecIndex: r.Active().SpecIndex, Stopping: r.stopping.Load(), Handovers: r.handovers.inProgress()}
	r.publish(active, nil, r.opts.Server.Serve(nil))
}

// Unrecorded returns the command that records the moves to this node which the Raft log lacks, or nil.
func (r *Reconciler) Unrecorded(view *state.State) *state.Command {
	if r.stopping.Load() || !r.opts.Self.IsRegisteredIn(view) || r.opts.Self.EntryIn(view).Leaving {
		return nil
	}
	moves := r.takeovers.unrecorded(view, r.opts.Self.Node, r.opts.Clock.Now())
	if len(moves) == 0 {
		return r.take(view) // This comes second, so that the prepare script gets its fencing token.
	}
	return &state.Command{Assign: &state.Assign{Moves: moves}}
}

// step observes, plans and executes once. settled reports that no further step is needed until something changes.
func (r *Reconciler) step() (settled bool) {
	adoptionPending := r.opts.RestartHold.AdoptionPending() // This comes first, so that the state is at least as new.
	cluster := r.opts.Health.Cluster()
	view := cluster.State
	withheld, isFenced := r.opts.Server.Withheld()
	if !isFenced && !r.stopping.Load() { // A node that stops goes on, in order to end its scripts and withdraw its claims.
		r.Clear()
		r.opts.Routers.Sync(cluster, state.Allocation{}, nil)
		return false
	}
	if adoptionPending {
		return false
	}
	if r.Active().Groups == nil {
		r.resumeAdopted(view)
	}
	for _, result := range r.scripts.collect(view) {
		r.handovers.scriptExited(result.group, result.exit())
		r.opts.StatusChanged.Notify()
	}

	o := r.observe(cluster)
	o.withheld = withheld
	var hasUnit map[string]bool
	hasUnit, o.usedByUnits = r.units.inUse()
	// The node claims a group by its own report, which has to learn that a backoff has ended.
	if !maps.Equal(o.suspended, r.suspended) {
		r.suspended = o.suspended
		r.opts.StatusChanged.Notify()
	}
	if r.services.update(cluster, r.Active().Groups, r.units.interrupted(), &r.standby) {
		r.opts.StatusChanged.Notify()
	}
	p := r.planner.plan(o)
	owned := r.opts.Routers.Sync(cluster, p.allocation, o.fallback)
	actions := r.handovers.step(handoverInput{
		view:           view,
		node:           o.node,
		owned:          vrrprouter.OnVirtualMACs(view, owned),
		leaving:        p.leaving,
		wasInterrupted: r.leaseAcquiredAt < o.leaseAcquiredAt && o.leaseAcquiredAt != uptime.Never,
		isGranted:      o.permitsScripts,
		hasUnit:        hasUnit,
	})
	r.leaseAcquiredAt = o.leaseAcquiredAt
	update := r.execute(o, p, actions)
	unitHandovers := r.executeUnits(cluster.Own(), o, p, actions.serve, update)

	if update.Complete && o.fallback == nil {
		r.recordTakeovers(o, p, actions.serve)
	}
	r.noteReleases(o, actions.serve)
	// This follows recordTakeovers, because subscribers call Unrecorded.
	active := ActiveGroups{
		SpecIndex: view.SpecIndex, WithoutLease: o.fallback != nil, Stopping: o.stopping,
		Handovers: r.allHandovers(unitHandovers), LastHolders: r.lastHolders, takings: maps.Clone(r.handovers.takings),
	}
	held := slices.DeleteFunc(slices.Clone(actions.serve), func(h state.Holding) bool { return p.inTransit[h.Group] })
	r.publish(active, held, update)
	r.opts.Routers.FinishStopped(cluster)
	r.announceAgain(actions.serve)
	return update.Complete && !p.provisional && len(o.suspended) == 0
}

// resumeAdopted marks the groups that the previous process left on the host as prepared.
func (r *Reconciler) resumeAdopted(view *state.State) {
	for name := range groupsWith(view, slices.Values(vip.IPs(r.opts.Server.OnHost()))) {
		r.handovers.resume(name)
	}
}

// announceAgain repeats the announcements that the virtual routers and LinksChanged have requested. A change of a link
// also concerns the VLANs and macvlans on top of it.
func (r *Reconciler) announceAgain(served []state.Holding) {
	groups := r.opts.Routers.TakeAnnouncements()
	for _, h := range served {
		if slices.Contains(groups, h.Group) {
			r.opts.Server.Announce(addressesOf(h))
		}
	}

	r.mu.Lock()
	moved := r.movedLinks
	r.movedLinks = map[string]bool{}
	r.mu.Unlock()
	if len(moved) > 0 {
		r.opts.Server.Announce(slices.DeleteFunc(addressesOf(served...), func(a vip.Address) bool {
			return !moved[a.Interface] && !moved[r.opts.LinkHealth(a.Interface).Link]
		}))
	}
}

// awaitGrants waits while a voter has more grants for this node. They arrive one datagram per round trip, and a step for
// each would delay the next.
func (r *Reconciler) awaitGrants(ctx context.Context) (hasWaited bool) {
	for began := time.Now(); r.opts.Lease.Status().AwaitsGrants && time.Since(began) < maxBatchTime; hasWaited = true {
		select {
		case <-r.wake: // The step that follows covers every other cause.
		case <-time.After(batchPoll):
		case <-ctx.Done():
			return hasWaited
		}
	}
	return hasWaited
}

func addressesOf(holdings ...state.Holding) []vip.Address {
	var addresses []vip.Address
	for _, h := range holdings {
		for _, a := range h.Addresses {
			addresses = append(addresses, vip.Address(a))
		}
	}
	return addresses
}
