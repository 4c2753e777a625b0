package hold

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// Sync starts and stops virtual routers by an allocation. It returns what this node should be active for: the groups
// without VRRP, and those whose router is master. A router that has to stop sends nothing more when Sync returns.
// withoutLease has the groups that may be held without a lease; nil if there are none.
func (m *RouterManager) Sync(view *state.State, allocation state.Allocation, withoutLease FallbackPriorities) []state.Holding {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fallback = withoutLease
	m.prioritiesAt = time.Time{} // the state may have other priorities
	wanted := map[string]bool{}
	for _, h := range allocation.Allowed {
		wanted[h.Group] = view.Groups[h.Group].VRRP != nil
	}
	for name := range m.routers {
		if !wanted[name] {
			m.stopRouter(name, false)
		}
	}
	priority := m.priorities(view)
	var active []state.Holding
	for _, h := range allocation.Allowed {
		if !wanted[h.Group] {
			active = append(active, h)
			continue
		}
		waits := slices.ContainsFunc(allocation.Waiting, func(w state.Holding) bool { return w.Group == h.Group })
		if m.routers[h.Group] == nil && (waits || !m.Reports.Resumed()) {
			continue // the former holder's router may still run, or no member has said yet which routers ran before this start
		}
		r, err := m.ensureRouter(view, h, priority)
		m.recordProblem(h.Group, err)
		if err == nil && r.isActive() {
			active = append(active, h)
		}
	}
	m.hostChanged = false
	if len(m.routers) > 0 {
		loop.Wake(m.wake)
	}
	return active
}

// hasSuccessor reports whether the addresses of a router that stopped here will have a holder, as far as this node knows now:
// another node has the group, or this one continues without VRRP. A group that was held without a lease gets a holder if
// there is a leader.
func (m *RouterManager) hasSuccessor(view *state.State, r *router) bool {
	a := view.Assignments[r.group]
	switch {
	case r.withoutLease:
		return m.Raft.HasLeader()
	case a != nil && a.Holder == m.Self.Node && m.keeper.SinceLeaseExpiry() > 0:
		// The lease is over, and it is not known whether a majority is left. If so, the next holder advertises about now. After a
		// goodbye the peers wait only for a part of the interval, so with short intervals they might notice that failover, and a
		// goodbye would save little. A node that was held up may have been succeeded long ago.
		return r.machine.Config().Interval < view.Profile.Lease || m.keeper.SinceLeaseExpiry() > view.Profile.Lease
	}
	goesOn := func(node string) bool { return node != "" && !m.Reports.IsStopping(node) }
	return a != nil && (goesOn(a.Holder) || slices.ContainsFunc(a.Next, goesOn))
}

// ensureRouter returns a group's router. It starts it, or replaces it if something other than its priority has changed.
func (m *RouterManager) ensureRouter(view *state.State, h state.Holding, priority func(*state.Group) uint8) (*router, error) {
	g, before := view.Groups[h.Group], m.routers[h.Group]
	at := networkOf(g)
	source, err := m.source(view, at)
	if err == nil && before != nil && before.isFor(routerConfig(g, source, 0), at, vmacOf(view, g)) && !(m.hostChanged && before.isLost()) {
		before.serial = h.Generation
		if before.withoutLease && m.fallback == nil {
			m.step(before, m.succeed(g.Name, 3*g.VRRP.AdvertInt))
		}
		before.withoutLease = m.fallback != nil
		return before, nil
	}
	var first vrrp.Event
	switch {
	case before != nil && before.machine.State() == vrrp.Master:
		first = vrrp.Inherit{}
	case m.fallback == nil:
		first = m.succeed(g.Name, 3*g.VRRP.AdvertInt) // a peer that heard the last router waits at least that long
	default:
		first = m.miss(g.Name, 3*g.VRRP.AdvertInt)
	}
	if before != nil {
		m.stopRouter(h.Group, true)
	}
	if err != nil {
		return nil, err
	}
	r := &router{
		group: g.Name, serial: h.Generation, network: at, vmac: vmacOf(view, g), since: time.Now(),
		machine:      vrrp.NewMachine(routerConfig(g, source, priority(g))),
		withoutLease: m.fallback != nil, fallsBack: g.OnQuorumLoss == state.QuorumLossVRRP,
		counts: counts{dropped: map[string]uint64{}},
	}
	if r.conn, err = m.listen(r, vrrp.ConnConfig{Interface: at.Interface, VRID: g.VRRP.RouterID, Source: source}); err != nil {
		return nil, err
	}
	m.routers[g.Name] = r
	m.step(r, first)
	return r, r.vmacErr
}

