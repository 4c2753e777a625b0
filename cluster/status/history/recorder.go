package history

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/serving"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// The history must not keep Raft busy, least of all during a failover.
const (
	// batchDelay lets related events share a command, and lets the previous holder report why it has lost a group.
	batchDelay = 250 * time.Millisecond
	// maxMeasureDelay is how long a takeover waits for the snapshot that ends its outage.
	maxMeasureDelay = time.Second
	// minInterval is the minimum time between two commands of a node.
	minInterval = time.Second
)

// RecorderOptions configure a Recorder.
type RecorderOptions struct {
	Node     string // the name of this node
	Log      *slog.Logger
	Replica  consensus.Replica
	Proposer consensus.Proposer
	Health   *health.Store
	Outages  *Outages
}

// Recorder batches this node's events and proposes them. Each batch has a sequence number and is retried until it is in
// the log, so every event is recorded exactly once.
type Recorder struct {
	opts RecorderOptions
	wake chan struct{}

	// The following are used only by Run.
	damper     eventDamper
	active     []state.GroupActive // measured, and not yet committed
	pending    *state.RecordEvents // proposed, but not known to be committed
	dueSince   uptime.Instant      // zero if there is nothing to record
	proposedAt uptime.Instant

	mu        sync.Mutex
	takeovers map[string]serving.Takeover // not yet measured, by group
	commands  []state.LocalCommand
}

// NewRecorder returns a Recorder that proposes nothing until Run is called.
func NewRecorder(opts RecorderOptions) *Recorder {
	wake := loop.Subscribe(
		opts.Replica.Commits().Later(), opts.Replica.Elections(),
		&opts.Health.HealthChanged, &opts.Health.ProbesChanged, &opts.Outages.ended)
	return &Recorder{opts: opts, wake: wake, damper: eventDamper{}, takeovers: map[string]serving.Takeover{}}
}

// Run records events until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	loop.Run(ctx, r.wake, func() time.Duration { return r.step(ctx) })
	return nil
}

// Takeovers records that this node has begun to serve groups.
func (r *Recorder) Takeovers(takeovers []serving.Takeover) {
	r.mu.Lock()
	for _, t := range takeovers {
		r.takeovers[t.Group] = t
	}
	r.mu.Unlock()
	loop.Wake(r.wake)
}

// RecordCommand records a command that concerned this node alone. by has the format of state.Command.By.
func (r *Recorder) RecordCommand(what, by string) {
	r.mu.Lock()
	r.commands = append(r.commands, state.LocalCommand{What: what, By: by})
	r.mu.Unlock()
	loop.Wake(r.wake)
}

// step proposes a batch if one is due, and returns how long to wait.
func (r *Recorder) step(ctx context.Context) time.Duration {
	cluster := r.opts.Health.Cluster()
	if cluster.State.Nodes[r.opts.Node] == nil || !cluster.HasReported(r.opts.Node) {
		return loop.UntilWoken
	}
	now := cluster.Now
	untilMeasured := r.measure(cluster)
	// Until the log names this process, it may yet commit a batch of the previous one under the same sequence number.
	if cluster.State.Nodes[r.opts.Node].Incarnation != cluster.Own().Incarnation {
		return untilMeasured
	}
	batch, untilUndamped := r.compose(cluster)
	if batch == nil {
		r.dueSince = 0
		return min(untilMeasured, cmp.Or(untilUndamped, loop.UntilWoken))
	}
	if r.dueSince == 0 && len(batch.Active) == 0 { // takeovers have waited in measure
		r.dueSince = now
	}
	if wait := max(r.dueSince.Add(batchDelay), r.proposedAt.Add(minInterval)).Sub(now); wait > 0 {
		return min(wait, untilMeasured)
	}

	r.pending = batch
	r.proposedAt = now
	r.dueSince = 0
	err := consensus.ProposeAndWait(ctx, r.opts.Replica, r.opts.Proposer, r.opts.Node, state.Command{RecordEvents: batch})
	if err != nil {
		r.opts.Log.Debug("cannot record events", "error", err)
		return minInterval
	}
	return 0
}

