package placement

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// Plan is the result of [Decide].
type Plan struct {
	// Moves are the changes to commit now.
	Moves []state.Move
	// Pending must be passed to the next call of Decide.
	Pending PendingPreemptions
	// Next is when the earliest preempt_delay expires, on the caller's clock. It is 0 if no delay is running.
	Next time.Duration
}

// PendingPreemptions maps a group name to the preemption that is waiting for the group's preempt_delay.
type PendingPreemptions map[string]Preemption

// Preemption records that Node has been better than a group's holder since a time on the caller's clock.
type Preemption struct {
	Node  string
	Since time.Duration
}

// Decide returns the moves that s and h call for.
//
// now and pending matter only for preempt_delay. now is a reading of any monotonic clock, and pending is Plan.Pending
// from the previous call, or nil for the first one.
func Decide(s *state.State, h Health, now time.Duration, pending PendingPreemptions) Plan {
	return decide(s, h, now, pending, slices.Sorted(maps.Keys(s.Groups)))
}

// decide is Decide for the named groups and their `together` sets. It reorders groups.
func decide(s *state.State, h Health, now time.Duration, pending PendingPreemptions, groups []string) Plan {
	d := decider{
		state:   s,
		health:  h,
		now:     now,
		pending: pending,
		plan:    Plan{Pending: PendingPreemptions{}},
		holders: HoldersOf(s),

		defersBalance: true,
	}
	d.sort(groups)
	decidedSets := map[string]bool{}
	for _, name := range groups {
		g := s.Groups[name]
		if g.Together != "" && decidedSets[g.Together] {
			continue
		}
		decidedSets[g.Together] = true
		if set := setOf(s, g); d.isFrozen(set) {
			d.decideFrozen(set)
		} else {
			d.decideSet(set)
		}
	}
	d.balance()
	return d.plan
}

// decider holds the inputs and the growing result of one call of decide.
type decider struct {
	state   *state.State
	health  Health
	now     time.Duration
	pending PendingPreemptions // from the previous call
	plan    Plan
	holders *Holders // includes the moves planned so far

	// While defersBalance is set, the sets that only `balance` could move are collected in toBalance.
	defersBalance bool
	toBalance     [][]*state.Group
}

// balance evens out the load. That comes after all other moves, because they change the load, and a group would otherwise move
// twice.
func (d *decider) balance() {
	d.defersBalance = false
	isMoving := func(g *state.Group) bool { return d.holders.holder[g.Name] != d.state.Assignments[g.Name].Holder }
	for _, set := range d.toBalance {
		if !slices.ContainsFunc(set, isMoving) {
			d.decideSet(set)
		}
	}
}

// sort puts groups in the order in which they are decided.
//
// Groups in an `apart` set come last, because they must avoid the others. Among them, groups without a holder come
// first, starting with the one that has the fewest candidates. The rest follow in the order of how much priority they
// gain by moving. The sort is stable.
func (d *decider) sort(groups []string) {
	keys := map[string]int{}
	for _, name := range groups {
		keys[name] = d.sortKey(d.state.Groups[name])
	}
	slices.SortStableFunc(groups, func(a, b string) int { return cmp.Compare(keys[a], keys[b]) })
}

func (d *decider) sortKey(g *state.Group) int {
	if g.Apart.Set == "" {
		return math.MinInt
	}
	var candidates, bestPriority, holdingPriority int
	for _, c := range Rank(d.state, d.health, g, d.holders) {
		switch {
		case c.Node == d.holders.holder[g.Name] && c.MayKeep:
			holdingPriority = c.HoldingPriority
		case c.Eligible:
			candidates++
			bestPriority = max(bestPriority, c.Priority)
		}
	}
	if holdingPriority == 0 {
		return candidates - math.MaxInt/2
	}
	return holdingPriority - bestPriority
}

// decideSet places one `together` set. Most sets consist of a single group.
func (d *decider) decideSet(set []*state.Group) {
	holders := d.holders.of(set)
	if d.obviouslyStays(set, holders) || d.awaitsReports(set) {
		return
	}
	ranking := d.rank(set)
	i := slices.IndexFunc(ranking, func(c Candidate) bool { return len(holders) == 1 && c.Node == holders[0] })
	if i < 0 || ranking[i].removalReason(ranking[0]).Cause != "" {
		d.reassign(set, ranking)
		return
	}
	holder := ranking[i]
	if move := d.preemption(set, holder, ranking); move.To != "" {
		d.moveSet(set, move)
	} else if holder.Eligible {
		// Groups that are new to the set join the holder once it has reported that it can hold them.
		d.moveSet(set, state.Move{To: holder.Node, Reason: state.Reason{Cause: state.ForTogether, Node: holder.Node}})
	}
}

