package vrrprouter

// This file starts and stops routers. When a group moves within the cluster, the new node's router starts from
// what its lookout knows, so that the routers outside notice nothing.

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
	"vipd/vrrp"
)

// masterDownIntervals is the number of advert intervals that a BACKUP waits at least before it takes over (RFC 9568
// section 6.1).
const masterDownIntervals = 3

// isComplete reports whether all addresses of a group are granted. Until then, the previous holder's router may still be running.
func isComplete(group string, allocation state.Allocation) bool {
	return !slices.ContainsFunc(allocation.Waiting, func(h state.Holding) bool { return h.Group == group })
}

// ensureRouter returns the router of a group. It starts one if there is none, or if anything but the priority has
// changed. The caller holds mu.
func (m *Manager) ensureRouter(view *state.State, h state.Holding, priorityOf priorityFunc) (*router, error) {
	g := view.Groups[h.Group]
	old := m.routers[h.Group]
	source, err := m.source(view, networkOf(g))
	if err == nil && old != nil && m.isReusable(old, view, g, source) {
		old.generation = h.Generation
		old.fallsBack = g.FallsBack()
		if old.withoutLease && m.fallback == nil {
			m.step(old, m.startEvent(g.Name))
			// Another node may have served the group meanwhile, and stopped before this router received its advert.
			old.needsAnnouncement = true
		}
		old.withoutLease = m.fallback != nil
		return old, nil
	}

	var start vrrp.Event
	switch {
	case old != nil && old.machine.State() == vrrp.Master:
		start = vrrp.Inherit{}
	case m.fallback == nil && m.servesWithoutVRRP(g):
		// VRRP has just been enabled. Starting as BACKUP would remove the addresses for a master-down interval.
		start = vrrp.Inherit{}
	default:
		start = m.startEvent(g.Name)
	}
	if old != nil {
		m.abort(h.Group)
	}
	if err != nil {
		return nil, err
	}

	r := &router{
		group:        g.Name,
		generation:   h.Generation,
		machine:      vrrp.NewMachine(configOf(g, source, priorityOf(g))),
		network:      networkOf(g),
		vmac:         virtualMACOf(view, g),
		stateSince:   time.Now(),
		withoutLease: m.fallback != nil,
		fallsBack:    g.FallsBack(),
		dropped:      map[string]uint64{},
	}
	r.conn, err = m.listenFor(r, vrrp.ConnConfig{Interface: g.Interface, VRID: g.VRRP.RouterID, Source: source})
	if err != nil {
		return nil, err
	}
	m.routers[g.Name] = r
	m.step(r, start)
	return r, r.vmacErr
}

// servesWithoutVRRP reports whether this host has been serving a group without a router. The caller holds mu.
func (m *Manager) servesWithoutVRRP(g *state.Group) bool {
	if !m.withoutVRRP[g.Name] {
		return false
	}
	configured, err := m.opts.HasAddress(g.Advertised()[0])
	return err == nil && configured
}

// isReusable reports whether a running router still fits its group and its interfaces still exist.
func (m *Manager) isReusable(r *router, view *state.State, g *state.Group, source netip.Addr) bool {
	if m.hostChanged && r.interfaceGone() {
		return false
	}
	return r.matches(configOf(g, source, 0), networkOf(g), virtualMACOf(view, g))
}

// startEvent returns the event that starts a group's router. The caller holds mu.
func (m *Manager) startEvent(group string) vrrp.Event {
	switch p := m.posts[group]; {
	case p == nil:
		return vrrp.Start{}
	case m.fallback != nil:
		return p.startWithoutLease(time.Now())
	default:
		return p.start(time.Now())
	}
}

// awakeTime returns an instant that also advances while the machine is suspended.
func (m *Manager) awakeTime() uptime.Instant {
	return m.opts.Clock.Now().Add(m.opts.Clock.Suspended())
}

// hasOverslept reports whether this process has stood still for so long that a router's lease has ended, and another router is
// probably MASTER. Every router is stepped at least once per tick.
func (m *Manager) hasOverslept(r *router) bool {
	limit := max(masterDownIntervals*r.machine.Config().Interval, loop.Tick+m.opts.Replica.View().Profile.Lease)
	return m.awakeTime().Sub(r.steppedAt) > limit
}

// startOver stops a MASTER that has overslept. Its next advert would make the new master yield, just before this node notices that
// it may not serve. The caller holds mu.
func (m *Manager) startOver(r *router) {
	m.abort(r.group)
	if p := m.posts[r.group]; p != nil {
		p.lookout = newLookout(p.backup.Config(), time.Now())
	}
}

// stop stops a group's router. If it was MASTER and has no successor, finishStopped sends priority 0 on its behalf.
// The caller holds mu.
func (m *Manager) stop(group string) {
	r := m.routers[group]
	r.mustResign = r.machine.State() == vrrp.Master
	m.abort(group)
}

// abort stops a group's router without telling its peers. The caller holds mu.
func (m *Manager) abort(group string) {
	r := m.routers[group]
	delete(m.routers, group)
	m.stopped = append(m.stopped, r)
	m.step(r, vrrp.Shutdown{})
}

// finishStopped sends priority 0 for stopped masters without a successor, closes the sockets of stopped routers and
// removes unused virtual MAC interfaces. The caller holds mu.
func (m *Manager) finishStopped(cluster health.Cluster) {
	var remaining []*router
	for _, r := range m.stopped {
		succeeded := r.mustResign && (m.routers[r.group] != nil || m.hasSuccessor(cluster, r))
		if r.mustResign && !succeeded {
			m.send(r, vrrp.PriorityStop)
		}
		r.leaveVirtualMAC()
		// The successor may be about to stop too, so the decision stays open for one advert interval.
		if succeeded && time.Since(r.stateSince) < r.machine.Config().Interval {
			remaining = append(remaining, r)
			continue
		}
		r.conn.Close()
	}
	m.stopped = remaining
	m.removeUnusedVirtualMACs()
}

// hasSuccessor reports whether the cluster is expected to keep serving the group of a stopped router, either on
// another node or on this one without VRRP.
func (m *Manager) hasSuccessor(cluster health.Cluster, r *router) bool {
	view := cluster.State
	if r.withoutLease {
		return m.opts.Replica.HasLeader()
	}
	a := view.Assignments[r.group]
	if a == nil {
		return false
	}
	// A successor takes over under its predecessor's generation, and may lose quorum before the log names it.
	notReassigned := a.Holder == m.opts.Node || a.Generation == r.generation
	if expiredFor := m.opts.Lease.SinceLeaseExpiry(); notReassigned && expiredFor > 0 {
		// This node cannot tell whether the others still have a quorum. If they do, the next holder starts to
		// advertise about now. Priority 0 shortens the peers' wait to a fraction of the interval, so with a short
		// interval they could take over first, and would gain little. A daemon that was stalled may have been
		// succeeded long ago.
		shortInterval := r.machine.Config().Interval < view.Profile.Lease
		stalled := expiredFor > view.Profile.Lease
		return shortInterval || stalled
	}
	staysUp := func(node string) bool { return node != "" && !cluster.Report(node).Stopping }
	return staysUp(a.Holder) || slices.ContainsFunc(a.Next, staysUp)
}
