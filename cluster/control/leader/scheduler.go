package leader

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

const (
	proposalRetry = 20 * time.Millisecond

	// orphanGrace is how long the leader leaves a group to its successors once the holder has failed or yields. It
	// is shorter than the default lease: after all hosts have restarted, the successors wait that long, and their order
	// reflects only who stopped last.
	orphanGrace = 750 * time.Millisecond
)

// NodeHealth tells the scheduler how the nodes are. [Nodes] implements it.
type NodeHealth interface {
	Health(health.Cluster) placement.Health
	// Failed returns the running processes that the leader should declare failed.
	Failed(health.Cluster) []state.Process
}

// SchedulerOptions configure a Scheduler.
type SchedulerOptions struct {
	Log     *slog.Logger
	Health  *health.Store
	Commits *loop.Topic // notified when the state changes
	// Commit commits a command. It fails unless this node leads.
	Commit func(context.Context, state.Command) error
	// ConfirmLeadership fails unless a quorum responds to this node as its leader.
	ConfirmLeadership func(context.Context) error
	Nodes             NodeHealth
}

// Scheduler records in the log which nodes have failed, which node should hold each group, and who is next in line.
// A failover does not wait for it: the voters hand a dead holder's addresses to the successor on their own.
type Scheduler struct {
	SchedulerOptions
	wake chan struct{}

	preemptions placement.PendingPreemptions
	orphanedAt  map[string]uptime.Instant // by group
	settled     placementInputs           // the last inputs that left nothing to decide, now or later
}

// placementInputs is everything that placement depends on, apart from time.
type placementInputs struct {
	view          *state.State
	healthVersion uint64
}

// NewScheduler returns a Scheduler. It starts nothing.
func NewScheduler(o SchedulerOptions) *Scheduler {
	return &Scheduler{SchedulerOptions: o, wake: loop.Subscribe(o.Commits, &o.Health.Changed)}
}

// Run schedules until ctx ends. Call it each time this node becomes the leader.
func (s *Scheduler) Run(ctx context.Context) error {
	s.preemptions = nil
	s.orphanedAt = nil
	s.settled = placementInputs{}
	loop.Run(ctx, s.wake, func() time.Duration { return s.step(ctx) })
	return nil
}

// step proposes the command that is due, if any, and returns the delay until the next step.
func (s *Scheduler) step(ctx context.Context) time.Duration {
	cmd, delay := s.decide(s.Health.Cluster())
	if cmd == nil {
		return delay
	}
	s.Log.Debug("scheduling", "command", cmd.Name(), "moves", cmd.Assign, "successors", cmd.SetSuccessors)
	err := s.commit(ctx, *cmd)
	if err == nil {
		s.logFailures(cmd.Ended)
		return 0 // one change may require another
	}
	if !errors.Is(err, state.ErrNotLeader) {
		s.Log.Warn("cannot commit a scheduling decision", "command", cmd.Name(), "error", err)
	}
	return proposalRetry
}

// commit appends no move unless a quorum responds first. The fault that calls for the move may also have cut the leader off. The
// entry would then be committed after the repair, and take a group from a holder that is healthy again.
func (s *Scheduler) commit(ctx context.Context, cmd state.Command) error {
	if cmd.Assign != nil {
		if err := s.ConfirmLeadership(ctx); err != nil {
			return err
		}
	}
	return s.Commit(ctx, cmd)
}

// logFailures logs the nodes that a committed command has declared failed. ended may be nil.
func (s *Scheduler) logFailures(ended *state.Ended) {
	if ended == nil {
		return
	}
	for _, process := range ended.Processes {
		s.Log.Info("node declared failed", "member", process.Node)
	}
}

