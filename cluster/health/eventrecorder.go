package health

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"vipd/cluster/check"
	"vipd/cluster/consensus"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// Times of the recorder. The history must not keep Raft busy, least of all during a failover.
const (
	gatherTime    = 250 * time.Millisecond // for events that happen together to share a command
	minInterval   = time.Second            // between two commands of a node
	retryInterval = time.Second
	idleInterval  = time.Hour // events wake the recorder

	// recordsPerInterval is how many commands all members together write in minInterval, at most. With more members, each writes
	// more rarely: every command wakes all of them.
	recordsPerInterval = 10
)

// Recorder writes into the history what only this node knows: what fails on it, for which groups it became active and
// how long nobody answered for them, that it leads, and commands that concerned it alone. Nothing waits for it.
type Recorder struct {
	Base
	proposer consensus.Proposer
	wake     chan struct{}

	damper     eventDamper
	pending    *state.RecordEvents // proposed, but not known to be committed
	dueSince   promise.Instant     // since when there has been something to record; 0: nothing
	proposedAt promise.Instant     // when a command was last proposed

	mu       sync.Mutex
	active   []Takeover
	commands []state.LocalCommand
}

// NewRecorder returns a Recorder. It starts nothing.
func NewRecorder(b Base, proposer consensus.Proposer) *Recorder {
	return &Recorder{Base: b, proposer: proposer, wake: loop.Subscribe(b.Raft.Commits().Later(), b.Raft.Elections(), &b.Reports.HealthChanged), damper: eventDamper{}}
}

// Run records until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	loop.Run(ctx, r.wake, func() time.Duration { return r.step(ctx) })
	return nil
}

// RecordTakeovers records groups that this node has just taken over.
func (r *Recorder) RecordTakeovers(groups []Takeover) {
	r.mu.Lock()
	r.active = append(r.active, groups...)
	r.mu.Unlock()
	loop.Wake(r.wake)
}

// downtime returns for how long at most nobody answered for a group before a takeover. why is empty if the former holder was
// the cause. If no node had a majority, the interruption began when the last node lost it, so the shortest absence of a node
// counts.
func (r *Recorder) downtime(view *state.State, g Takeover) (took time.Duration, why state.Reason) {
	if g.After.Since == 0 {
		return g.Gap, why
	}
	shortest, why := g.After.Duration(), g.After.Why
	for name := range view.Nodes {
		if said, _ := r.Reports.Of(name); name != r.Self.Node && said.QuorumLostFor != 0 {
			shortest, why = min(shortest, said.QuorumLostFor), state.Reason{Cause: state.QuorumLost}
		}
	}
	took = g.At.Sub(g.After.Until) + shortest
	if a := view.Assignments[g.Group]; why.Cause != state.QuorumLost && a != nil && len(a.Next) > 0 && view.Paused == nil {
		took = min(took, view.Profile.Lease+2*view.Profile.Margin) // then the next in line would have taken over
	}
	return took, why
}

// RecordCommand records a command that concerned this node alone.
func (r *Recorder) RecordCommand(what, by string) {
	r.mu.Lock()
	r.commands = append(r.commands, state.LocalCommand{What: what, By: by})
	r.mu.Unlock()
	loop.Wake(r.wake)
}

// step proposes what is due, and returns when to look again.
func (r *Recorder) step(ctx context.Context) time.Duration {
	view := r.Raft.View()
	own, reported := r.Reports.Of(r.Self.Node)
	if view.Nodes[r.Self.Node] == nil || !reported {
		return idleInterval
	}
	now := r.Clock.Now()
	note, next := r.compose(view, own, now)
	if note == nil {
		r.dueSince = 0
		if next == 0 {
			next = idleInterval
		}
		return next
	}
	if r.dueSince == 0 {
		r.dueSince = now
	}
	rest := minInterval * time.Duration(max(1, len(view.Nodes)/recordsPerInterval))
	if wait := max(r.dueSince.Add(gatherTime).Sub(now), r.proposedAt.Add(rest).Sub(now)); wait > 0 {
		return wait
	}
	r.pending, r.proposedAt, r.dueSince = note, now, 0
	if err := consensus.ProposeAndWait(ctx, r.Raft, r.proposer, r.Self.Node, state.Command{RecordEvents: note}); err != nil {
		r.Log.Debug("record events", "error", err)
		return retryInterval
	}
	return 0
}

