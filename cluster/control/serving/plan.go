package serving

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/control/placement"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// partialGrantTimeout is how long a successor keeps an unchanging part of a group before it gives that part back.
const partialGrantTimeout = 2 * time.Second

// observation is everything that a plan depends on.
type observation struct {
	now      uptime.Instant
	view     *state.State
	node     string
	self     *state.Node // nil if this node is not a member
	stopping bool

	// groups are the groups that concern this node; see [relevantGroups].
	groups    map[string]*state.Group
	fitness   placement.NodeHealth
	deadLinks map[string]bool // interfaces without a working port
	// hasFailingCheck reports whether a check of a group fails on this node, even one that only lowers its priority.
	hasFailingCheck func(*state.Group) bool
	// hasFitSuccessor reports whether a node in line for a group could take it over, according to its current report.
	hasFitSuccessor func(*state.Group) bool
	// suspended has the groups that this node must not hold for now, because their prepare script has failed.
	suspended map[string]bool
	// scripts has the groups whose prepare or release script is running.
	scripts map[string]Handover
	// served has the groups that were served after the previous step.
	served map[string]uint64
	// usedByUnits has the addresses on whose grants a unit relies.
	usedByUnits map[netip.Addr]bool
	// granted has the addresses that a quorum grants to this node.
	granted map[netip.Addr]lease.Grant
	// challenged has the granted addresses that the newly assigned holder is waiting for.
	challenged map[netip.Addr]bool
	// leaseAcquiredAt is when this node acquired its lease. It is uptime.Never while the node has none.
	leaseAcquiredAt uptime.Instant
	// heldElsewhere reports whether another node has held a group after an instant.
	heldElsewhere func(group string, after uptime.Instant) bool
	// fallback is nil unless the node holds groups without a lease.
	fallback vrrprouter.Priorities
	// withheld has the new addresses that must not be served until all members guard them.
	withheld map[netip.Addr]bool

	// guardedByAll reports whether all live members guard the addresses of the specification with this index.
	guardedByAll func(specIndex uint64) bool
	// hasOutdatedHolder reports whether a peer holds groups by an earlier specification.
	hasOutdatedHolder func() bool
}

// mayHoldGroups reports whether the node takes part in holding groups at all.
func (o observation) mayHoldGroups() bool {
	return o.self != nil && !o.self.Leaving && !o.self.IsWitness() && !o.stopping
}

// isFitFor reports whether the node could take a group over.
func (o observation) isFitFor(g *state.Group) bool { return isFit(o.self, o.fitness, g) }

func isFit(node *state.Node, f placement.NodeHealth, g *state.Group) bool {
	healthy := f.Unfit == "" && f.Ineligible[g.Name] == "" && f.Refused[g.Name] == "" && f.Unknown[g.Name] == ""
	return healthy && !node.Drained && g.Excludes(node) == ""
}

// onDeadLink reports whether the node should drop an address at once. The holder of a sticky group goes by its fitness instead,
// because the other hosts may share the fault.
func (o observation) onDeadLink(a state.Address) bool {
	if !o.deadLinks[a.Interface] {
		return false
	}
	g := o.view.GroupOf(a.Prefix.Addr())
	return g == nil || o.served[g.Name] == 0 || o.view.Catalog().Sticky[g.Name] == nil
}

// permitsScripts reports whether the prepare and release scripts of a group may run now.
func (o observation) permitsScripts(g *state.Group) bool {
	_, fallsBack := o.fallback[g.Name]
	return fallsBack || o.countGranted(g) == len(g.Addresses)
}

// hasFailed reports whether a group's clients are without service on this node, so that nothing should delay its move for long.
func (o observation) hasFailed(g *state.Group) bool {
	return o.failsClients(g) || o.hasFailingCheck(g) || o.suspended[g.Name] || slices.ContainsFunc(g.Addresses, o.onDeadLink)
}

func (o observation) isChallenged(a state.Address) bool { return o.challenged[a.Prefix.Addr()] }

// mustYield reports whether the node should give a group to any successor that claims it, without waiting for the leader.
// A successor claims a group only while it is fit for it.
func (o observation) mustYield(g *state.Group) bool {
	return o.failsClients(g) && o.view.Paused == nil && o.fallback == nil
}

// mustLeave reports whether the node may not keep a group even if no successor claims it. The leader then unassigns the group.
func (o observation) mustLeave(g *state.Group) bool {
	return o.mustYield(g) && o.fitness.Ineligible[g.Name] != ""
}

