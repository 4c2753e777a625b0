package vrrprouter

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
)

const (
	// maxDetailedRouters limits how many routers are reported in full, so that a report fits in a datagram.
	maxDetailedRouters = 200

	// mismatchTimeout is how long a mismatch is reported after its last advert. keepalived restarts its advert timer
	// with every advert that it ignores, so it may send none for as long as it is MASTER.
	mismatchTimeout = time.Hour

	// failureTimeout is how long a router that failed to start keeps this node from holding the group, unless the
	// host's interfaces change first.
	failureTimeout = time.Minute

	cannotRunVRRP = "it cannot run VRRP: "
)

// Status describes the virtual routers of this node.
type Status struct {
	Routers map[string]health.RouterStatus // by group
	// Sources are the addresses by which VRRP routers know this node: the sources of its adverts, and its own entries
	// in unicast_peers.
	Sources []netip.Addr
	// OtherProgram reports that another program on this host runs VRRP. It is checked only if some group uses VRRP.
	OtherProgram bool
	// Obstacles explains, by group, why this node cannot run the router. It includes groups that the node does not
	// hold, so that placement avoids the node.
	Obstacles map[string]string
	// NoOutsideMaster is [health.Report.NoOutsideMaster].
	NoOutsideMaster []string
	// Avoided explains, by group, why a move to this node would have to wait for adverts.
	Avoided    map[string]string
	Conditions []condition.Condition
}

// Status returns the current status. It inspects the host's interfaces and sockets.
func (m *Manager) Status() Status {
	cluster := m.opts.Health.Cluster()
	view := cluster.State
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Status{Routers: m.routerStatus(), Sources: m.ownAddresses(view), Avoided: map[string]string{}, Conditions: m.mismatches()}
	m.addPosts(&s, view)
	if len(s.Sources) > 0 {
		var err error
		s.OtherProgram, err = m.opts.Kernel.RunsOtherVRRP()
		if err != nil {
			m.opts.Log.Debug("cannot look for other VRRP daemons", "error", err)
		}
	}
	s.Obstacles = m.obstacles(cluster, s.Sources)
	for group, f := range m.failures {
		if time.Since(f.at) < failureTimeout {
			s.Obstacles[group] = f.text
		}
	}
	return s
}

// Routers returns the state of the running routers, by group.
func (m *Manager) Routers() map[string]health.RouterStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.routerStatus()
}

func (m *Manager) routerStatus() map[string]health.RouterStatus {
	if len(m.routers) == 0 {
		return nil
	}
	all := make(map[string]health.RouterStatus, len(m.routers))
	for i, group := range slices.Sorted(maps.Keys(m.routers)) {
		if i < maxDetailedRouters {
			all[group] = m.routers[group].status()
		} else {
			all[group] = m.routers[group].briefStatus()
		}
	}
	return all
}

// mismatches returns a condition for each router that conflicts with another one. The caller holds mu.
func (m *Manager) mismatches() []condition.Condition {
	var conditions []condition.Condition
	for _, group := range slices.Sorted(maps.Keys(m.routers)) {
		r := m.routers[group]
		var detail string
		switch {
		case r.mismatch.text != "" && time.Since(r.mismatch.at) < mismatchTimeout:
			detail = r.mismatch.text
		case r.challenger.outranked && !r.fallsBack: // with the fallback, the challenger may be vipd itself
			detail = fmt.Sprintf("on the member at %v, another program runs virtual router %d with priority %d, and "+
				"the cluster outranks it because the fence blocks its addresses: run `systemctl disable --now "+
				"keepalived` there, or take the host out of the cluster with `vipctl leave` or `vipctl remove`",
				r.challenger.source, r.machine.Config().VRID, r.challenger.priority)
		default:
			continue
		}
		conditions = append(conditions, condition.OfGroup(condition.VRRPMismatch, group, m.opts.Node, detail))
	}
	return conditions
}

// ownAddresses returns [Status.Sources]. The caller holds mu.
func (m *Manager) ownAddresses(view *state.State) []netip.Addr {
	isOwn := map[netip.Addr]bool{}
	for _, g := range view.Catalog().VRRP {
		if source, err := m.source(view, networkOf(g)); err == nil {
			isOwn[source] = true
		}
		for _, peer := range g.VRRP.UnicastPeers {
			if _, checked := isOwn[peer]; !checked {
				isOwn[peer], _ = m.opts.HasAddress(peer) // after an error, the address counts as another host's
			}
		}
	}
	maps.DeleteFunc(isOwn, func(_ netip.Addr, own bool) bool { return !own })
	return slices.SortedFunc(maps.Keys(isOwn), netip.Addr.Compare)
}

// obstacles returns, by group, why this node could not run the router. own is the result of ownAddresses.
func (m *Manager) obstacles(cluster health.Cluster, own []netip.Addr) map[string]string {
	view := cluster.State
	found := map[string]string{}
	self := view.Nodes[m.opts.Node]
	if self == nil || self.IsWitness() || len(view.Catalog().VRRP) == 0 {
		return found
	}
	memberAddresses := slices.Clone(own)
	for _, n := range view.Nodes {
		if endpoint, err := netip.ParseAddrPort(n.Address); err == nil {
			memberAddresses = append(memberAddresses, endpoint.Addr())
		}
	}
	isMember := func(ip netip.Addr) bool {
		member, _ := memberAt(cluster, ip)
		return member != nil || slices.Contains(memberAddresses, ip)
	}
	for group, g := range view.Catalog().VRRP {
		if g.Excludes(self) != "" {
			continue
		}
		if peers := peersUnawareOf(own, g.VRRP.UnicastPeers, isMember); len(peers) > 0 {
			found[group] = fmt.Sprintf("%v may send it no VRRP adverts, because `unicast_peers` lists other nodes "+
				"but not this one; add its address to unicast_peer on all keepalived peers, and then to "+
				"`unicast_peers`", peers[0])
		} else if vmac := virtualMACOf(view, g); vmac != nil {
			if err := vmac.CheckName(); err != nil {
				found[group] = cannotRunVRRP + err.Error()
			}
		}
	}
	return found
}

// peersUnawareOf returns the external routers that probably send no adverts to the node with the addresses own.
//
// Their configuration is not known here. But if unicast_peers lists any member, it was most likely copied from that
// configuration, and a host that is missing from unicast_peers is missing there too.
func peersUnawareOf(own, peers []netip.Addr, isMember func(netip.Addr) bool) []netip.Addr {
	external := slices.DeleteFunc(slices.Clone(peers), isMember)
	listsMembers := len(external) < len(peers)
	listsThisNode := slices.ContainsFunc(peers, func(ip netip.Addr) bool { return slices.Contains(own, ip) })
	if !listsMembers || listsThisNode {
		return nil
	}
	return external
}

// failure records why a router could not be started.
type failure struct {
	text string
	at   time.Time
}

// recordFailure records the result of an attempt to run a group's router. err is nil after a success. The caller
// holds mu.
func (m *Manager) recordFailure(group string, err error) {
	previous, failedBefore := m.failures[group]
	if err == nil {
		if failedBefore {
			delete(m.failures, group)
			m.opts.Log.Info("virtual router recovered", "group", group)
			m.opts.StatusChanged.Notify()
		}
		return
	}
	text := cannotRunVRRP + err.Error()
	m.failures[group] = failure{text: text, at: time.Now()}
	if text != previous.text {
		m.opts.Log.Warn("cannot run a virtual router", "group", group, "error", err)
		m.opts.StatusChanged.Notify()
	}
}
