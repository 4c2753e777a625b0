package drill

import (
	"context"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// observe returns when the drill's groups are served again and have been tested, at the first failed verdict, or when ctx
// ends. before is the cluster at the start of the drill. The result is that of carryOut.
func (r *Runner) observe(ctx context.Context, drill *state.Drill, before health.Cluster) (doubted []string) {
	doubtedBefore := doubtedAmong(before, drill.Groups)
	hasFailed := false
	await := func(ctx context.Context, isDone func(*state.State) bool) {
		_ = loop.Await(ctx, func() (bool, error) { // A timeout ends the drill too.
			if hasFailed {
				return true, nil
			}
			cluster := r.opts.Health.Cluster()
			doubted = slices.DeleteFunc(doubtedAmong(cluster, drill.Groups), func(g string) bool { return slices.Contains(doubtedBefore, g) })
			hasFailed = len(doubted) > 0 || hasReturned(cluster.State, drill)
			return hasFailed || !r.isRunning(drill) || isDone(cluster.State), nil
		}, r.opts.Replica.Commits().Later(), r.opts.Health.Changed.Later())
	}
	isServed := func(view *state.State) bool {
		isAttaching := func(group string) bool {
			a := view.Assignments[group]
			return a != nil && r.opts.Health.Cluster().Report(a.Holder).IsAttaching(group)
		}
		return allServed(view, drill) && !slices.ContainsFunc(drill.Groups, isAttaching)
	}

	await(ctx, isServed)
	testing, cancel := context.WithTimeout(ctx, testTime(before.State, drill.Groups))
	defer cancel()
	await(testing, func(*state.State) bool { return false })
	await(ctx, isServed) // A failed probe moves a group on.
	if hasFailed {
		loop.Sleep(ctx, before.State.Profile.Renew) // The node that reports the outcome has to see the verdict first.
	}
	return doubted
}

// doubtedAmong returns the groups whose service works on their holder, but from no other host.
func doubtedAmong(cluster health.Cluster, groups []string) (doubted []string) {
	view, reports := cluster.State, cluster.Current()
	for _, name := range groups {
		if g := view.Groups[name]; g != nil && health.ServiceVerdictOf(view, g, view.Assignments[name].Holder, reports).IsUnreachable() {
			doubted = append(doubted, name)
		}
	}
	return doubted
}

// hasReturned reports whether the node of a drill serves one of its groups again. It is the last choice, so all others have failed.
func hasReturned(view *state.State, drill *state.Drill) bool {
	return slices.ContainsFunc(drill.Events(view), func(e *state.Event) bool {
		return e.Node == drill.Node && !e.ServedSince().IsZero() && slices.Contains(drill.Groups, e.Group)
	})
}

// takeBack returns groups to this node after its drill. Nothing else would move them, because a check that fails only from other
// hosts proves no outage. But it did pass before the drill, and a drill must not leave a service worse off.
func (r *Runner) takeBack(ctx context.Context, groups []string) {
	view := r.opts.Replica.View()
	move := state.Move{To: r.opts.Self.Node, Reason: state.Reason{Cause: state.ByOperator}}
	for _, name := range groups {
		if g := view.Groups[name]; g != nil {
			move.Groups = append(move.Groups, placement.ExpectedWith(view, g)...)
		}
	}
	if len(move.Groups) == 0 {
		return
	}
	command := state.Command{Assign: &state.Assign{Moves: []state.Move{move}}}
	if err := consensus.ProposeAndWait(ctx, r.opts.Replica, r.opts.Proposer, move.To, command); err != nil {
		r.opts.Log.Warn("cannot take the groups back after a failed drill", "groups", groups, "error", err)
	}
}

// allServed reports whether the holder of each group of a drill has begun to serve it since the drill started.
func allServed(view *state.State, drill *state.Drill) bool {
	servedAt := map[string]uint64{} // the generation, by group
	for _, e := range drill.Events(view) {
		if !e.ServedSince().IsZero() {
			servedAt[e.Group] = e.Generation
		}
	}
	return !slices.ContainsFunc(drill.Groups, func(group string) bool {
		a := view.Assignments[group]
		return a != nil && servedAt[group] != a.Generation
	})
}

// testTime returns how long probes and service checks take to find a fault of the groups' new holders, or 0 if there are
// none. A firewall that drops packets shows only when a check times out.
func testTime(view *state.State, groups []string) (longest time.Duration) {
	for _, name := range groups {
		g := view.Groups[name]
		if g == nil {
			continue
		}
		if g.Probe {
			longest = max(longest, probeTime)
		}
		for _, check := range view.ServiceChecks(g) {
			longest = max(longest, probeTime, view.Checks[check].Timeout+reportTime)
		}
	}
	return longest
}
