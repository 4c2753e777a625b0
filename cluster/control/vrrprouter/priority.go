package vrrprouter

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/vrrp"
)

// serveDelay is how long a challenger without a lease is given to remove its addresses after it has learned that this
// router is MASTER.
const serveDelay = 200 * time.Millisecond

// AdvertPriority returns the priority that the cluster advertises for a group. The base is the same on all nodes, so
// the priority does not drop when the group fails over within the cluster. adjustment is what the holder's health
// adds to the base.
func AdvertPriority(view *state.State, g *state.Group, adjustment int) uint8 {
	base := g.VRRP.Priority
	if base == 0 {
		base = view.BestPriority(g)
	}
	if base == vrrp.PriorityOwner {
		return vrrp.PriorityOwner
	}
	return clampPriority(base + adjustment)
}

// clampPriority limits a priority to the range for routers that do not own the addresses.
func clampPriority(priority int) uint8 {
	return uint8(min(max(priority, 1), vrrp.PriorityOwner-1))
}

type priorityFunc func(*state.Group) uint8

// priorityFunc returns a function that computes the priority of a group's router. In the fallback, the members
// compete with each other, so each advertises its own priority. The caller holds mu.
func (m *Manager) priorityFunc(cluster health.Cluster) priorityFunc {
	if fallback := m.fallback; fallback != nil {
		return func(g *state.Group) uint8 { return fallback[g.Name] }
	}
	view := cluster.State
	ownHealth := sync.OnceValue(cluster.OwnHealth)
	return func(g *state.Group) uint8 {
		effective := placement.HoldingPriority(view, m.opts.Node, ownHealth(), g)
		if effective <= 0 {
			return AdvertPriority(view, g, effective)
		}
		return AdvertPriority(view, g, effective-g.PriorityOn(m.opts.Node))
	}
}

// updatePriorities recomputes the priorities of all routers. The caller holds mu.
func (m *Manager) updatePriorities(cluster health.Cluster) {
	m.prioritiesAt = time.Now()
	priorityOf := m.priorityFunc(cluster)
	for group, r := range m.routers {
		g := cluster.State.Groups[group]
		if g == nil || g.VRRP == nil {
			continue
		}
		normal := priorityOf(g)
		raised := outrank(cluster, r, normal)
		r.challenger.outranked = raised != normal
		m.setPriority(r, raised)
	}
}

func (m *Manager) setPriority(r *router, priority uint8) {
	before := r.machine.Priority()
	if priority == 0 || priority == before {
		return
	}
	m.opts.Log.Info("VRRP priority changed", "group", r.group, "priority", priority, "before", before)
	m.step(r, vrrp.SetPriority{Priority: priority})
}

// challenger is a router with the same VRID on another member's host, while this node has the lease. It is either
// that member's vipd in the fallback, or another program whose addresses the fence blocks.
type challenger struct {
	source     netip.Addr
	lastAdvert time.Time
	priority   uint8
	outranked  bool // the local router has raised its priority to beat the challenger
}

// rank ranks the sender of an advert. A router with a lease overrules every router on a member's host, and raises its
// priority if necessary. A router without a lease preempts only a member that is the last resort.
// The caller holds mu.
func (m *Manager) rank(cluster health.Cluster, r *router, p vrrp.Packet) vrrp.Rank {
	member, report := memberAt(cluster, p.Src)
	switch {
	case member == nil:
		return vrrp.ByPriority
	case r.withoutLease && report.Stopping:
		return vrrp.ByPriority // keepalived may have replaced vipd on that host
	case r.withoutLease && r.isBetterThanLastResort(p):
		return vrrp.Junior
	case r.withoutLease:
		return vrrp.Senior
	}
	advert, ok := r.machine.Accepts(p)
	if ok && advert.Priority != vrrp.PriorityStop {
		r.challenger.source = p.Src
		r.challenger.lastAdvert = time.Now()
		r.challenger.priority = advert.Priority
		m.setPriority(r, outrank(cluster, r, r.machine.Priority()))
		// The challenger is fenced, or is about to end its fallback, so nobody else will serve the addresses.
		knowsNoOtherMaster := r.fallsBack && !r.machine.Master().IsValid()
		if r.machine.Master() == p.Src || knowsNoOtherMaster {
			m.step(r, vrrp.Inherit{})
		}
	}
	return vrrp.Junior
}

// isBetterThanLastResort reports whether the sender of an advert cannot serve the group properly, while this router can.
func (r *router) isBetterThanLastResort(p vrrp.Packet) bool {
	advert, ok := r.machine.Accepts(p)
	return ok && advert.Priority == placement.LastResort && r.machine.Priority() > placement.LastResort
}

// outrank returns priority, raised if necessary to beat the router's challenger. Another program stops advertising
// once it has yielded, so it has to be outranked for as long as it may be running.
func outrank(cluster health.Cluster, r *router, priority uint8) uint8 {
	if r.challenger.priority < priority {
		return priority
	}
	member, report := memberAt(cluster, r.challenger.source)
	mayRunOtherProgram := member != nil && (report.OtherVRRP || !member.Live())
	if r.challenged() || mayRunOtherProgram {
		return min(r.challenger.priority, vrrp.PriorityOwner-1) + 1
	}
	return priority
}

// memberAt returns the peer that VRRP routers know by addr, and its report. It returns nil if there is no such peer.
func memberAt(cluster health.Cluster, addr netip.Addr) (*state.Node, *health.Report) {
	for node, report := range cluster.Reports() {
		member := cluster.State.Nodes[node]
		if node != cluster.Self && member != nil && slices.Contains(report.Sources, addr.WithZone("")) {
			return member, report
		}
	}
	return nil, nil
}

// startServeDelay makes a new MASTER advertise for serveDelay before it serves its addresses, if a member may be
// serving them without a lease. The caller holds mu.
func (m *Manager) startServeDelay(r *router) {
	r.serveAt = time.Time{}
	if r.machine.State() == vrrp.Master && r.fallsBack && r.challenged() {
		r.serveAt = time.Now().Add(serveDelay)
		loop.Wake(m.wake)
	}
}

// endServeDelay ends the delay once it has elapsed. The caller holds mu.
func (m *Manager) endServeDelay(r *router) {
	if !r.serveAt.IsZero() && !time.Now().Before(r.serveAt) {
		r.serveAt = time.Time{}
		m.Changed.Notify()
	}
}