// succeed returns the event that starts a router here. If the previous one, on whatever node, ran until less than within ago, it
// continues from its state. A reported router still runs if its node has asked for promises since.
func (m *RouterManager) succeed(group string, within time.Duration) vrrp.Event {
	last, known := m.Reports.LastRouter(group)
	silence := m.Clock.Now().Sub(last.At)
	if known && !last.Ended {
		silence = min(silence, m.keeper.SinceLastRenewal(last.Node))
	}
	if !known || silence >= within {
		return vrrp.Start{}
	}
	return last.Next
}

// miss returns the event that starts a router without a lease. If another node had the group until a moment ago, the router
// waits from the last sign of that node on, as if it had been an advert.
func (m *RouterManager) miss(group string, wait time.Duration) vrrp.Event {
	last, known := m.Reports.LastRouter(group)
	silence := m.keeper.SinceLastRenewal(last.Node)
	if !known || last.Node == m.Self.Node || silence >= wait {
		return vrrp.Start{}
	}
	return vrrp.Start{Wait: vrrp.Wait{Until: time.Now().Add(wait - silence)}}
}

// stopRouter stops a router. Unless silent, a master without a successor sends a goodbye once its addresses are gone, see SendGoodbyes.
// The caller holds mu.
func (m *RouterManager) stopRouter(name string, silent bool) {
	r := m.routers[name]
	delete(m.routers, name)
	r.goodbye = r.machine.State() == vrrp.Master && !silent
	m.stopped = append(m.stopped, r)
	m.step(r, vrrp.Shutdown{})
}

// SendGoodbyes tells the peers of stopped masters without a successor that they need not wait. It also closes sockets and removes
// virtual MACs, which had to wait until the addresses were gone. The successor may be about to stop as well: for one interval of adverts,
// each call looks again.
func (m *RouterManager) SendGoodbyes(view *state.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopped = slices.DeleteFunc(m.stopped, func(r *router) bool {
		succeeded := r.goodbye && (m.routers[r.group] != nil || m.hasSuccessor(view, r))
		if r.goodbye && !succeeded {
			m.send(r, vrrp.PriorityStop)
		}
		r.leaveVMAC()
		if succeeded && time.Since(r.since) < r.machine.Config().Interval {
			return false
		}
		r.conn.Close()
		return true
	})
	m.removeVMACs()
}

// routerNetwork is where a router advertises: an interface and an address family.
type routerNetwork struct {
	Interface string
	IPv6      bool
}

func networkOf(g *state.Group) routerNetwork {
	return routerNetwork{g.Interface, g.Advertised()[0].Is6()}
}

// source returns the address that adverts come from, which is never a virtual one. It is remembered until the host's
// interfaces or addresses change. The caller holds mu.
func (m *RouterManager) source(view *state.State, at routerNetwork) (netip.Addr, error) {
	if source, known := m.sources[at]; known {
		return source, nil
	}
	virtual := slices.Collect(maps.Keys(view.Catalog().ByAddress))
	source, err := vrrp.SourceAddress(at.Interface, at.IPv6, virtual)
	if err == nil {
		m.sources[at] = source
	}
	return source, err
}

// Recheck is called after the host's interfaces or addresses changed.
func (m *RouterManager) Recheck() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hostChanged = true
	clear(m.sources)
	clear(m.problems)
}

// Reannounce returns the groups whose addresses should be announced again.
func (m *RouterManager) Reannounce() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var groups []string
	for name, r := range m.routers {
		if r.reannounce {
			r.reannounce = false
			groups = append(groups, name)
		}
	}
	return groups
}