// rank returns the candidates for a set, sorted as far as a decision needs. The result is valid until the next call.
func (d *decider) rank(set []*state.Group) []Candidate {
	sorted := 1
	if slices.ContainsFunc(set, func(g *state.Group) bool { return g.Balance || g.Apart.Set != "" }) {
		sorted = len(d.holders.nodes) // The best node may not be the one that improves the placement.
	}
	return d.holders.rank(d.state, d.health, set[0], sorted)
}

// obviouslyStays is a fast path that avoids ranking all nodes for the typical group, whose holder is healthy and cannot
// be preempted.
func (d *decider) obviouslyStays(set []*state.Group, holders []string) bool {
	g := set[0]
	independent := len(set) == 1 && !g.Balance && g.Apart.Set == ""
	if !independent || len(holders) != 1 || d.state.Nodes[holders[0]] == nil {
		return false
	}
	holder := d.evaluate(holders[0], set)
	if !holder.MayKeep || holder.Refused {
		return false
	}
	mightOutrank := func(node string) bool {
		atBest := Candidate{Eligible: true, Priority: EffectivePriority(g, node, d.health[node])}
		return atBest.outranks(holder)
	}
	return !g.Preempt || !slices.ContainsFunc(d.holders.nodes, mightOutrank)
}

// awaitsReports reports whether a new set must wait for some node to report on it. Without the wait, the first node to
// report would get every new group.
func (d *decider) awaitsReports(set []*state.Group) bool {
	isPending := func(node string) bool { return d.evaluate(node, set).Pending }
	return d.isNew(set) && slices.ContainsFunc(d.holders.nodes, isPending)
}

// isNew reports whether no group of the set has ever had a holder.
func (d *decider) isNew(set []*state.Group) bool {
	for _, g := range set {
		if !d.state.Assignments[g.Name].IsNew() {
			return false
		}
	}
	return true
}

func (d *decider) evaluate(node string, set []*state.Group) Candidate {
	return d.holders.evaluateSet(d.state.Nodes[node], d.health[node], set, set[0])
}

// reassign moves a set that no single holder can keep to its next holder. If no node is eligible, the set is unassigned.
func (d *decider) reassign(set []*state.Group, ranking []Candidate) {
	next, isSuccessor := d.nextHolder(set, ranking)
	move := state.Move{Reason: d.reassignReason(set, ranking)}
	switch {
	case next.Eligible:
		move.To = next.Node
		move.Reason.Priority = next.Priority
	case isSuccessor:
		// The successor has missed renewals, but the leader may be the node that is cut off. The successor then takes
		// over, and any other decision would undo that when the leader returns.
		return
	default:
		move.Reason.NoCandidate = true
	}
	d.moveSet(set, move)
}

// nextHolder returns the node that should get a set from its holder, and whether that node is a successor that takes over
// by itself. Such a successor may be suspect. Any other result is eligible, unless no node is.
//
// A group that its holder gives up goes to the first successor that is fit, without the leader. Choosing any other node
// would move the group twice, which is worth it only if that successor is damped.
func (d *decider) nextHolder(set []*state.Group, ranking []Candidate) (next Candidate, isSuccessor bool) {
	if len(ranking) == 0 {
		return Candidate{}, false
	}
	// During a pause no successor takes over by itself, so an eligible node need not wait for a suspect one. Without an
	// eligible node, the suspect successor is still the best choice, because the pause keeps a set down once its holder
	// has been removed.
	if d.state.Paused != nil && ranking[0].Eligible {
		return ranking[0], false
	}
	mayTakeOver := func(c Candidate) bool { return c.canPreempt() || (c.MayKeep && d.health[c.Node].Suspect != "") }
	for _, g := range set {
		a := d.state.Assignments[g.Name]
		if !d.givesUp(a.Holder, g) {
			continue
		}
		for _, node := range a.Next {
			i := slices.IndexFunc(ranking, func(c Candidate) bool { return c.Node == node && mayTakeOver(c) })
			if i >= 0 {
				return ranking[i], true
			}
		}
	}
	return ranking[0], false
}

