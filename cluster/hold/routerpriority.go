package hold

import (
	"net/netip"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/placement"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// priorities returns a function that computes the priority of a group's router. The whole cluster advertises one priority, so
// that it does not fall when another node takes over; the holder's health adjusts it. Without a lease, a node advertises its
// own. The caller holds mu.
func (m *RouterManager) priorities(view *state.State) func(*state.Group) uint8 {
	if without := m.fallback; without != nil {
		return func(g *state.Group) uint8 { return without[g.Name] }
	}
	health := sync.OnceValue(func() placement.NodeHealth { return m.Reports.OwnHealth(view) }) // concerns all groups
	return func(g *state.Group) uint8 {
		adjust := placement.HoldingPriority(view, m.Self.Node, health(), g)
		if adjust > 0 {
			adjust -= g.PriorityOn(m.Self.Node)
		}
		return AdvertPriority(view, g, adjust)
	}
}

// AdvertPriority returns the priority that the cluster advertises for a group.
func AdvertPriority(view *state.State, g *state.Group, adjust int) uint8 {
	base := g.VRRP.Priority
	if base == 0 {
		base = view.BestPriority(g)
	}
	if base == vrrp.PriorityOwner {
		return vrrp.PriorityOwner
	}
	return uint8(min(max(base+adjust, 1), vrrp.PriorityOwner-1))
}

// updatePriorities sets the routers' priorities. The caller holds mu.
func (m *RouterManager) updatePriorities(view *state.State) {
	m.prioritiesAt = time.Now()
	priority := m.priorities(view)
	for name, r := range m.routers {
		if g := view.Groups[name]; g != nil && g.VRRP != nil {
			own := priority(g)
			p := m.outrank(r, own)
			r.rival.outranked = p != own
			m.setPriority(r, p)
		}
	}
}

func (m *RouterManager) setPriority(r *router, p uint8) {
	if before := r.machine.Priority(); p != 0 && p != before {
		m.Log.Info("the VRRP priority changed", "group", r.group, "priority", p, "before", before)
		m.step(r, vrrp.SetPriority{Priority: p})
	}
}

// rival runs the same virtual router on the host of another member, while the router here has a lease. It is the member itself,
// which lost the majority; or another program, which the fence there keeps from answering.
type rival struct {
	source     netip.Addr // of its adverts
	lastAdvert time.Time  // when it last advertised
	priority   uint8      // as it advertised
	outranked  bool       // the router here advertises more than its own priority, to beat the rival
}

// rank ranks the sender of an advert. A router with a lease overrules whatever runs on members' hosts, by a higher priority if it
// has to. Members without a lease yield to any member that advertises. The caller holds mu.
func (m *RouterManager) rank(r *router, p vrrp.Packet) vrrp.Rank {
	switch n, said := m.Reports.MemberAt(p.Src); {
	case n == nil:
		return vrrp.ByPriority
	case r.withoutLease && said.Stopping: // another program may run there
		return vrrp.ByPriority
	case r.withoutLease:
		return vrrp.Senior
	}
	if a, ok := r.machine.Accepts(p); ok && a.Priority != vrrp.PriorityStop {
		r.rival.source, r.rival.lastAdvert, r.rival.priority = p.Src, time.Now(), a.Priority
		m.setPriority(r, m.outrank(r, r.machine.Priority()))
		if r.machine.Master() == p.Src {
			m.step(r, vrrp.Inherit{}) // while the rival is master, nobody answers for the addresses
		}
	}
	return vrrp.Junior
}

// outrank returns a priority that beats a rival. Another program has to be beaten while it may run, since it is silent only as long
// as it yields.
func (m *RouterManager) outrank(r *router, p uint8) uint8 {
	if r.rival.priority < p {
		return p
	}
	if n, said := m.Reports.MemberAt(r.rival.source); r.hasRival() || n != nil && (said.OtherVRRP || !n.Live()) {
		return min(r.rival.priority, vrrp.PriorityOwner-1) + 1
	}
	return p
}

func (r *router) hasRival() bool {
	return time.Since(r.rival.lastAdvert) < 4*r.machine.Config().Interval
}

// releaseTime is how long a rival without a lease gets to release the addresses, once it hears that this router is master.
const releaseTime = 200 * time.Millisecond

// delayTakeover lets a new master advertise for a moment before this node becomes active, so that a rival can release
// the addresses. The caller holds mu.
func (m *RouterManager) delayTakeover(r *router) {
	r.activeAt = time.Time{}
	if r.machine.State() == vrrp.Master && r.fallsBack && r.hasRival() {
		r.activeAt = time.Now().Add(releaseTime)
		loop.Wake(m.wake)
	}
}

// endDelay ends the delay when it is over. The caller holds mu.
func (m *RouterManager) endDelay(r *router) {
	if !r.activeAt.IsZero() && !time.Now().Before(r.activeAt) {
		r.activeAt = time.Time{}
		m.Changed.Notify()
	}
}
