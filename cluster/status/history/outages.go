package history

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/status"
)

// restFactor is how long Outages rests after a snapshot, as a multiple of the time that the snapshot took.
const restFactor = 5

// OutagesOptions configure [Outages].
type OutagesOptions struct {
	Node  string // the name of this node
	Clock platform.Clock
	// Snapshot returns the input of a snapshot.
	Snapshot func() status.Input
	// LastLoss returns this node's latest loss of its lease.
	LastLoss func() lease.QuorumLoss
	// Triggers are notified when the state of a group may have changed.
	Triggers []*loop.Topic
}

// Outages measures downtime. It takes a snapshot after every change and on every tick, and remembers for each group the
// last period in which its clients were served. When this node begins to serve them, the time since then is the downtime.
//
// A node can miss that a group was served, for example during a partition, so each measurement is an upper bound.
type Outages struct {
	opts  OutagesOptions
	wake  chan struct{}
	ended loop.Topic // is notified when this node has ended an outage

	mu             sync.Mutex
	firstSampledAt promise.Instant
	sampledAt      promise.Instant
	seenLoss       promise.Instant // the start of the latest loss of the lease at that time
	groups         map[string]*timeline
	finished       []outage
}

// timeline is what this node has seen of one group.
type timeline struct {
	last    period
	current status.Service
	// problem is why the group has not worked on this node since the last period, and heldHere is set if it was here.
	problem  string
	heldHere bool
}

// period is a time in which one node served a group's clients. The zero period means that none is known.
type period struct {
	holder string
	// from is the earliest time at which the period can have begun. It is zero if this process does not know one.
	from, until promise.Instant
	isOrderly   bool // the holder handed the group over, and nothing had failed
}

// outage is the time from the end of a period until this node served the group's clients.
type outage struct {
	group    string
	after    period
	endedAt  promise.Instant
	problem  string // see timeline
	heldHere bool
	// awaitsClient is set while another host's service check may still show that the outage has not ended.
	awaitsClient bool
}

// NewOutages returns an Outages that sees nothing before Run.
func NewOutages(opts OutagesOptions) *Outages {
	return &Outages{opts: opts, wake: loop.Subscribe(opts.Triggers...), groups: map[string]*timeline{}}
}

// Run takes snapshots until ctx ends.
func (o *Outages) Run(ctx context.Context) error {
	loop.Run(ctx, o.wake, func() time.Duration {
		began := time.Now()
		loss := o.opts.LastLoss()
		o.sample(o.opts.Snapshot(), loss, o.opts.Clock.Now())
		loop.Sleep(ctx, min(restFactor*time.Since(began), batchDelay/2))
		return loop.UntilTick()
	})
	return nil
}

func (o *Outages) sample(in status.Input, loss lease.QuorumLoss, now promise.Instant) {
	view := in.State
	if self := view.Nodes[o.opts.Node]; self == nil || self.IsWitness() {
		return
	}
	services := status.ServicesOf(in)
	o.mu.Lock()
	defer o.mu.Unlock()
	// A node that was stalled or has no quorum cannot tell what has happened since its previous snapshot.
	isContinuous := in.Local.Lease > 0 && now.Sub(o.sampledAt) <= 2*loop.Tick
	o.firstSampledAt = cmp.Or(o.firstSampledAt, now)
	o.sampledAt = now
	// After a stall, a node can regain its lease and its groups before the next snapshot.
	missedLoss := loss.Since != o.seenLoss && loss.Duration() > 0
	o.seenLoss = loss.Since
	maps.DeleteFunc(o.groups, func(name string, _ *timeline) bool { return view.Groups[name] == nil })
	o.finished = slices.DeleteFunc(o.finished, func(ended outage) bool { return view.Groups[ended.group] == nil })

	for i := range o.finished {
		// The previous holder's account of a failure can arrive just after the takeover.
		ended := &o.finished[i]
		isPlanned := view.Assignments[ended.group].Reason.Cause.IsPlanned()
		if now.Sub(ended.endedAt) < batchDelay && !isPlanned {
			ended.after.shorten(services, ended.group, now)
		}
	}
	for name := range view.Groups {
		if o.groups[name] == nil {
			o.groups[name] = &timeline{}
		}
		t := o.groups[name]
		if missedLoss && t.current.Works && t.current.Holder == o.opts.Node {
			t.current.Works = false
			t.last.until = min(t.last.until, loss.Since)
		}
		service := services.Of(name)
		if service.IsUntested && t.current.Works && t.current.Holder == service.Holder {
			service.Works = true // A check that starts over says nothing about the service.
		}
		t.follow(services, name, service, now, isContinuous)
		o.advance(t, view, name, service, now)
		o.confirm(t, name)
	}
}

