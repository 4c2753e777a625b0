package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/drill"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/status"
)

const (
	// hookTimeout is how long the result of a drill waits for hooks that are still running at its end.
	hookTimeout      = time.Minute
	hookPollInterval = 200 * time.Millisecond
	// hookQueryTimeout is how long a node may take to list its hooks.
	hookQueryTimeout = 3 * time.Second
)

// DrillPlan returns what a drill would do, or the reason to refuse it.
func (h handler) DrillPlan(ctx context.Context, r api.DrillPlanRequest, _ api.Progress) (api.DrillPlan, error) {
	if h.Lease.HasLease() { // Without a lease, planDrill refuses at once instead of waiting for a leader.
		if err := h.Proposer.CatchUp(ctx); err != nil {
			return api.DrillPlan{}, err
		}
	}
	return planDrill(ctx, h.rankedInput(), r.Group)
}

// planDrill returns the plan for a drill of the node that holds a group.
func planDrill(ctx context.Context, in status.Input, group string) (api.DrillPlan, error) {
	view := in.State
	if view.Groups[group] == nil {
		return api.DrillPlan{}, unknownGroup(group)
	}
	current := status.Take(in)
	i := slices.IndexFunc(current.Groups, func(g api.GroupStatus) bool { return g.Name == group })
	risks, err := checkDrill(in, current, current.Groups[i])
	if err != nil {
		return api.DrillPlan{}, fmt.Errorf("drill refused: %w", err)
	}

	plan := api.DrillPlan{
		Node:          current.Groups[i].Holder,
		Duration:      drill.Duration(view.Profile),
		CrashDowntime: view.Profile.FailoverTime(),
		Risk:          describeOutages(risks),
	}
	during, afterwards, err := rehearse(ctx, in, plan.Node)
	if err != nil {
		return api.DrillPlan{}, err
	}
	for _, g := range current.Groups {
		if g.Holder != plan.Node || g.State == api.GroupBackup {
			continue
		}
		if !g.Settled() || len(g.Next) == 0 {
			return api.DrillPlan{}, fmt.Errorf("drill refused: no node is next in line for %s yet; "+
				"`vipctl why %[1]s` shows the reason", g.Name)
		}
		// A node does not claim a group for some seconds after it has failed to serve it, so clients would wait for the leader.
		if why := in.Fitness[g.Next[0]].Refused[g.Name]; why != "" {
			return api.DrillPlan{}, fmt.Errorf("drill refused: %s is next in line for %s, but would not take it over now (%s); "+
				"try again in a few seconds", g.Next[0], g.Name, why)
		}
		plan.Downtime = max(plan.Downtime, status.DrillDowntime(view.Profile, view.Groups[g.Name]))
		plan.Groups = append(plan.Groups, planFailover(view.Groups[g.Name], g))
	}
	addMoves(&plan, slices.Concat(during, afterwards))
	plan.Timeout = drill.Timeout(view, groupNames(plan)) + hookTimeout
	return plan, nil
}

// checkDrill returns an error unless a group is served and the cluster would survive the loss of its holder. risks are the
// predicted outages that only a drill can disprove.
func checkDrill(in status.Input, current api.Status, g api.GroupStatus) (risks []api.Outage, err error) {
	if running := in.State.Drill; running != nil {
		return nil, fmt.Errorf("%w on %s; it ends by itself", state.ErrDrillRunning, running.Node)
	}
	switch {
	case current.FaultTolerance == nil:
		return nil, errors.New(current.Summary)
	case g.State == api.GroupBackup:
		return nil, fmt.Errorf("a VRRP router outside the cluster is master of %s", g.Name)
	case !g.State.Up():
		return nil, fmt.Errorf("%s is %s; `vipctl why %[1]s` shows the reason", g.Name, g.State)
	case current.Conditions.Has(condition.DiskHung, g.Holder), current.Conditions.Has(condition.DiskFailed, g.Holder):
		return nil, fmt.Errorf("the disk of %s does not work, so that node would not learn of the drill in time", g.Holder)
	}
	// A service may just not listen on loopback, and only giving its host the group can show that.
	isTestable := func(o api.Outage) bool { return strings.HasSuffix(o.Reason, status.FailsOnLoopback) }
	risks = status.OutagesWithout(in, g.Holder, status.Crash)
	if outages := slices.DeleteFunc(slices.Clone(risks), isTestable); len(outages) > 0 {
		return nil, fmt.Errorf("without %s, %s; `vipctl status` shows what to repair", g.Holder, describeOutages(outages))
	}
	if in.State.Votes(g.Holder) && current.FaultTolerance.SpareVoters < 1 {
		// The node keeps voting during a drill, so the drill would pass without testing what a crash would need.
		return nil, fmt.Errorf("without %s the remaining nodes %s, and a drill cannot rehearse the VRRP fallback",
			g.Holder, status.NoQuorum)
	}
	return risks, nil
}

