package history

import (
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/serving"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

const (
	// maxContactGap is how long a node may send nothing and still be assumed to have served its groups throughout.
	// Reports are repeated on a tick, so almost two ticks can pass after one that was sent in between.
	maxContactGap = 2 * loop.Tick
	// outageReportedFor is how long an outage stays in the report after it has ended.
	outageReportedFor = 3 * time.Second
)

// ObserverOptions configure an Observer.
type ObserverOptions struct {
	Node    string // the name of this node
	Clock   platform.Clock
	Replica consensus.Replica
	// OnChange is called when Observer.Outages has a new entry. It must not block.
	OnChange func()
}

// Observer measures outages from what this node sees of the holders: their reports say which groups they serve, and their
// lease renewals show that they are still alive. All times come from the local clock.
//
// An observer can miss that a group was served, for example during a partition, so each measurement is an upper bound.
// The [Recorder] of the new holder takes the shortest that any node has made.
type Observer struct {
	opts     ObserverOptions
	restored loop.Topic // see takeRestored

	mu        sync.Mutex
	groups    map[string]*service
	holds     map[string]map[string]uint64 // by node: Holds of its last report
	reachable []Restoration
}

// service is the latest period in which a group was served.
type service struct {
	node       string
	generation uint64
	from       promise.Instant
	until      promise.Instant // the last time at which the group is known to have been served
	lastSeen   promise.Instant // the last report or renewal
	ended      bool
	// unreachable is set if the period ended although the node still holds the group.
	unreachable bool
	// restartHold is set if the node's kernel may have kept serving after its daemon stopped renewing.
	restartHold bool
	// resumed is set if the period is only known from the first report of a node that had sent nothing for a while.
	resumed bool
	// outageFrom is when the outage before this period began. It is zero if that is unknown.
	outageFrom promise.Instant
}

// Restoration says that a group of this node became reachable again without having moved.
type Restoration struct {
	Group      string
	Generation uint64
	At         promise.Instant
	Downtime   time.Duration
}

// NewObserver returns an Observer. The caller passes all reports to Report and all renewals to Renewal.
func NewObserver(opts ObserverOptions) *Observer {
	return &Observer{opts: opts, groups: map[string]*service{}, holds: map[string]map[string]uint64{}}
}

// Renewal records that node is alive, and so still serves the groups of its last report.
func (o *Observer) Renewal(node string) {
	now := o.opts.Clock.Now()
	restartHold := hasRestartHold(o.opts.Replica.View(), node)
	o.mu.Lock()
	defer o.mu.Unlock()
	for group := range o.holds[node] {
		if s := o.groups[group]; s.continuesOn(node, now) && !s.resumed {
			s.until = now
			s.lastSeen = now
			s.restartHold = restartHold
		}
	}
}

func hasRestartHold(view *state.State, node string) bool {
	return view.Nodes[node] != nil && view.Nodes[node].ExtendedLease != 0
}

// replied records that a holder was still serving its groups on a segment at some time after its last renewal.
func (o *Observer) replied(view *state.State, on segment, at promise.Instant) {
	o.mu.Lock()
	defer o.mu.Unlock()
	elsewhere := func(address state.Address) bool { return address.Interface != on.iface }
	for name := range o.holds[on.holder] {
		if group := view.Groups[name]; group == nil || slices.ContainsFunc(group.Addresses, elsewhere) {
			continue
		}
		if s := o.groups[name]; s != nil && s.node == on.holder && !s.ended && !s.resumed {
			s.until = max(s.until, at)
		}
	}
}

// Report records which groups a node serves.
func (o *Observer) Report(node string, report health.Report) {
	if o.update(o.opts.Replica.View(), node, report) {
		o.opts.OnChange()
	}
}

// update reports whether an outage has ended.
func (o *Observer) update(view *state.State, node string, report health.Report) (outageEnded bool) {
	now := o.opts.Clock.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	for name := range o.holds[node] {
		if s := o.groups[name]; s != nil && s.node == node && report.Holds[name] == 0 {
			s.ended = true
			s.unreachable = false
			if report.NoLease {
				s.endWithLease(now, view)
			}
		}
	}
	o.holds[node] = report.Holds
	if len(o.groups) > len(view.Groups) {
		maps.DeleteFunc(o.groups, func(name string, _ *service) bool { return view.Groups[name] == nil })
	}

	restartHold := hasRestartHold(view, node)
	for name, generation := range report.Holds {
		group := view.Groups[name]
		s := o.groups[name]
		if group == nil || s != nil && s.node != node && generation < s.generation {
			continue // the report was overtaken by that of the next holder
		}
		switch unreachableFor := report.UnreachableFor(group); {
		case unreachableFor > 0:
			s.markUnreachable(node, now.Add(-unreachableFor))
		case s.continuesOn(node, now):
			// The fence closes shortly before the holder notices that its lease has expired and reports that.
			s.until = max(s.until, now.Add(-view.Profile.Renew))
			s.lastSeen = now
			s.generation = generation
			s.restartHold = restartHold
			s.resumed = false
		default:
			if s != nil && s.node != node && !s.ended {
				// The previous holder has not reported a handover, so it served until its fence closed at the latest.
				s.endBefore(now.Add(-view.Profile.FencedGap()))
			}
			next := s.next(node, now)
			next.generation = generation
			next.restartHold = restartHold
			o.groups[name] = next
			outageEnded = outageEnded || next.outageFrom != 0
			if node == o.opts.Node && s != nil && s.node == node && s.unreachable {
				o.reachable = append(o.reachable, Restoration{name, generation, now, now.Sub(s.until)})
				o.restored.Notify()
			}
		}
	}
	return outageEnded
}

// Outages returns the outages that have just ended, for this node's report. Only voters receive renewals, so a learner
// reports none: its measurements could not improve on theirs.
func (o *Observer) Outages() map[string]health.Outage {
	if !o.opts.Replica.View().Votes(o.opts.Node) {
		return nil
	}
	now := o.opts.Clock.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	outages := map[string]health.Outage{}
	for name, s := range o.groups {
		if s.outageFrom != 0 && now.Sub(s.from) < outageReportedFor {
			outages[name] = health.Outage{EndedBy: s.node, Length: s.from.Sub(s.outageFrom)}
		}
	}
	return outages
}

// lastOutage returns the length of the outage that this node has ended at the given time, or false if it has not observed
// its beginning.
func (o *Observer) lastOutage(group string, endedAt promise.Instant) (time.Duration, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.groups[group]
	if s == nil || s.node != o.opts.Node || s.outageFrom == 0 {
		return 0, false
	}
	if endedAt.After(s.outageFrom) && endedAt.Before(s.from) { // This node's own report was late.
		return endedAt.Sub(s.outageFrom), true
	}
	return s.from.Sub(s.outageFrom), true
}

// hasSeen reports whether the observer has received this node's report of a takeover, or that of a later holder.
func (o *Observer) hasSeen(t serving.Takeover) bool {
	now := o.opts.Clock.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.groups[t.Group]
	return s.continuesOn(o.opts.Node, now) || s != nil && s.from.After(t.At)
}

// takeRestored returns each Restoration once.
func (o *Observer) takeRestored() []Restoration {
	o.mu.Lock()
	defer o.mu.Unlock()
	restored := o.reachable
	o.reachable = nil
	return restored
}

// continuesOn reports whether a sign of life from node extends the period. s may be nil.
func (s *service) continuesOn(node string, now promise.Instant) bool {
	return s != nil && s.node == node && !s.ended && now.Sub(s.lastSeen) <= maxContactGap
}

// endWithLease corrects the end of a period whose holder has just lost its lease. Its renewals may have kept arriving,
// but whatever cut it off from the voters a lease ago may have cut it off from the clients too. In a drill the network
// works, so the holder served until its fence closed.
func (s *service) endWithLease(now promise.Instant, view *state.State) {
	if view.Drill.Rehearses(s.node) {
		s.endBefore(now.Add(-view.Profile.FencedGap()))
		return
	}
	s.endBefore(now.Add(-view.Profile.FailoverTime()))
}

// endBefore moves the end of the period back to a time, but not beyond its start.
func (s *service) endBefore(latest promise.Instant) { s.until = max(s.from, min(s.until, latest)) }

// markUnreachable ends the period retroactively, because clients have not reached node since then. s may be nil.
func (s *service) markUnreachable(node string, since promise.Instant) {
	if s != nil && s.node == node {
		s.until = min(s.until, since)
		if sawItBegin := s.outageFrom != 0; sawItBegin {
			s.until = max(s.from, s.until) // The time before that belongs to the previous outage.
		}
		s.ended = true
		s.unreachable = true
	}
}

// next returns the period that follows s, which may be nil.
func (s *service) next(node string, now promise.Instant) *service {
	next := &service{node: node, from: now, until: now, lastSeen: now}
	switch {
	case s == nil:
	case s.restartHold && (!s.ended || s.node == node && !s.unreachable):
		// The kernel may have kept serving. The first report of a restarted daemon can come before it has found its
		// addresses, so that report does not prove the opposite.
	case s.resumed:
		// A paused virtual machine still lists its groups in the first report after it resumes. That was no service.
		next.outageFrom = s.outageFrom
	default:
		next.outageFrom = s.until
		next.resumed = s.node == node && !s.ended
	}
	return next
}
