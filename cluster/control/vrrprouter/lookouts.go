package vrrprouter

// This file runs a lookout for each group with a vrrp section that this node may hold.

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/vrrp"
)

// post is a lookout with its socket. The Manager's mutex guards it.
type post struct {
	lookout
	group  *state.Group
	config vrrp.Config         // without a priority
	conn   platform.VRRPSocket // nil if it could not be opened, and then the lookout stays deaf
}

// syncPosts opens and closes sockets to match the specification and the host's interfaces. The caller holds mu.
func (m *Manager) syncPosts(view *state.State) {
	self := view.Nodes[m.opts.Node]
	for name, p := range m.posts {
		if g := view.Catalog().VRRP[name]; g == nil || !g.Allows(self) {
			p.close()
			delete(m.posts, name)
		}
	}
	for name, g := range view.Catalog().VRRP {
		old := m.posts[name]
		if !g.Allows(self) || (old != nil && old.group == g && !m.hostChanged) {
			continue
		}
		source, err := m.source(view, networkOf(g))
		p := &post{group: g, config: configOf(g, source, 0)}
		if old != nil && old.conn != nil && !old.conn.IsLost() && old.group.Interface == g.Interface && reflect.DeepEqual(old.config, p.config) {
			old.group = g
			continue
		}
		if old != nil {
			old.close()
		}
		m.posts[name] = p
		p.lookout = newLookout(configOf(g, source, AdvertPriority(view, g, 0)), time.Now())
		// A member that is MASTER stays so when the specification changes, so that is no reason to doubt what was known.
		p.isCleared = old != nil && old.group != g && old.conn != nil && !old.conn.IsLost() && old.isClear(time.Now())
		if err == nil { // The router reports errors, once it has to start.
			socket := vrrp.ConnConfig{Interface: g.Interface, VRID: g.VRRP.RouterID, Source: source}
			p.conn, _ = m.listen(socket, func(_ platform.VRRPSocket, packet vrrp.Packet) bool { return m.overhear(p, packet) })
		}
	}
}

func (p *post) close() {
	if p.conn != nil {
		p.conn.Close()
	}
}

// overhear passes a packet to a lookout. That is never costly.
func (m *Manager) overhear(p *post, packet vrrp.Packet) (isCostly bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.received(time.Now(), packet, isMemberOf(m.opts.Health.Cluster()))
	return false
}

func isMemberOf(cluster health.Cluster) func(netip.Addr) bool {
	return func(address netip.Addr) bool {
		member, _ := memberAt(cluster, address)
		return member != nil
	}
}

// updatePosts tells the lookouts what this node and its peers know, and makes a router MASTER if it has nobody to wait for. The
// caller holds mu.
func (m *Manager) updatePosts(cluster health.Cluster) {
	if len(m.posts) == 0 {
		return
	}
	now, isMember := time.Now(), isMemberOf(cluster)
	own := cluster.Own()
	hasLease := m.opts.Lease.SinceLeaseExpiry() < 0 // Without one, the host may be cut off.
	for _, name := range slices.Sorted(maps.Keys(m.posts)) {
		p, r := m.posts[name], m.routers[name]
		isMaster := r != nil && r.machine.State() == vrrp.Master
		wasUnsure := p.isUnsure(now)
		p.listened(now, isMaster || (p.conn != nil && hasLease && !own.IsCutOff(p.group)))
		p.recognize(isMember)
		if isMaster {
			p.memberIsMaster(r.machine.Priority())
		}
		if p.isUnsure(now) && p.conn != nil {
			p.askPeers(cluster, now)
		}
		if wasUnsure != p.isUnsure(now) {
			m.opts.StatusChanged.Notify()
		}
		// The router's own socket may have brought an outside advert that the lookout has not read yet.
		if r != nil && !r.withoutLease && p.isClear(now) && (!r.machine.Master().IsValid() || isMember(r.machine.Master())) {
			m.step(r, vrrp.Inherit{})
		}
	}
}

func (p *post) askPeers(cluster health.Cluster, now time.Time) {
	for node, report := range cluster.Reports() {
		_, isListed := slices.BinarySearch(report.NoOutsideMaster, p.group.Name)
		if node != cluster.Self && (isListed || report.Routers[p.group.Name].IsMaster()) {
			p.vouched(now.Add(cluster.ReportedAt(node).Sub(cluster.Now)))
		}
	}
}

// addPosts adds what the lookouts know to a status. The caller holds mu.
func (m *Manager) addPosts(s *Status, view *state.State) {
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(m.posts)) {
		a := view.Assignments[name]
		isHeldElsewhere := a != nil && a.Holder != "" && a.Holder != m.opts.Node
		switch p := m.posts[name]; {
		case p.isClear(now) && !s.Routers[name].IsMaster():
			s.NoOutsideMaster = append(s.NoOutsideMaster, name)
		case p.isUnsure(now) && isHeldElsewhere && p.conn != nil:
			s.Avoided[name] = "it does not know yet whether a VRRP router outside the cluster is master"
		}
	}
}