func planFailover(spec *state.Group, g api.GroupStatus) api.PlannedFailover {
	failover := api.PlannedFailover{Name: g.Name, Successor: g.Next[0], Hooks: []string{}, Pinned: g.Pinned}
	failover.LeavesStale = spec.Failback == state.FailbackManual
	if spec.Prepare != nil {
		failover.Hooks = append(failover.Hooks, "prepare")
	}
	if spec.Service != "" {
		failover.Hooks = append(failover.Hooks, spec.Service)
	}
	if spec.Attach != nil {
		failover.Hooks = append(failover.Hooks, "attach")
	}
	if spec.Notify != nil {
		failover.Hooks = append(failover.Hooks, "notify")
	}
	return failover
}

// rehearse predicts the moves while a node is silent, and after its return. It returns an error if a group would have no
// holder. That can happen although the group would survive a crash: the services on the node keep running, so no other
// node takes over their roles.
func rehearse(ctx context.Context, in status.Input, node string) (during, afterwards []placement.Outcome, err error) {
	ctx, cancel := context.WithTimeout(ctx, simulateTimeout)
	defer cancel()
	during, afterwards, err = placement.Rehearse(ctx, in.State, in.Fitness, node)
	for _, move := range during {
		if move.To == "" {
			return nil, nil, fmt.Errorf("drill refused: %s would be down: %s", move.Group, move.Reason)
		}
	}
	return during, afterwards, err
}

// addMoves adds to a plan where its groups end up once the node is back, and which other groups move.
func addMoves(plan *api.DrillPlan, moves []placement.Outcome) {
	for _, move := range moves {
		i := slices.IndexFunc(plan.Groups, func(g api.PlannedFailover) bool { return g.Name == move.Group })
		if i < 0 {
			plan.OtherMoves = append(plan.OtherMoves, move)
			continue
		}
		plan.Groups[i].Afterwards = move.To
		plan.Groups[i].Returns = move.To == plan.Node
	}
}

func groupNames(plan api.DrillPlan) []string {
	var names []string
	for _, g := range plan.Groups {
		names = append(names, g.Name)
	}
	return names
}

// Drill starts a drill and returns its outcome. It only observes: the holder carries the drill out and ends it.
func (h handler) Drill(ctx context.Context, r api.DrillRequest, progress api.Progress) (api.DrillResult, error) {
	plan, err := h.DrillPlan(ctx, api.DrillPlanRequest{Group: r.Group}, progress)
	if err != nil {
		return api.DrillResult{}, err
	}
	if r.Node != "" && r.Node != plan.Node {
		return api.DrillResult{}, fmt.Errorf("drill refused: %s has moved from %s to %s in the meantime",
			r.Group, r.Node, plan.Node)
	}
	before := status.Conditions(h.input())
	start := &state.StartDrill{Node: plan.Node, Duration: plan.Duration, Groups: groupNames(plan)}
	if err := h.Proposer.Commit(ctx, state.Command{StartDrill: start}); err != nil {
		return api.DrillResult{}, err
	}
	started := h.Replica.View().Drill
	if started == nil {
		return api.DrillResult{}, fmt.Errorf("the drill ended at once, because vipd on %s has stopped", plan.Node)
	}

	progress("waiting for the failover, and then for the probes of the new holder")
	// Preemption may move the groups back as soon as the drill is over, so the last snapshot before that counts.
	last := h.input()
	err = h.Waiter.WaitFor(ctx, func(*state.State) bool {
		in := h.input()
		running := in.State.Drill
		if running == nil || running.Index != started.Index {
			return true
		}
		if !isAheadOfLog(in, last, started.Groups) {
			last = in
		}
		return false
	})
	if err != nil {
		return api.DrillResult{}, fmt.Errorf("the drill ends by itself, and `vipctl events` shows its outcome: %w", err)
	}

	result := api.DrillResult{Plan: plan, Conditions: newProblems(before, status.Conditions(last), started.Groups)}
	events := eventsOfDrill(h.Replica.View(), started)
	for _, name := range started.Groups {
		failover := drillFailover(events, name)
		addServiceResult(&failover, last)
		result.Groups = append(result.Groups, failover)
	}
	result.Hooks, result.Unreported = h.awaitHooks(ctx, started, plan, progress)
	result.Passed = hasPassed(result)
	return result, nil
}

// isAheadOfLog reports whether the reports in a snapshot show a move of one of the groups that this node's log lacks. A
// handover does not wait for every node's log, so such a move may follow the end of a drill that still seems to run.
// previous is an earlier snapshot.
func isAheadOfLog(in, previous status.Input, groups []string) bool {
	for _, group := range groups {
		assignment := in.State.Assignments[group]
		if assignment == nil {
			continue
		}
		wasHeld := heldGeneration(previous, assignment.Holder, group) != 0
		if wasHeld && heldGeneration(in, assignment.Holder, group) == 0 {
			return true
		}
		for node := range in.Peers {
			if heldGeneration(in, node, group) > assignment.Generation {
				return true
			}
		}
	}
	return false
}