// givesUp reports whether a holder lets its successors have a group without waiting for a new assignment. A holder that is
// merely drained or excluded does wait.
func (d *decider) givesUp(holder string, g *state.Group) bool {
	node := d.state.Nodes[holder]
	if node == nil {
		return false
	}
	health := d.health[holder]
	releasesAllGroups := health.Stopping || node.Leaving || node.IsWitness()
	return releasesAllGroups || health.Yields(g.Name)
}

// reassignReason returns why a set needs a new holder.
func (d *decider) reassignReason(set []*state.Group, ranking []Candidate) state.Reason {
	holders := d.holders.of(set)
	for _, holder := range holders {
		for _, c := range ranking {
			if why := c.removalReason(ranking[0]); c.Node == holder && why.Cause != "" {
				return why
			}
		}
	}
	if len(holders) > 1 {
		return state.Reason{Cause: state.SetSplit, Detail: set[0].Together}
	}
	return d.state.Assignments[set[0].Name].Reason.Lost()
}

// preemption returns the move that takes a set from a holder that could keep it. To is empty if the set stays.
//
// A holder that an operator chose keeps the set until it becomes less healthy than it was at that time. A holder
// that is preparing keeps it too, because the next one would have to start all over while clients wait.
func (d *decider) preemption(set []*state.Group, holder Candidate, ranking []Candidate) state.Move {
	for _, g := range set {
		a := d.state.Assignments[g.Name]
		isPinned := a.Pinned && holder.Deficit <= a.Deficit
		isPreparing := d.health[holder.Node].Scripts[g.Name] != ""
		if isPinned || isPreparing {
			return state.Move{}
		}
	}
	move := d.improvement(set, holder, ranking)
	if move.To == "" || d.delayPreemption(slowestOf(set), move.To) {
		return state.Move{}
	}
	return move
}

// slowestOf returns the group of a set with the longest preempt_delay. That delay applies to the whole set.
func slowestOf(set []*state.Group) *state.Group {
	return slices.MaxFunc(set, func(a, b *state.Group) int { return cmp.Compare(a.PreemptDelay, b.PreemptDelay) })
}

// improvement returns a move of a set from holder to a better node. To is empty if no node is better, or if some group
// of the set does not allow preemption.
//
// Each such move reduces `apart` conflicts, or else raises the priority, or else evens out the load. A sequence of them
// therefore terminates.
func (d *decider) improvement(set []*state.Group, holder Candidate, ranking []Candidate) state.Move {
	if slices.ContainsFunc(set, func(g *state.Group) bool { return !g.Preempt }) {
		return state.Move{}
	}
	g := slowestOf(set)
	if better := slices.IndexFunc(ranking, func(c Candidate) bool { return c.outranks(holder) }); better >= 0 {
		return moveToBetter(g, holder, ranking[better])
	}
	if !g.Balance || !ranking[0].canPreempt() {
		return state.Move{}
	}
	if d.defersBalance {
		d.toBalance = append(d.toBalance, set)
		return state.Move{}
	}
	return d.rebalance(holder, ranking, len(set))
}

// moveToBetter returns the move of g to a node that outranks its holder, with the reason.
func moveToBetter(g *state.Group, holder, better Candidate) state.Move {
	if better.ApartConflicts < holder.ApartConflicts {
		return state.Move{To: better.Node, Reason: state.Reason{Cause: state.ForApart, Node: holder.Node}}
	}
	reason := state.Reason{
		Cause:       state.ForPriority,
		Node:        holder.Node,
		Priority:    better.Priority,
		OldPriority: holder.HoldingPriority,
	}
	if holder.HoldingPriority != g.PriorityOn(holder.Node) {
		reason.Detail = holder.Adjusted
	}
	wouldKeepIfHealthy := better.Priority <= holder.HoldingPriority+holder.Deficit
	return state.Move{To: better.Node, Reason: reason, Fault: wouldKeepIfHealthy}
}

// rebalance returns a move to a node that is as good as the holder and would, after the move, still hold fewer groups
// than the holder does now. To is empty if there is no such node.
func (d *decider) rebalance(holder Candidate, ranking []Candidate, size int) state.Move {
	// Equally good nodes are ranked by load, so only the first one needs to be considered.
	i := slices.IndexFunc(ranking, func(c Candidate) bool {
		equallyGood := c.ApartConflicts == holder.ApartConflicts && c.Priority == holder.HoldingPriority
		return c.canPreempt() && c.Node != holder.Node && equallyGood
	})
	if i < 0 {
		return state.Move{}
	}
	to := ranking[i].Node
	load := d.holders.load
	if load[holder.Node]-load[to] <= size {
		return state.Move{}
	}
	return state.Move{
		To: to,
		Reason: state.Reason{
			Cause: state.ForBalance, Node: holder.Node, Priority: load[to], OldPriority: load[holder.Node],
		},
	}
}

