package leader

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

const proposalRetry = 20 * time.Millisecond // after a proposal that failed

// Scheduler writes into the log which node should hold each group, who is next in line, and which members fell silent. The voters
// have handed over the addresses of a dead holder before any of that.
type Scheduler struct {
	health.Base
	proposer *Proposer
	nodes    nodes
	wake     chan struct{}

	better  placement.PendingPreemptions
	orphans map[string]promise.Instant // by group that has lost its holder: since when
	settled basis                      // the last basis that left nothing to decide, now or later
}

// basis is what decisions follow from, apart from time.
type basis struct {
	view *state.State
	news uint64 // see health.Reports.News
}

// nodes says how the nodes are, like [Nodes].
type nodes interface {
	Health(*state.State) placement.Health
	// Silent returns the live members that a majority of the voters does not hear.
	Silent(*state.State) []state.Process
}

// NewScheduler returns a Scheduler. It starts nothing.
func NewScheduler(b health.Base, proposer *Proposer, nodes nodes) *Scheduler {
	return &Scheduler{Base: b, proposer: proposer, nodes: nodes, wake: loop.Subscribe(b.Raft.Commits(), &b.Reports.Changed)}
}

// Run schedules until ctx ends, which is when this node no longer leads.
func (s *Scheduler) Run(ctx context.Context) error {
	s.better, s.orphans, s.settled = nil, map[string]promise.Instant{}, basis{}
	loop.Run(ctx, s.wake, func() time.Duration { return s.step(ctx) })
	return nil
}

// step proposes the command that is due, if any. It returns the longest time until the next step.
func (s *Scheduler) step(ctx context.Context) time.Duration {
	cmd, next := s.decide(s.Raft.View())
	if cmd == nil {
		return next
	}
	cmd.At = time.Now()
	s.Log.Debug("decided", "command", cmd.Name(), "moves", cmd.Assign, "lines", cmd.SetSuccessors)
	result, err := s.proposer.proposeHere(ctx, *cmd)
	switch {
	case err != nil:
		if !errors.Is(err, state.ErrNotLeader) {
			s.Log.Warn("cannot write a command to the log", "command", cmd.Name(), "error", err)
		}
		return proposalRetry
	case result.Err != nil:
		s.Log.Warn("the log refused a command", "command", cmd.Name(), "error", result.Err)
		return proposalRetry
	}
	return 0 // one change may require the next
}

// decide returns the one command that is due, or nil and when to decide again.
func (s *Scheduler) decide(view *state.State) (*state.Command, time.Duration) {
	if silent := s.nodes.Silent(view); len(silent) > 0 {
		s.Log.Info("a majority of the voters does not hear a member any more", "members", silent)
		return &state.Command{Ended: &state.Ended{Processes: silent, Failed: true}}, 0
	}
	if view.Paused.Over(time.Now()) {
		s.Log.Info("the pause of automatic moves is over", "reason", view.Paused.Reason)
		return &state.Command{SetPause: &state.SetPause{}}, 0
	}
	present := basis{view, s.Reports.HealthVersion()}
	if present.news == s.settled.news && view.SharesPlacementInputs(s.settled.view) { // to decide again about a thousand groups takes a while
		s.settled = present
		return nil, loop.UntilTick()
	}
	health, now := s.nodes.Health(view), s.Clock.Now()
	plan := placement.Decide(view, health, time.Duration(now), s.better)
	s.better = plan.Pending
	orphansDue := s.leaveOrphans(view, health.Starting(view), &plan, now)
	if len(plan.Moves) > 0 {
		return &state.Command{Assign: &state.Assign{Moves: plan.Moves}}, 0
	}
	if lines := placement.Successors(view, health); len(lines) > 0 {
		return &state.Command{SetSuccessors: &state.SetSuccessors{Next: lines}}, 0
	}
	if plan.Next == 0 && orphansDue == 0 && !health.Unsettled(view) {
		s.settled = present
	}
	wait := loop.UntilTick()
	if plan.Next > 0 {
		wait = min(wait, plan.Next-time.Duration(now))
	}
	if orphansDue > 0 {
		wait = min(wait, orphansDue)
	}
	return nil, wait
}

// takeoverTime is the longest that the leader leaves a group without a holder. It is shorter than the default lease:
// after all hosts have restarted, the successors wait that long, and their order reflects only who stopped last.
const takeoverTime = 750 * time.Millisecond

// leaveOrphans takes out of the plan the groups that have lost their holder, for takeoverTime. If a node is next in line, it has taken them
// over already, and is about to write that into the log. And while members start, the first one would get them all. It returns when the first
// of these groups is due; 0: there is none.
func (s *Scheduler) leaveOrphans(view *state.State, starting bool, plan *placement.Plan, now promise.Instant) (wait time.Duration) {
	orphans := map[string]promise.Instant{}
	for name, a := range view.Assignments {
		if a.Holder == "" && a.Last != "" && view.Paused == nil {
			orphans[name] = cmp.Or(s.orphans[name], now)
		}
	}
	s.orphans = orphans
	for i := range plan.Moves {
		plan.Moves[i].Groups = slices.DeleteFunc(plan.Moves[i].Groups, func(e state.Expected) bool {
			since, is := orphans[e.Group]
			left := takeoverTime - now.Sub(since)
			if !is || left <= 0 || len(view.Assignments[e.Group].Next) == 0 && !starting {
				return false
			}
			wait = min(cmp.Or(wait, left), left)
			return true
		})
	}
	plan.Moves = slices.DeleteFunc(plan.Moves, func(m state.Move) bool { return len(m.Groups) == 0 })
	return wait
}