// heldGeneration returns the generation with which a node reports that it holds a group, or 0.
func heldGeneration(in status.Input, node, group string) uint64 {
	report := in.Peers[node].Report
	if report == nil {
		return 0
	}
	return report.Holds[group]
}

// eventsOfDrill returns the events between the start and the end of a drill.
func eventsOfDrill(view *state.State, d *state.Drill) []*state.Event {
	events := d.Events(view)
	// A move back by preemption has no fault as its cause, and comes after the drill. A preemption that takes a group from the
	// drill's node is the failover itself.
	return slices.DeleteFunc(slices.Clone(events), func(e *state.Event) bool {
		return e.Kind == state.EventHolder && e.Why.Cause.IsPlanned() && e.From != d.Node
	})
}

// drillFailover sums up the events of one group.
func drillFailover(events []*state.Event, group string) api.DrillFailover {
	failover := api.DrillFailover{Name: group}
	known := true
	for _, e := range events {
		if e.Group != group {
			continue
		}
		failover.Holder = ""
		if !e.ServedSince().IsZero() {
			failover.Holder = e.Node
			failover.Downtime += e.Duration
			known = known && e.Duration > 0
		}
	}
	if !known || failover.Holder == "" {
		failover.Downtime = 0
	}
	return failover
}

// addServiceResult adds what the last snapshot of a drill says about a group's clients.
func addServiceResult(failover *api.DrillFailover, last status.Input) {
	failover.ServiceChecks = []string{}
	failover.Clients = []string{}
	g := last.State.Groups[failover.Name]
	if g == nil {
		return
	}
	service := status.ServicesOf(last).Of(g.Name)
	failover.ServiceChecks = append(failover.ServiceChecks, last.State.ServiceChecks(g)...)
	failover.Clients = append(failover.Clients, service.Clients...)
	if service.Problem != "" || service.IsDoubted {
		failover.Downtime = 0 // The outage may not have ended.
	}
}

// newProblems returns the conditions of some groups that need attention and did not exist before.
func newProblems(before, after condition.List, groups []string) condition.List {
	problems := condition.List{}
	for _, c := range after.AtLeast(condition.Warning) {
		isOfGroup := c.Subject != c.Node && slices.Contains(groups, c.Subject)
		if isOfGroup && !before.Has(c.Code, c.Subject) && c.Code != condition.StaleHost { // The plan has announced that.
			problems = append(problems, c)
		}
	}
	return problems
}

func hasPassed(r api.DrillResult) bool {
	notTakenOver := func(g api.DrillFailover) bool { return g.Holder == "" || g.Holder == r.Plan.Node }
	notSucceeded := func(run api.HookRun) bool { return run.Result != api.HookSucceeded }
	return !slices.ContainsFunc(r.Groups, notTakenOver) && !slices.ContainsFunc(r.Hooks, notSucceeded) &&
		len(r.Conditions) == 0 && len(r.Unreported) == 0
}

// awaitHooks returns the hooks that ran during a drill, after waiting for those that are still running. unreported
// lists the nodes that did not respond.
func (h handler) awaitHooks(
	ctx context.Context, d *state.Drill, plan api.DrillPlan, progress api.Progress,
) (runs []api.HookRun, unreported []string) {
	if !slices.ContainsFunc(plan.Groups, func(g api.PlannedFailover) bool { return len(g.Hooks) > 0 }) {
		return []api.HookRun{}, nil
	}
	deadline := time.Now().Add(hookTimeout)
	for {
		runs, unreported = h.queryHooks(ctx, d)
		i := slices.IndexFunc(runs, func(run api.HookRun) bool { return run.Result == api.HookRunning })
		if i < 0 || time.Now().After(deadline) {
			return runs, unreported
		}
		progress(fmt.Sprintf("waiting for %s on %s", runs[i].Script, runs[i].Node))
		if !loop.Sleep(ctx, hookPollInterval) {
			return runs, unreported
		}
	}
}

// queryHooks asks the drill's node and all running hosts which hooks they have started during a drill.
func (h handler) queryHooks(ctx context.Context, d *state.Drill) (runs []api.HookRun, unreported []string) {
	ctx, cancel := context.WithTimeout(ctx, hookQueryTimeout)
	defer cancel()
	view := h.Replica.View()
	hosts := slices.DeleteFunc(slices.Sorted(maps.Keys(view.Nodes)), func(name string) bool {
		isRunning := view.Nodes[name].Live() || name == d.Node // The log may not have recorded its return yet.
		return !isRunning || view.Nodes[name].IsWitness()
	})
	type response struct {
		runs []api.HookRun
		err  error
	}
	runs = []api.HookRun{}
	for host, r := range loop.Parallel(hosts, func(name string) (r response) {
		r.runs, r.err = h.Hosts.DrillHooksOn(ctx, view.Nodes[name], d.Index)
		return r
	}) {
		if r.err != nil {
			unreported = append(unreported, host)
		}
		runs = append(runs, r.runs...)
	}
	slices.SortStableFunc(runs, func(a, b api.HookRun) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Node, b.Node))
	})
	slices.Sort(unreported)
	return runs, unreported
}