// compose returns the command that is due, or nil and when one may be; 0: not before another event.
func (r *Recorder) compose(view *state.State, own Report, now promise.Instant) (*state.RecordEvents, time.Duration) {
	noted := view.Recorded[r.Self.Node]
	if r.pending != nil {
		if noted.Seq < r.pending.Seq {
			return r.pending, 0
		}
		r.committed(now)
	}
	note := &state.RecordEvents{Node: r.Self.Node, Seq: noted.Seq + 1}
	leads := r.Raft.Leads()
	note.Leads = leads && view.RecordedLeader != r.Self.Node
	failing, unknown := r.conditions(view, own)
	var next time.Duration
	note.Health, next = r.damper.due(now, noted.Failing, failing, unknown)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.active {
		took, why := r.downtime(view, g)
		note.Active = append(note.Active, state.GroupActive{Group: g.Group, Generation: g.Generation, At: time.Now().Add(-now.Sub(g.At)), Downtime: took, Why: why})
	}
	note.Commands = slices.Clone(r.commands)
	due := note.Leads || leads && !view.VotersRecorded() || len(note.Health)+len(note.Active)+len(note.Commands) > 0
	if !due {
		return nil, next
	}
	return note, 0
}

// committed removes the events of the pending command, which is in the log now.
func (r *Recorder) committed(now promise.Instant) {
	r.damper.record(now, r.pending.Health)
	r.mu.Lock()
	r.active, r.commands = r.active[len(r.pending.Active):], r.commands[len(r.pending.Commands):]
	r.mu.Unlock()
	r.pending = nil
}

// conditions returns what fails on this node, with the messages, and the subjects of which that is unknown.
func (r *Recorder) conditions(view *state.State, a Report) (failing map[string]string, unknown map[string]bool) {
	failing, unknown = map[string]string{}, map[string]bool{}
	add := func(subject, problem string) {
		if problem != "" {
			failing[subject] = problem
		}
	}
	for _, problems := range []struct {
		of string
		by map[string]string
	}{{"interface", a.Interfaces}, {"group", a.GroupProblems}, {"group", a.Refused}, {"address", a.Claimed}} {
		for name, problem := range problems.by {
			add(problems.of+" "+name, problem)
		}
	}
	for name, u := range a.Blackholed {
		add("group "+name, u.Why)
	}
	for _, d := range a.Degraded {
		add("link "+d.Link, d.Why)
	}
	for ip, by := range FirstFew(a.InUse) {
		if view.Nodes[by] == nil {
			by = "host " + by + ", which is none of the cluster's,"
		}
		add("address "+ip, by+" has it")
	}
	if a.FenceRemoved {
		add("fence", "another program removed or changed vipd's nftables tables; vipd restored them")
	}
	if !a.Stopping {
		add("node", a.Unfit)
	}
	for name := range view.Checks {
		subject := "check " + name
		switch said := a.Checks[name]; {
		case !view.UsedOn(r.Self.Node, name) || view.LooksForRole(name):
		case said.State == check.Failing:
			failing[subject] = strings.ToValidUTF8(said.Text, "?")
		case said.State != check.OK:
			unknown[subject] = true
		}
	}
	return failing, unknown
}

// Takeover says that this node is active for a group since At.
type Takeover struct {
	Group      string
	Generation uint64
	At         promise.Instant
	Gap        time.Duration    // for how long at most nobody answered before; 0: unknown
	After      lease.QuorumLoss // the node's own absence, if there was no majority before; then Gap does not count
}