// decide returns the one command that is due, or nil and the delay until the next decision.
func (s *Scheduler) decide(cluster health.Cluster) (*state.Command, time.Duration) {
	view := cluster.State
	if failed := s.Nodes.Failed(cluster); len(failed) > 0 {
		return &state.Command{Ended: &state.Ended{Processes: failed, Failed: true}}, 0
	}
	if view.Paused.Over(time.Now()) {
		s.Log.Info("pause expired; resuming automatic moves", "reason", view.Paused.Reason)
		return &state.Command{SetPause: &state.SetPause{}}, 0
	}
	// Placing a thousand groups is expensive, so skip it while its inputs are unchanged.
	inputs := placementInputs{view, cluster.HealthVersion}
	if inputs.healthVersion == s.settled.healthVersion && view.SharesPlacementInputs(s.settled.view) {
		s.settled = inputs
		return nil, loop.UntilTick()
	}

	fitness := s.Nodes.Health(cluster)
	now := cluster.Now
	plan := placement.Decide(view, fitness, time.Duration(now), s.preemptions)
	s.preemptions = plan.Pending
	deferred, graceLeft := s.deferOrphans(view, fitness, &plan, now)
	if len(plan.Moves) > 0 {
		return &state.Command{Assign: &state.Assign{Moves: plan.Moves}}, 0
	}
	// A line must not change while the first node in it takes over.
	if successors := placement.Successors(view, fitness, deferred...); len(successors) > 0 {
		return &state.Command{SetSuccessors: &state.SetSuccessors{Next: successors}}, 0
	}

	if plan.Next == 0 && graceLeft == 0 && !fitness.Unsettled(view) {
		s.settled = inputs
	}
	delay := loop.UntilTick()
	if plan.Next > 0 {
		delay = min(delay, plan.Next-time.Duration(now))
	}
	if graceLeft > 0 {
		delay = min(delay, graceLeft)
	}
	return nil, delay
}

// deferOrphans removes from the plan the groups that lost their holder less than orphanGrace ago. If such a group has
// a successor, that node has probably taken over already and is about to record it. And while nodes are starting, the
// first one up would get every group.
//
// A group that its holder yields is deferred too. If the leader reassigned it now, whichever successor learned of the
// new assignment first would get the group.
//
// It returns the deferred groups, and the time until the first one is due, or zero if there is none.
func (s *Scheduler) deferOrphans(
	view *state.State, fitness placement.Health, plan *placement.Plan, now uptime.Instant,
) (deferred []string, graceLeft time.Duration) {
	orphanedAt := map[string]uptime.Instant{}
	yields := placement.YieldsOf(view, fitness)
	for name, a := range view.Assignments {
		hasLostHolder := a.Holder == "" && a.Last != ""
		if view.Paused == nil && (hasLostHolder || yields(a.Holder, name)) {
			orphanedAt[name] = cmp.Or(s.orphanedAt[name], now)
		}
	}
	s.orphanedAt = orphanedAt

	nodesStarting := fitness.Starting(view)
	for i, move := range plan.Moves {
		plan.Moves[i].Groups = slices.DeleteFunc(move.Groups, func(e state.Expected) bool {
			since, orphaned := orphanedAt[e.Group]
			left := orphanGrace - now.Sub(since)
			if !orphaned || left <= 0 || !isWorthWaiting(view.Assignments[e.Group], move.To, yields, nodesStarting) {
				return false
			}
			deferred = append(deferred, e.Group)
			graceLeft = min(cmp.Or(graceLeft, left), left)
			return true
		})
	}
	plan.Moves = slices.DeleteFunc(plan.Moves, func(m state.Move) bool { return len(m.Groups) == 0 })
	return deferred, graceLeft
}

// isWorthWaiting reports whether an orphaned group may get a better holder, or the same one, without the leader. planned
// is the node that the leader would choose now.
func isWorthWaiting(a *state.Assignment, planned string, yields func(node, group string) bool, nodesStarting bool) bool {
	if a.Holder == "" {
		return nodesStarting || len(a.Next) > 0
	}
	// The holder yields the group, and only a successor that is fit claims it by itself.
	return slices.Contains(a.Next, planned) && !yields(planned, a.Group)
}
