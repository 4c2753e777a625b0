package history

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/status"
	"vipd/cluster/uptime"
)

// OutagesOptions configure [Outages].
type OutagesOptions struct {
	Node  string // the name of this node
	Clock platform.Clock
	// Snapshot returns the input of a snapshot.
	Snapshot func() status.Input
	// LastLoss returns this node's latest loss of its lease.
	LastLoss func() explain.QuorumLoss
	// LastLapse returns when the fence last closed before a late renewal.
	LastLapse func() explain.Lapse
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
	firstSampledAt uptime.Instant
	sampledAt      uptime.Instant
	seenLoss       uptime.Instant // the start of the latest loss of the lease at that time
	seenLapse      explain.Lapse
	groups         map[string]*timeline
	finished       []outage
}

// NewOutages returns an Outages that sees nothing before Run.
func NewOutages(opts OutagesOptions) *Outages {
	return &Outages{opts: opts, wake: loop.Subscribe(opts.Triggers...), groups: map[string]*timeline{}}
}

// Run takes snapshots until ctx ends.
func (o *Outages) Run(ctx context.Context) error {
	pace := loop.Pace{Limit: 3 * loop.Tick}
	loop.Run(ctx, o.wake, func() time.Duration {
		began := time.Now()
		loss, lapse := o.opts.LastLoss(), o.opts.LastLapse()
		o.sample(o.opts.Snapshot(), loss, lapse, o.opts.Clock.Now())
		pace.Rest(ctx, began, batchDelay/2)
		return loop.UntilTick()
	})
	return nil
}

func (o *Outages) sample(in status.Input, loss explain.QuorumLoss, lapse explain.Lapse, now uptime.Instant) {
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
	wasStalled := loss.Why.Cause == state.DaemonStalled || loss.Why.Cause == state.HostSuspended
	missedLapse := lapse != o.seenLapse
	o.seenLoss = loss.Since
	o.seenLapse = lapse
	maps.DeleteFunc(o.groups, func(name string, _ *timeline) bool { return view.Groups[name] == nil })
	o.finished = slices.DeleteFunc(o.finished, func(ended outage) bool { return view.Groups[ended.group] == nil })

	for i := range o.finished {
		// Once the group has been away again, a report of a handover is about that later absence.
		ended := &o.finished[i]
		ended.hasLeftAgain = ended.hasLeftAgain || o.groups[ended.group].current.Holder != o.opts.Node
		if now.Sub(ended.endedAt) < batchDelay && !ended.hasLeftAgain {
			ended.revise(services, view, now)
		}
	}
	for name := range view.Groups {
		if o.groups[name] == nil {
			o.groups[name] = &timeline{}
		}
		t := o.groups[name]
		switch {
		case !t.current.Works || t.current.Holder != o.opts.Node:
		case missedLoss && (wasStalled || !view.Groups[name].FallsBack()):
			t.interrupt(loss.Since, "")
		case missedLapse:
			t.interrupt(lapse.Since.Add(-view.Profile.Margin), "its lease was renewed too late")
		}
		service := services.Of(name)
		if t.current.Works && t.current.Holder == o.opts.Node {
			if node, ago := services.HandedOver(name); node != "" && now.Add(-ago).Sub(t.last.from) > view.Profile.Lease {
				t.interrupt(now.Add(-ago-1), "") // That node has served too, in the fallback, and its clients have now come back.
			}
		}
		if t.current.Works && t.current.Holder == o.opts.Node && service.IsAlsoHere {
			service = t.current // The first report of a daemon that was stalled still lists what it had before.
		}
		if service.IsUntested && t.current.Works && t.current.Holder == service.Holder {
			service.Works = true // A check that starts over says nothing about the service.
		}
		service = o.applyClients(t, name, service)
		t.follow(services, name, service, now, isContinuous)
		o.advance(t, services, view, name, service, now)
	}
}

// applyClients takes in the service checks that other hosts run as clients, and returns the corrected service. Their failure is
// no outage by itself, because a service may admit its clients and refuse the other hosts. But if they reached the previous
// holder and have never reached this one, the takeover has not been shown to end the outage. The caller holds mu.
func (o *Outages) applyClients(t *timeline, group string, service status.Service) status.Service {
	isSameHolder := service.Holder == t.last.holder
	t.last.hadClients = t.last.hadClients || (isSameHolder && len(service.Clients) > 0)
	i := slices.IndexFunc(o.finished, func(ended outage) bool { return ended.group == group && ended.awaitsClient })
	if service.IsDoubted && isSameHolder && !t.last.hadClients && t.before.hadClients && t.before.holder != service.Holder {
		t.last, t.before = t.before, period{}
		t.current.Works = false
		if i >= 0 {
			o.finished = slices.Delete(o.finished, i, i+1)
		}
	} else if i >= 0 && (!service.AwaitsClient || !service.Works || !isSameHolder) {
		o.finished[i].awaitsClient = false
		o.ended.Notify()
	}
	if service.IsDoubted && t.last.hadClients && service.Holder != t.last.holder {
		t.doubted = service.Holder
		service.Works = false
		service.Problem = "its service check failed from the other hosts"
	}
	return service
}

// advance moves a timeline to the current snapshot, and begins a new period if the group works again or has moved. The
// caller holds mu.
func (o *Outages) advance(
	t *timeline, services status.Services, view *state.State, group string, service status.Service, now uptime.Instant,
) {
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
			ended := outage{group: group, after: t.last, endedAt: now, problem: t.problem, heldHere: t.heldHere, doubted: t.doubted}
			if a := view.Assignments[group]; a.Holder == o.opts.Node {
				ended.generation = a.Generation
			}
			ended.awaitsClient = service.AwaitsClient && t.last.hadClients
			ended.revise(services, view, now)
			o.finished = append(o.finished, ended)
			o.ended.Notify()
		}
		next := period{holder: service.Holder, until: now.Add(-view.Profile.Renew)}
		switch {
		case previous.State == api.GroupUnknown && !isHere:
			next.from = t.last.until // The period may have begun at any time while this node could not see the group.
		case t.last.holder != "" || previous.State == api.GroupDown || isHere:
			next.from = next.until // This node saw the period begin, in a snapshot that lags by up to a renewal interval.
		}
		next.hadClients = len(service.Clients) > 0
		*t = timeline{last: next, before: t.last, current: service}
	}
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