// failsClients reports whether a group's clients would not be served on this node.
func (o observation) failsClients(g *state.Group) bool {
	// If the leader chose this node despite its refusal, no better node exists, so the move has to complete.
	return o.fitness.Ineligible[g.Name] != "" || (o.fitness.Refused[g.Name] != "" && !o.isAcquiring(g))
}

// isAcquiring reports whether the node is assigned a group, but has not been granted all the group's addresses.
func (o observation) isAcquiring(g *state.Group) bool {
	return o.view.Assignments[g.Name].Holder == o.node && o.countGranted(g) < len(g.Addresses)
}

// countGranted returns how many of a group's addresses the node has been granted.
func (o observation) countGranted(g *state.Group) int {
	count := 0
	for _, address := range g.Addresses {
		if _, ok := o.granted[address.Prefix.Addr()]; ok {
			count++
		}
	}
	return count
}

// plan is what the node should do next.
type plan struct {
	claims []claim
	// allocation has the addresses that the node may hold now, and those that it is assigned and still waiting for.
	allocation state.Allocation
	// leaving has the groups that the node should hand over in an orderly way.
	leaving map[string]bool
	// inTransit has the groups of other nodes of which this one has only addresses that have just changed groups. It serves those
	// until their holder claims them, but does not hold the groups.
	inTransit map[string]bool
	// provisional reports that the plan will change with time alone, so another step has to follow soon.
	provisional bool
}

// claim is this node's claim to one address.
type claim struct {
	lease.Want
	group string // empty if the claim does not depend on the handover of a group
}

// wants returns the claims in the form that the lease takes. The addresses of a group for which retained returns true
// are not given back, whatever the plan says, until the group's handover has finished.
func (p plan) wants(retained func(group string) bool) []lease.Want {
	wants := make([]lease.Want, len(p.claims))
	for i, c := range p.claims {
		if c.group != "" && retained(c.group) {
			c.Retain = true
			if c.Rank == lease.None {
				c.Rank = lease.Leave
			}
		}
		wants[i] = c.Want
	}
	return mergeLinkLocal(wants)
}

// mergeLinkLocal leaves one want per address. Only a link-local address can be in several groups, one per link. Those
// groups move together, and while they do, the newest assignment counts.
func mergeLinkLocal(wants []lease.Want) []lease.Want {
	if !slices.ContainsFunc(wants, func(w lease.Want) bool { return w.Address.IsLinkLocalUnicast() }) {
		return wants
	}
	slices.SortStableFunc(wants, func(a, b lease.Want) int {
		return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(b.Generation, a.Generation))
	})
	var merged []lease.Want
	for _, w := range wants {
		if last := len(merged) - 1; last >= 0 && merged[last].Address == w.Address {
			merged[last].Retain = merged[last].Retain || w.Retain
			continue
		}
		merged = append(merged, w)
	}
	return merged
}

// planner turns observations into plans. It performs no I/O and reads no clock. Its fields remember for how long
// things have been as they are.
type planner struct {
	ages    addressAges
	partial map[string]partialGrant // by group
	// yielded has the generation of the assignment in which the node has offered each group to its successors.
	yielded map[string]uint64
}

// partialGrant records how many of a group's addresses a successor has been granted, and since when.
type partialGrant struct {
	count int
	since uptime.Instant
}

func (p *planner) plan(o observation) plan {
	result := plan{leaving: map[string]bool{}, inTransit: map[string]bool{}}
	p.ages.update(o.view, o.now)
	p.claimGroups(o, &result)
	p.claimRemovedAddresses(o, &result)
	p.allocate(o, &result)
	return result
}

