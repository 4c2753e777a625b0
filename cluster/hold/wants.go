package hold

import (
	"cmp"
	"net/netip"
	"slices"

	"vipd/cluster/lease"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// wants returns this node's places in the lines for the addresses of some groups, and for those that have left their groups.
//
// Nodes learn of a decision, and of the end of an outage, one after the other, and the chosen node has to be the first to
// claim an address. So the next in line wait for a lease: after the address has become a group's, after that group has got its first
// holder, and after a majority of the voters answers again. And a holder that is the first to learn that an address is in no group any
// more keeps the promise until all have learned that, without answering for the address, so that the next in line do not take it. The same
// is true if the address is in a new group now, until the leader has chosen a node for that.
func (r *Reconciler) wants(view *state.State, groups map[string]*state.Group, promised map[netip.Addr]bool) []promise.Want {
	me, now := r.Self.EntryIn(view), r.Clock.Now()
	var health placement.NodeHealth
	nothing := me == nil || me.Leaving || me.IsWitness() || r.stopping.Load()
	if !nothing {
		health = r.Reports.OwnHealthFor(view, groups)
	}
	r.notePlaced(view, now)
	if r.known == nil || view.SpecIndex != r.knownBy {
		r.learnAddresses(view, now)
	}
	r.wantsMore = false
	regained := r.Keeper.Status().AcquiredAt
	parts := r.parts
	r.parts = map[string]part{}
	wants := make([]promise.Want, 0, len(groups))
	for name, g := range groups {
		a, rank := view.Assignments[name], promise.None
		if !nothing {
			rank = r.place(view, g, a, me, health)
		}
		if rank > 0 && r.splits(g, promised, parts[name], now) {
			rank = promise.None
		}
		for _, address := range g.Addresses {
			want := promise.Want{Address: address.Prefix.Addr(), Generation: a.Generation, Rank: rank}
			switch {
			case r.isDead(address.Interface):
				want.Generation, want.Rank = 0, promise.None // nobody could reach it here; a link-local one is decided by its other links
			case rank > 0 && now.Sub(max(r.known[address], regained)) < view.Profile.Lease:
				want.Rank, r.wantsMore = promise.Leave, regained != lease.Never
			}
			wants = append(wants, want)
		}
	}
	allKnow := len(r.gone) > 0 && r.Reports.GuardedByAll(view, view.SpecIndex)
	for address := range r.gone {
		want := promise.Want{Address: address.Prefix.Addr(), Rank: promise.Leave}
		if _, has := promised[want.Address]; nothing || allKnow || !has {
			want.Rank = promise.None
			delete(r.gone, address)
		}
		if view.GroupOf(want.Address) == nil { // on no other interface either
			wants = append(wants, want)
		}
	}
	return oneEach(wants)
}

// part says how many of a group's addresses are promised to a node that is next in line, and since when.
type part struct {
	count int
	since promise.Instant
}

// splits reports whether this node, which is next in line for a group, has had the same part of it for too long. The voters promise single
// addresses, so it gets those for which the claims of the chosen node come late, and nothing else would bring the group together again. It
// leaves the line for one step then, and the voters give the part to the first in line.
func (r *Reconciler) splits(g *state.Group, promised map[netip.Addr]bool, before part, now promise.Instant) bool {
	has := part{since: now}
	for _, a := range g.Addresses {
		if _, is := promised[a.Prefix.Addr()]; is {
			has.count++
		}
	}
	if has.count == 0 || has.count == len(g.Addresses) {
		return false
	}
	if r.wantsMore = true; has.count == before.count {
		has = before
	}
	if now.Sub(has.since) > patience {
		return true
	}
	r.parts[g.Name] = has
	return false
}

// learnAddresses notes since when the addresses of the specification are in their groups, and which have left them.
func (r *Reconciler) learnAddresses(view *state.State, now promise.Instant) {
	known := make(map[state.Address]promise.Instant, len(r.known))
	r.unplaced = nil
	for _, g := range view.Groups {
		if view.Assignments[g.Name].IsNew() {
			r.unplaced = append(r.unplaced, g)
		}
		for _, address := range g.Addresses {
			since, is := r.known[address]
			if _, former := slices.BinarySearchFunc(r.former.Addresses, address.Prefix.Addr(), netip.Addr.Compare); !is && !former {
				since = now // otherwise the previous process knew the address
			}
			known[address] = since
			delete(r.gone, address)
		}
	}
	for address := range r.known {
		if _, is := known[address]; !is {
			r.gone[address] = true
		}
	}
	r.known, r.knownBy = known, view.SpecIndex
}

// notePlaced has the addresses of a group count as new from when the group has got its first holder. Before that it has no line.
func (r *Reconciler) notePlaced(view *state.State, now promise.Instant) {
	r.unplaced = slices.DeleteFunc(r.unplaced, func(g *state.Group) bool {
		if a := view.Assignments[g.Name]; a != nil && a.IsNew() {
			return false
		}
		for _, address := range g.Addresses {
			r.known[address] = now
		}
		return true
	})
}

// oneEach returns one want for each address. A link-local address that is on several links is in several groups. These are on
// the same node. While they move, the newest decision counts.
func oneEach(wants []promise.Want) []promise.Want {
	if !slices.ContainsFunc(wants, func(w promise.Want) bool { return w.Address.IsLinkLocalUnicast() }) {
		return wants
	}
	slices.SortStableFunc(wants, func(a, b promise.Want) int {
		return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(b.Generation, a.Generation))
	})
	return slices.CompactFunc(wants, func(a, b promise.Want) bool { return a.Address == b.Address })
}

// place returns this node's place in the line for a group. A node that could not hold the group leaves the line at once. What
// it has of the group it keeps until the next holder comes.
func (r *Reconciler) place(view *state.State, g *state.Group, a *state.Assignment, me *state.Node, h placement.NodeHealth) int {
	place := a.Place(me.Name)
	dead := slices.ContainsFunc(g.Addresses, func(a state.Address) bool { return r.isDead(a.Interface) })
	able := func() bool {
		return h.Unfit == "" && h.Ineligible[g.Name] == "" && h.Refused[g.Name] == "" && h.Unknown[g.Name] == "" && !me.Drained && g.Excludes(me) == ""
	}
	switch {
	case place == 0 && !dead || place > 0 && !dead && view.Paused == nil && able():
		return place
	case a.Holder != "" || a.IsNew() || view.Paused != nil || place >= 0:
		return promise.Leave
	}
	return promise.None
}
