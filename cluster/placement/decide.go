package placement

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"vipd/cluster/state"
)

// Plan has the changes to make now, and when to decide again.
type Plan struct {
	Moves   []state.Move
	Pending PendingPreemptions // to be given to the next Decide
	// Next is when a preempt_delay ends; 0: none is running.
	Next time.Duration
}

// Decide returns what should change. now is a time on the caller's own clock. better is Plan.Better of the previous call;
// nil at first. Both are needed for preempt_delay only.
func Decide(s *state.State, h Health, now time.Duration, better PendingPreemptions) Plan {
	return decide(s, h, now, better, slices.Sorted(maps.Keys(s.Groups)))
}

// decide decides about some groups, and about the other groups of their `together` sets.
func decide(s *state.State, h Health, now time.Duration, better PendingPreemptions, groups []string) Plan {
	d := decider{state: s, health: h, now: now, before: better, plan: Plan{Pending: PendingPreemptions{}}, places: HoldersOf(s)}
	decided := map[string]bool{} // by `together` set
	for _, name := range d.order(groups) {
		g := s.Groups[name]
		if g.Together != "" && decided[g.Together] {
			continue
		}
		decided[g.Together] = true
		if set := setOf(s, g); !d.decidePaused(set) {
			d.decideSet(set)
		}
	}
	return d.plan
}

type decider struct {
	state  *state.State
	health Health
	now    time.Duration
	before PendingPreemptions
	plan   Plan
	places *Holders // as they are after the plan
}

// decideSet decides about groups that have to be on one node. Most sets have one group.
func (d *decider) decideSet(set []*state.Group) {
	holders := d.holders(set)
	if d.stays(set, holders) || d.awaitsReports(set) {
		return
	}
	inOrder := 1
	if slices.ContainsFunc(set, func(g *state.Group) bool { return g.Balance }) {
		inOrder = len(d.places.nodes) // see lessLoaded
	}
	ranking := d.places.rank(d.state, d.health, set[0], inOrder)
	i := slices.IndexFunc(ranking, func(c Candidate) bool { return slices.Equal(holders, []string{c.Node}) })
	if i < 0 || ranking[i].removalReason(ranking).Cause != "" {
		d.replace(set, ranking)
		return
	}
	// A group that is new in the set waits until its holder has said whether it can hold it.
	if holder := ranking[i]; !d.preempt(set, holder, ranking) && holder.Eligible {
		d.moveSet(set, state.Move{To: holder.Node, Reason: state.Reason{Cause: state.ForTogether, Node: holder.Node}})
	}
}

// stays reports whether a group plainly stays where it is. Most do, and to rank a hundred nodes for each takes a while.
func (d *decider) stays(set []*state.Group, holders []string) bool {
	g := set[0]
	if len(set) != 1 || len(holders) != 1 || d.state.Nodes[holders[0]] == nil || g.Balance || g.Apart.Set != "" {
		return false
	}
	holder := d.evaluate(holders[0], set)
	return holder.MayKeep && !holder.Refused && !(g.Preempt && slices.ContainsFunc(d.places.nodes, func(node string) bool {
		return bounded(g.PriorityOn(node)+d.health[node].Adjust[g.Name].By) > holder.HoldingPriority
	}))
}

// awaitsReports reports whether nobody uses a set yet, and a node has not said whether it can hold it. The node that reports first would get
// all new groups.
func (d *decider) awaitsReports(set []*state.Group) bool {
	return !slices.ContainsFunc(set, func(g *state.Group) bool { return !d.state.Assignments[g.Name].IsNew() }) &&
		slices.ContainsFunc(d.places.nodes, func(node string) bool { return d.evaluate(node, set).Pending })
}

func (d *decider) evaluate(node string, set []*state.Group) Candidate {
	return d.places.evaluateSet(d.state.Nodes[node], d.health[node], set, set[0])
}

// removalReason returns why a holder cannot keep its group; no cause if it can.
func (c Candidate) removalReason(ranking []Candidate) state.Reason {
	switch best := ranking[0]; {
	case !c.MayKeep:
		return state.Reason{Cause: c.Cause, Node: c.Node, Detail: c.Why}
	case c.Refused && best.Eligible && !best.Refused:
		return state.Reason{Cause: state.NodeUnhealthy, Node: c.Node, Detail: c.Damped}
	}
	return state.Reason{}
}

// replace gives a set that no single node can keep to the best node, or to none.
func (d *decider) replace(set []*state.Group, ranking []Candidate) {
	move := state.Move{Reason: d.reasonOf(set, ranking)}
	if move.Reason.NoCandidate = len(ranking) == 0 || !ranking[0].Eligible; !move.Reason.NoCandidate {
		move.To, move.Reason.Priority = ranking[0].Node, ranking[0].Priority
	}
	d.moveSet(set, move)
}