// delayPreemption starts or continues g's preempt_delay in favour of node, and reports whether it is still running.
func (d *decider) delayPreemption(g *state.Group, node string) bool {
	if g.PreemptDelay == 0 {
		return false
	}
	pending := d.pending[g.Name]
	if pending.Node != node {
		pending = Preemption{Node: node, Since: d.now}
	}
	d.plan.Pending[g.Name] = pending
	due := pending.Since + g.PreemptDelay
	if due <= d.now {
		return false
	}
	if d.plan.Next == 0 || due < d.plan.Next {
		d.plan.Next = due
	}
	return true
}

// isFrozen reports whether `vipctl pause` keeps a set in place. Explicit requests still take effect during a pause: new
// groups are placed, and nodes that are drained, stop, leave or become witnesses give up their groups.
func (d *decider) isFrozen(set []*state.Group) bool {
	if d.state.Paused == nil {
		return false
	}
	hasHolder := func(g *state.Group) bool { return d.state.Assignments[g.Name].Holder != "" }
	isAssigned := slices.ContainsFunc(set, hasHolder)
	for _, g := range set {
		a := d.state.Assignments[g.Name]
		holder := d.state.Nodes[a.Holder]
		if !isAssigned {
			// The holder may have failed before the request, or the request may have found no eligible node at first.
			holder = d.state.Nodes[a.Last]
		}
		if holder == nil {
			continue
		}
		// A failed node also leaves when it replaces its own damaged data directory, which no operator has requested.
		leavesOnRequest := holder.Leaving && holder.Live()
		isStopping := d.health[holder.Name].Stopping && d.health[holder.Name].Incarnation == holder.Incarnation
		hasStopped := !isAssigned && a.Reason.Cause == state.NodeStopped
		if holder.Drained || holder.IsWitness() || leavesOnRequest || isStopping || hasStopped {
			return false
		}
	}
	return !d.isNew(set)
}

// decideFrozen makes the few changes that a pause allows. An unfit holder releases its groups and gets them back when
// it recovers, and a group that is new to the set joins the others. No group moves from one node to another.
func (d *decider) decideFrozen(set []*state.Group) {
	for _, g := range set {
		a := d.state.Assignments[g.Name]
		if a.Holder != "" {
			h := d.health[a.Holder]
			if h.Incarnation == d.state.Nodes[a.Holder].Incarnation && h.Unfit != "" {
				d.add(g, state.Move{
					Reason: state.Reason{Cause: h.unfitCause(), Node: a.Holder, Detail: h.Unfit, Paused: true},
				})
			}
			continue
		}
		for _, c := range Rank(d.state, d.health, g, d.holders) {
			switch {
			case !c.Eligible:
			case c.Node == a.Last:
				d.add(g, state.Move{
					To: c.Node, Reason: state.Reason{Cause: state.NodeReturned, Node: c.Node, Paused: true},
				})
			case a.IsNew() && slices.Equal(d.holders.of(set), []string{c.Node}):
				d.add(g, state.Move{To: c.Node, Reason: state.Reason{Cause: state.ForTogether, Node: c.Node}})
			}
		}
	}
}

// moveSet plans move for each group of the set that is not already at its destination.
func (d *decider) moveSet(set []*state.Group, move state.Move) {
	for _, g := range set {
		if d.state.Assignments[g.Name].Holder != move.To {
			d.add(g, move)
		}
	}
}

// add plans a move of one group. Groups with the same destination and reason share a Move, which keeps log entries
// small.
func (d *decider) add(g *state.Group, move state.Move) {
	current := d.state.Assignments[g.Name]
	if n := d.state.Nodes[current.Holder]; n != nil && evaluate(n, d.health[n.Name], g).AtFault {
		move.Fault = true
	}
	d.holders.move(g, move.To)
	i := slices.IndexFunc(d.plan.Moves, func(m state.Move) bool {
		return m.To == move.To && m.Reason == move.Reason && m.Fault == move.Fault
	})
	if i < 0 {
		i = len(d.plan.Moves)
		d.plan.Moves = append(d.plan.Moves, move)
	}
	d.plan.Moves[i].Groups = append(d.plan.Moves[i].Groups, state.Expected{Group: g.Name, Generation: current.Generation})
}