// claimGroups adds the claims to the addresses of the observed groups.
func (p *planner) claimGroups(o observation, result *plan) {
	previous := p.partial
	p.partial = map[string]partialGrant{}
	p.recordYields(o)
	hasBegunToYield := p.hasBegunToYield(o)
	for name, g := range o.groups {
		rank := rankFor(o, g)
		// The node goes on yielding after it has released the group, or it would compete with its successor. A later rank
		// would not prevent that, because the two nodes may know different assignments.
		_, hasYielded := p.yielded[name]
		yields := hasYielded || o.mustYield(g)
		if part, ok := partialGrantOf(o, g, previous[name]); ok && rank > lease.Chosen {
			// Voters grant single addresses, so a successor receives those for which the holder's claims were late.
			// Nothing else would reunite the group, so the successor withdraws its claims for one step.
			result.provisional = true
			if o.now.Sub(part.since) > partialGrantTimeout {
				rank = lease.None
			} else {
				p.partial[name] = part
			}
		}
		// A voter names only as many challenged addresses as fit in a datagram. Failed groups should not wait for their turn.
		followsOthers := hasBegunToYield && o.mustYield(g) && g.Release == nil && g.Service == "" && o.hasFitSuccessor(g)
		if followsOthers || slices.ContainsFunc(g.Addresses, o.isChallenged) {
			rank = lease.None
		}
		if o.fallback == nil && rank == lease.None {
			result.leaving[name] = true
		}
		comesAfterOthers := rank > lease.Chosen || (rank == lease.Chosen && yields)

		for _, address := range g.Addresses {
			want := lease.Want{
				Address: address.Prefix.Addr(), Generation: o.view.Assignments[name].Generation, Rank: rank,
				Yield: yields, Group: name,
			}
			if o.onDeadLink(address) && o.scripts[name] == NoHandover && g.Release == nil && g.Service == "" {
				// No client can reach the address here. Generation 0 lets another link's claim to the same
				// link-local address take precedence. A script must end first, because it relies on the grant.
				result.claims = append(result.claims, claim{
					Want: lease.Want{Address: want.Address, Rank: lease.None},
				})
				continue
			}
			if comesAfterOthers && p.holderMayNotHaveClaimed(o, name, address) {
				want.Rank = lease.Leave
				result.provisional = result.provisional || !o.leaseAcquiredAt.After(o.now)
			}
			if rank == lease.Chosen && p.ages.isRegrouped(address) && o.hasOutdatedHolder() {
				// That holder would take this claim for a move of the address's former group, and give up all of it.
				want.Rank = lease.Leave
				result.provisional = true
			}
			result.claims = append(result.claims, claim{Want: want, group: name})
		}
	}
}

// recordYields remembers the groups that the node has had to yield, until it stops refusing them or they are reassigned.
func (p *planner) recordYields(o observation) {
	previous := p.yielded
	p.yielded = map[string]uint64{}
	for name := range o.fitness.Refused {
		g := o.groups[name]
		if g == nil || o.view.Paused != nil {
			continue
		}
		if generation := o.view.Assignments[name].Generation; o.mustYield(g) || previous[name] == generation {
			p.yielded[name] = generation
		}
	}
}

// hasBegunToYield reports whether a successor has just taken a group that the node had to yield.
func (p *planner) hasBegunToYield(o observation) bool {
	for name := range o.served {
		_, hasYielded := p.yielded[name]
		if g := o.groups[name]; g != nil && (hasYielded || o.mustLeave(g)) && o.countGranted(g) == 0 {
			return true
		}
	}
	return false
}

// holderMayNotHaveClaimed reports whether a successor has to hold back its claim to an address.
//
// Nodes learn of a new address, and of the end of an outage, at different times. Successors therefore wait for one lease,
// so that the assigned holder claims the address first. If another node turns out to be serving the group, the outage was
// only this node's, and waiting would merely let a worse successor overtake it. A holder that has yielded waits too,
// because it is the worst successor.
func (p *planner) holderMayNotHaveClaimed(o observation, group string, address state.Address) bool {
	isRecent := func(t uptime.Instant) bool { return o.now.Sub(t) < o.view.Profile.Lease }
	// A new address may be served at once, and the claim has to be in place before that holder's lease can expire.
	return isRecent(p.ages.since[address].Add(-o.view.Profile.Renew)) || (isRecent(o.leaseAcquiredAt) && !o.heldElsewhere(group, o.leaseAcquiredAt))
}

// rankFor returns the node's rank in the line of succession for a group. A successor that could not hold the group
// withdraws at once, without waiting for the leader. A holder that is no longer assigned the group gets lease.Leave:
// it keeps what it has until the next holder claims it. So does an assigned holder that has become ineligible. One that
// only refuses the group keeps its rank, because [lease.Want.Yield] puts it last.
func rankFor(o observation, g *state.Group) int {
	a := o.view.Assignments[g.Name]
	if !o.mayHoldGroups() || o.suspended[g.Name] || a.IsStale(o.node) {
		return lease.None
	}
	place := a.Place(o.node)
	linksWork := !slices.ContainsFunc(g.Addresses, o.onDeadLink)
	paused := o.view.Paused != nil
	switch {
	case place == 0 && linksWork && !o.mustLeave(g):
		return lease.Chosen
	case place > 0 && linksWork && !paused && o.isFitFor(g):
		return place
	case a.Holder != "" || a.IsNew() || paused || place >= 0:
		return lease.Leave
	case a.Last == o.node && a.Reason.Cause.IsNodeFailure() && o.view.Catalog().Sticky[g.Name] != nil && o.isFitFor(g):
		return lease.Leave // The node was taken for dead, and would stop a service that is about to be assigned to it again.
	}
	return lease.None // the leader has decided that no node should hold the group
}