// preempt moves a set from a holder that could keep it to a better node, if all its groups permit that, and reports whether
// it did. The longest preempt_delay counts. A holder that an operator chose keeps the set until more fails on it than when it
// was chosen.
func (d *decider) preempt(set []*state.Group, holder Candidate, ranking []Candidate) bool {
	patient := slices.MaxFunc(set, func(a, b *state.Group) int { return cmp.Compare(a.PreemptDelay, b.PreemptDelay) })
	for _, g := range set {
		if a := d.state.Assignments[g.Name]; !g.Preempt || a.Pinned && holder.Deficit <= a.Deficit {
			return false
		}
	}
	move := d.better(patient, holder, ranking, len(set))
	if move.To != "" {
		d.moveSet(set, move)
	}
	return move.To != ""
}

// better returns the move of a group, or of a set with that many groups, from its holder to a better node. Its To is "" if no
// node is better, or has been for long enough (preempt_delay). Each such move puts groups further apart, or else leads to a
// higher priority, or else evens out the number of groups. So the moves come to an end.
func (d *decider) better(g *state.Group, holder Candidate, ranking []Candidate, groups int) (move state.Move) {
	switch best := ranking[0]; {
	case !best.Eligible || best.Damped != "":
	case best.ApartConflicts < holder.ApartConflicts:
		move.To, move.Reason = best.Node, state.Reason{Cause: state.ForApart, Node: holder.Node}
	case best.Priority > holder.HoldingPriority:
		move.Fault = best.Priority <= holder.HoldingPriority+holder.Deficit
		move.To, move.Reason = best.Node, state.Reason{Cause: state.ForPriority, Node: holder.Node, Priority: best.Priority, OldPriority: holder.HoldingPriority}
		if holder.HoldingPriority != g.PriorityOn(holder.Node) {
			move.Reason.Detail = holder.Adjusted
		}
	case g.Balance:
		move.To, move.Reason = d.lessLoaded(holder, ranking, groups)
	}
	if move.To == "" {
		return move
	}
	if wait := d.delay(g, move.To); wait > 0 {
		if next := d.now + wait; d.plan.Next == 0 || next < d.plan.Next {
			d.plan.Next = next
		}
		return state.Move{}
	}
	return move
}

// Preferred returns the node that would take a group from its holder if an operator had not moved it there; "" if there is none.
func Preferred(g *state.Group, a *state.Assignment, ranking []Candidate) string {
	i := slices.IndexFunc(ranking, func(c Candidate) bool { return c.Node == a.Holder })
	if i < 0 || !a.Pinned || !g.Preempt {
		return ""
	}
	best, holder := ranking[0], ranking[i]
	if best.Eligible && best.Damped == "" && (best.ApartConflicts < holder.ApartConflicts || best.Priority > holder.HoldingPriority) {
		return best.Node
	}
	return ""
}

// lessLoaded returns a node that is as good as the holder and would still have fewer groups if it took this many.
func (d *decider) lessLoaded(holder Candidate, ranking []Candidate, groups int) (to string, why state.Reason) {
	for _, c := range ranking {
		if !c.Eligible || c.Damped != "" || c.Node == holder.Node || c.ApartConflicts != holder.ApartConflicts || c.Priority != holder.HoldingPriority {
			continue
		}
		if has, had := d.places.load[c.Node], d.places.load[holder.Node]; had-has > groups {
			return c.Node, state.Reason{Cause: state.ForBalance, Node: holder.Node, Priority: has, OldPriority: had}
		}
		break // the others hold more
	}
	return "", state.Reason{}
}

// delay returns the rest of a group's preempt_delay for a better node.
func (d *decider) delay(g *state.Group, node string) time.Duration {
	if g.PreemptDelay == 0 {
		return 0
	}
	since, ok := d.before[g.Name]
	if !ok || since.Node != node {
		since = Preemption{Node: node, Since: d.now}
	}
	d.plan.Pending[g.Name] = since
	return since.Since + g.PreemptDelay - d.now
}

// add has a group moved. Groups that go to the same node for the same reason share a move.
func (d *decider) add(g *state.Group, move state.Move) {
	current := d.state.Assignments[g.Name]
	if n := d.state.Nodes[current.Holder]; n != nil {
		move.Fault = move.Fault || evaluate(n, d.health[n.Name], g).AtFault
	}
	d.places.move(g, move.To)
	i := slices.IndexFunc(d.plan.Moves, func(m state.Move) bool { return m.To == move.To && m.Reason == move.Reason && m.Fault == move.Fault })
	if i < 0 {
		i = len(d.plan.Moves)
		d.plan.Moves = append(d.plan.Moves, move)
	}
	d.plan.Moves[i].Groups = append(d.plan.Moves[i].Groups, state.Expected{Group: g.Name, Generation: current.Generation})
}