// measure turns the outages and takeovers that are due into events. It returns when to look again.
func (r *Recorder) measure(cluster health.Cluster) time.Duration {
	view := cluster.State
	now := cluster.Now
	due, others := r.opts.Outages.take(func(ended outage, worksHere bool) bool {
		// A takeover and its downtime are one event, so the outage waits until the log has the takeover.
		a := view.Assignments[ended.group]
		awaitsLog := worksHere && a != nil && a.Holder != r.opts.Node
		return now.Sub(ended.endedAt) >= batchDelay && !awaitsLog && !ended.awaitsClient
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ended := range due {
		if view.Groups[ended.group] != nil {
			r.add(view, r.describe(cluster, ended))
		}
	}
	wait := loop.UntilWoken
	isOpen := map[string]bool{}
	for _, ended := range others {
		isOpen[ended.group] = true
		if left := ended.endedAt.Add(batchDelay).Sub(now); left > 0 {
			wait = min(wait, left)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(r.takeovers)) {
		t := r.takeovers[group]
		service := r.opts.Outages.serviceOf(group)
		isStarting := service.IsStarting && service.Holder == r.opts.Node
		if isOpen[group] || isStarting || now.Sub(t.At) < maxMeasureDelay {
			wait = min(wait, batchDelay)
			continue
		}
		// No snapshot has shown an outage end: there was none, it was too short, or the clients are still not served.
		delete(r.takeovers, group)
		active := state.GroupActive{
			Group: group, Generation: t.Generation, At: wallClock(t.At, now), From: t.From, Why: t.Why, Continues: t.Continues,
		}
		if t.Continues {
			active.Downtime = t.Gap
		}
		r.add(view, active)
	}
	return wait
}

// add queues an event, without what some member could not read yet.
func (r *Recorder) add(view *state.State, active state.GroupActive) {
	if view.Version < state.ComparisonVersion {
		active.From, active.Continues = "", false
	}
	if active.From == r.opts.Node {
		active.From = ""
	}
	r.active = append(r.active, active)
}

func wallClock(at, now uptime.Instant) time.Time { return time.Now().Add(at.Sub(now)) }

// describe returns the event for an outage that this node has ended, and consumes the takeover that ended it. The
// caller holds mu.
func (r *Recorder) describe(cluster health.Cluster, ended outage) state.GroupActive {
	view := cluster.State
	active := state.GroupActive{Group: ended.group, Generation: ended.generation}
	// Without a lease, the node's state may have named it all along, although the group has been elsewhere.
	isStale := ended.generation == 0 || (ended.after.holder != "" && ended.after.holder != r.opts.Node)
	if a := view.Assignments[ended.group]; a.Holder == r.opts.Node && isStale {
		active.Generation = a.Generation
	}
	t, isTakeover := r.takeovers[ended.group]
	if isTakeover && !t.At.After(ended.endedAt) {
		delete(r.takeovers, ended.group)
		active.Generation = t.Generation
		if !ended.heldHere && !t.Continues {
			ended.endedAt = t.At // The snapshot came a moment later.
		}
	} else {
		t = serving.Takeover{}
	}
	active.At = wallClock(ended.endedAt, cluster.Now)
	if ended.wasMissed {
		t.After = explain.QuorumLoss{} // Another node served the group during that loss.
	}
	if t.At != 0 || !ended.heldHere { // Otherwise the group came earlier, and that move has an event of its own.
		active.From = cmp.Or(t.From, ended.after.holder)
	}
	if ended.after.holder == r.opts.Node {
		t.Gap = 0 // Nobody handed the group over, so the outage began before this node waited for it.
	}
	active.Downtime = downtime(view, ended, t)

	peerLostQuorum := slices.ContainsFunc(slices.Collect(maps.Keys(cluster.Current())), func(node string) bool {
		return node != r.opts.Node && cluster.Report(node).QuorumLostFor != 0
	})
	switch {
	case t.After.Since != 0 && peerLostQuorum:
		active.Why = state.Reason{Cause: state.QuorumLost}
	case t.After.Since != 0:
		active.Why = t.After.Why
	case ended.problem != "":
		active.Why = state.Reason{Cause: state.NodeUnhealthy, Node: r.opts.Node, Detail: ended.problem}
	case ended.wasMissed:
		active.Why = state.Reason{Cause: state.NodeReturned, Node: r.opts.Node}
	case ended.after.holder != "" && ended.after.holder != r.opts.Node:
		active.Why = state.Reason{Cause: state.NodeFailed, Node: ended.after.holder}
	case ended.after.holder == "" && t.Gap > 0:
		// This process has not seen the outage begin, so the group has been down since its predecessor ended.
		active.Why = state.Reason{Cause: state.NodeFailed, Node: r.opts.Node}
	}
	return active
}

// downtime returns an upper bound on the length of an outage, or zero if none is known. t is the takeover that ended
// it, or zero.
func downtime(view *state.State, ended outage, t serving.Takeover) time.Duration {
	// The length is unknown if this node did not see the outage begin, or if its clock stood still while its machine was paused.
	if ended.after.holder == "" || ended.after.outlastedSight || t.After.Why.Cause == state.VMPaused {
		return 0
	}
	length := ended.endedAt.Sub(ended.after.until)
	if !ended.after.isOrderly {
		return max(length, time.Millisecond)
	}
	// Snapshots resolve no less than a renewal interval. A quick handover is exact, unless a script or a unit ran. Before a
	// slow one, the old holder may have let go earlier than this node began to wait.
	resolution := view.Profile.Renew
	handover := t.Gap + ended.endedAt.Sub(t.At)
	isQuick := t.Gap > 0 && handover < resolution
	if g := view.Groups[ended.group]; isQuick && g.Release == nil && g.Service == "" && (handover-length).Abs() <= 2*resolution {
		return handover
	}
	return max(length, resolution)
}

// compose returns the batch to propose. If there is none, it returns nil and the time until the damper releases an event,
// or zero if it holds none back.
func (r *Recorder) compose(cluster health.Cluster) (*state.RecordEvents, time.Duration) {
	view := cluster.State
	now := cluster.Now
	recorded := view.Recorded[r.opts.Node]
	if r.pending != nil {
		if recorded.Seq < r.pending.Seq {
			return r.pending, 0
		}
		r.committed(view, now)
	}

	leads := r.opts.Replica.Leads()
	failing, unknown := failuresOf(view, r.opts.Node, cluster.Own(), cluster.ProbeVerdicts())
	changes, untilUndamped := r.damper.due(now, recorded.Failing, failing, unknown)
	r.mu.Lock()
	defer r.mu.Unlock()
	batch := &state.RecordEvents{
		Node:     r.opts.Node,
		Seq:      recorded.Seq + 1,
		Leads:    leads && view.RecordedLeader != r.opts.Node,
		Active:   slices.Clone(r.active),
		Health:   changes,
		Commands: slices.Clone(r.commands),
	}
	hasEvents := batch.Leads || len(batch.Health)+len(batch.Active)+len(batch.Commands) > 0
	votersChanged := leads && !view.VotersRecorded() // any batch records that
	if !hasEvents && !votersChanged {
		return nil, untilUndamped
	}
	return batch, 0
}

// committed forgets the events of the pending batch, which is in the log now.
func (r *Recorder) committed(view *state.State, now uptime.Instant) {
	for _, active := range r.pending.Active {
		r.logOutage(view, active)
	}
	r.damper.record(now, r.pending.Health)
	r.active = r.active[len(r.pending.Active):]
	r.mu.Lock()
	r.commands = r.commands[len(r.pending.Commands):]
	r.mu.Unlock()
	r.pending = nil
}

// logOutage writes one log line with the fields of the event that records a takeover or the end of an outage.
func (r *Recorder) logOutage(view *state.State, active state.GroupActive) {
	for _, e := range slices.Backward(view.History) {
		if e.Group != active.Group || !e.ServedSince().Equal(active.At) {
			continue
		}
		cause := cmp.Or(e.Why.String(), "unknown")
		downtime := "unknown"
		if e.Duration > 0 {
			downtime = e.Duration.Round(100 * time.Microsecond).String()
		}
		switch {
		case e.Kind == state.EventActive || e.From == e.Node:
			r.opts.Log.Warn("outage ended", "group", e.Group, "holder", e.Node, "cause", cause, "downtime", downtime)
		case e.From == "": // The first holder of a new group ends no outage.
		case e.Why.Cause.IsPlanned() && !e.Fault && e.Duration < view.Profile.Lease:
			r.opts.Log.Info("planned move",
				"group", e.Group, "from", e.From, "to", e.Node, "cause", cause, "downtime", downtime)
		default:
			r.opts.Log.Warn("failover",
				"group", e.Group, "from", e.From, "to", e.Node, "cause", cause, "downtime", downtime)
		}
		return
	}
}