// partialGrantOf reports whether some but not all of a group's addresses are granted. The result is previous if their
// number has not changed.
func partialGrantOf(o observation, g *state.Group, previous partialGrant) (partialGrant, bool) {
	count := o.countGranted(g)
	switch count {
	case 0, len(g.Addresses):
		return partialGrant{}, false
	case previous.count:
		return previous, true
	}
	return partialGrant{count: count, since: o.now}, true
}

// claimRemovedAddresses adds the claims to addresses that have been removed from the specification. The holder keeps
// the grant, without serving the address, until all members know of the removal. Otherwise a successor that has not
// learned of it yet would take the address over. A unit that relies on the grant gets the time to stop cleanly.
func (p *planner) claimRemovedAddresses(o observation, result *plan) {
	if len(p.ages.removed) == 0 {
		return
	}
	knownToAll := o.guardedByAll(o.view.SpecIndex)
	for address := range p.ages.removed {
		want := lease.Want{Address: address.Prefix.Addr(), Rank: lease.Leave}
		if _, granted := o.granted[want.Address]; !granted || (!o.usedByUnits[want.Address] && (knownToAll || !o.mayHoldGroups())) {
			want.Rank = lease.None
			delete(p.ages.removed, address)
		}
		if o.view.GroupOf(want.Address) == nil { // otherwise only its interface or options have changed
			result.claims = append(result.claims, claim{Want: want})
		}
	}
}

// allocate decides which addresses the node may hold.
func (p *planner) allocate(o observation, result *plan) {
	if o.fallback != nil {
		result.allocation = fallbackAllocation(o)
	} else {
		result.allocation = o.view.AllocationOf(o.node, o.groups, func(g *state.Group, ip netip.Addr) bool {
			grant, granted := o.granted[ip]
			awaitsProbe := grant.Vacant && g.NeedsConflictProbe()
			// An address that has moved to a new group stays unserved until the leader has placed that group.
			return granted && !awaitsProbe && !o.view.Assignments[g.Name].IsNew()
		})
	}
	allowed := slices.DeleteFunc(result.allocation.Allowed, func(h state.Holding) bool { return o.suspended[h.Group] })
	// The node drops addresses on a dead link by itself, because the same fault may have cut it off from the leader.
	allowed, _ = withoutAddresses(allowed, o.onDeadLink)
	allowed, withholding := withoutAddresses(allowed, func(a state.Address) bool { return o.withheld[a.Prefix.Addr()] })
	result.allocation.Allowed = allowed
	isOwn := func(a state.Address) bool { return !p.ages.isRegrouped(a) }
	for _, h := range allowed {
		if o.view.Assignments[h.Group].Holder != o.node && !slices.ContainsFunc(h.Addresses, isOwn) {
			result.inTransit[h.Group] = true
		}
	}
	result.provisional = result.provisional || withholding || len(result.inTransit) > 0
}

// fallbackAllocation returns the groups that the node may hold without a lease.
func fallbackAllocation(o observation) state.Allocation {
	var allocation state.Allocation
	for _, name := range slices.Sorted(maps.Keys(o.fallback)) {
		if g := o.view.Groups[name]; g != nil {
			h := state.Holding{Group: name, Generation: o.view.Assignments[name].Generation, Addresses: g.Addresses}
			allocation.Allowed = append(allocation.Allowed, h)
		}
	}
	return allocation
}

// withoutAddresses returns holdings without the addresses for which drop returns true, and without the groups that
// have no others. It reports whether it dropped any.
func withoutAddresses(holdings []state.Holding, drop func(state.Address) bool) (rest []state.Holding, dropped bool) {
	for _, h := range holdings {
		if slices.ContainsFunc(h.Addresses, drop) {
			h.Addresses = slices.DeleteFunc(slices.Clone(h.Addresses), drop)
			dropped = true
		}
		if len(h.Addresses) > 0 {
			rest = append(rest, h)
		}
	}
	return rest, dropped
}