// follow updates the end of the last period.
func (t *timeline) follow(
	services status.Services, group string, service status.Service, now promise.Instant, isContinuous bool,
) {
	continues := service.Works && service.Holder == t.last.holder
	if t.current.Works && (continues || isContinuous) {
		t.last.until = now
		t.last.isOrderly = true
	}
	t.last.shorten(services, group, now)
}

// advance moves a timeline to the current snapshot, and begins a new period if the group works again or has moved. The
// caller holds mu.
func (o *Outages) advance(t *timeline, view *state.State, group string, service status.Service, now promise.Instant) {
	previous := t.current
	t.current = service
	isHere := service.Holder == o.opts.Node
	// When hosts return together, the first report that a new process receives may be a stale one, from a holder that was
	// stalled. The end of that holder then looks like an orderly handover.
	hasEnded := previous.Works && previous.Holder != o.opts.Node && (!service.Works || service.Holder != previous.Holder)
	if hasEnded && t.last.isOrderly && t.last.until.Sub(o.firstSampledAt) < view.Profile.Renew {
		t.last = period{}
	}
	switch {
	case service.State == api.GroupBackup:
		*t = timeline{current: service} // Nothing is known about the clients of a router outside the cluster.
	case !service.Works:
		if isHere {
			t.heldHere = true
			t.problem = cmp.Or(t.problem, service.Problem)
		}
	case !previous.Works || previous.Holder != service.Holder:
		if isHere {
			o.finished = append(o.finished, outage{group, t.last, now, t.problem, t.heldHere, service.AwaitsClient})
			o.ended.Notify()
		}
		next := period{holder: service.Holder, until: now.Add(-view.Profile.Renew)}
		switch {
		case previous.State == api.GroupUnknown && !isHere:
			next.from = t.last.until // The period may have begun at any time while this node could not see the group.
		case t.last.holder != "" || previous.State == api.GroupDown || isHere:
			next.from = next.until // This node saw the period begin, in a snapshot that lags by up to a renewal interval.
		}
		*t = timeline{last: next, current: service}
	}
}

// confirm settles the end of an outage that awaits a client. If the client fails, the outage continues. The caller holds mu.
func (o *Outages) confirm(t *timeline, group string) {
	i := slices.IndexFunc(o.finished, func(ended outage) bool { return ended.group == group && ended.awaitsClient })
	switch {
	case i < 0:
	case t.current.State == api.GroupUnreachable && t.current.Holder == o.opts.Node:
		t.last = o.finished[i].after
		o.finished = slices.Delete(o.finished, i, i+1)
	case !t.current.AwaitsClient || !t.current.Works || t.current.Holder != o.opts.Node:
		o.finished[i].awaitsClient = false
		o.ended.Notify()
	}
}

// shorten moves the end of the period back to the holder's last known success, but not beyond its start.
func (p *period) shorten(services status.Services, group string, now promise.Instant) {
	if p.holder == "" {
		return
	}
	since, isOrderly := services.SinceLastSuccess(group, p.holder)
	p.until = min(p.until, now.Add(-since))
	if p.from != 0 {
		p.until = max(p.until, p.from)
	}
	p.isOrderly = p.isOrderly && isOrderly
}

// take removes the outages that this node has ended and for which isDue returns true, and returns them. worksHere says
// whether this node still serves the group's clients. others are the remaining outages.
func (o *Outages) take(isDue func(ended outage, worksHere bool) bool) (due, others []outage) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, ended := range o.finished {
		current := o.groups[ended.group].current
		if isDue(ended, current.Works && current.Holder == o.opts.Node) {
			due = append(due, ended)
		} else {
			others = append(others, ended)
		}
	}
	o.finished = slices.Clone(others)
	return due, others
}

// serviceOf returns a group's service in the last snapshot.
func (o *Outages) serviceOf(group string) status.Service {
	o.mu.Lock()
	defer o.mu.Unlock()
	if t := o.groups[group]; t != nil {
		return t.current
	}
	return status.Service{}
}
