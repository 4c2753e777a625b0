package hold

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// AddTo adds to a report what this node knows of its virtual routers.
func (m *RouterManager) AddTo(a *health.Report) {
	view := m.Raft.View()
	m.mu.Lock()
	defer m.mu.Unlock()
	a.Routers, a.VRRPMismatches, a.Sources = m.status(), health.FirstFew(m.mismatched()), m.ownAddresses(view)
	if len(a.Sources) > 0 { // groups speak VRRP
		var err error
		if a.OtherVRRP, err = vrrp.OtherProgram(); err != nil {
			m.Log.Debug("look for another program that speaks VRRP", "error", err)
		}
	}
	a.GroupProblems = m.obstacles(view, a.Sources)
	for group, p := range m.problems {
		if time.Since(p.at) < retryAfter {
			a.GroupProblems[group] = p.text
		}
	}
}

// Status returns the state of the routers, by group.
func (m *RouterManager) Status() map[string]health.RouterStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.status()
}

// status returns the state of the routers, by group. If there are many, the last have no details, so that a report fits a
// datagram.
func (m *RouterManager) status() map[string]health.RouterStatus {
	const detailed = 200
	if len(m.routers) == 0 {
		return nil
	}
	all := make(map[string]health.RouterStatus, len(m.routers))
	for i, name := range slices.Sorted(maps.Keys(m.routers)) {
		all[name] = m.routers[name].status(i >= detailed)
	}
	return all
}

// ownAddresses returns the addresses by which VRRP routers know this node: the sources of its adverts, and those that groups list
// among their unicast_peers.
func (m *RouterManager) ownAddresses(view *state.State) []netip.Addr {
	known := map[netip.Addr]bool{} // false: this host does not have it
	for _, g := range view.Catalog().VRRP {
		if source, err := m.source(view, networkOf(g)); err == nil {
			known[source] = true
		}
		for _, ip := range g.VRRP.UnicastPeers {
			if _, asked := known[ip]; !asked {
				known[ip], _ = m.network.HasAddress(ip)
			}
		}
	}
	maps.DeleteFunc(known, func(_ netip.Addr, own bool) bool { return !own })
	return slices.SortedFunc(maps.Keys(known), netip.Addr.Compare)
}

// problem is why a virtual router cannot run here.
type problem struct {
	text string
	at   time.Time
}

const cannotSpeak = "it cannot speak VRRP: "

// retryAfter is how long a problem lasts if nothing changes on the host. Then the router is tried again.
const retryAfter = time.Minute

// recordProblem remembers why this node cannot run a group's virtual router. Nil: it can.
func (m *RouterManager) recordProblem(group string, err error) {
	was := m.problems[group].text
	delete(m.problems, group)
	text := ""
	if err != nil {
		text = cannotSpeak + err.Error()
		m.problems[group] = problem{text, time.Now()}
	}
	if text == was {
		return
	}
	if text == "" {
		m.Log.Info("can run a virtual router again", "group", group)
	} else {
		m.Log.Warn("cannot run a virtual router", "group", group, "problem", text)
	}
	m.Reports.Outdated.Notify()
}

// obstacles returns, by group, why this node could not run its virtual router. That is reported before this node has the
// group, so that it does not get a group that it cannot run. own are this node's addresses, as far as unicast_peers lists
// them.
func (m *RouterManager) obstacles(view *state.State, own []netip.Addr) map[string]string {
	found := map[string]string{}
	me := view.Nodes[m.Self.Node]
	if me == nil || me.IsWitness() || len(view.Catalog().VRRP) == 0 {
		return found
	}
	members := slices.Clone(own)
	for _, n := range view.Nodes {
		if at, err := netip.ParseAddrPort(n.Address); err == nil {
			members = append(members, at.Addr())
		}
	}
	isMember := func(ip netip.Addr) bool {
		n, _ := m.Reports.MemberAt(ip)
		return n != nil || slices.Contains(members, ip)
	}
	for name, g := range view.Catalog().VRRP {
		if g.Excludes(me) != "" {
			continue
		}
		if silent := silentPeers(g.VRRP.UnicastPeers, own, isMember); len(silent) > 0 {
			found[name] = fmt.Sprintf("%v may send it no VRRP adverts, since `unicast_peers` has other nodes and not this one; "+
				"add its address to the unicast_peer of all keepalived peers, and then to `unicast_peers`", silent[0])
		} else if v := vmacOf(view, g); v != nil {
			if err := v.CheckName(); err != nil {
				found[name] = cannotSpeak + err.Error()
			}
		}
	}
	return found
}

// silentPeers returns the routers outside the cluster that may send no adverts to this node, according to a group's
// unicast_peers. The routers' own lists of peers are not known here. But if unicast_peers also has members, it was copied
// from those lists. Then a host that is missing in unicast_peers is missing there as well.
func silentPeers(peers, own []netip.Addr, isMember func(netip.Addr) bool) []netip.Addr {
	outside := slices.DeleteFunc(slices.Clone(peers), isMember)
	if len(outside) == len(peers) || slices.ContainsFunc(peers, func(ip netip.Addr) bool { return slices.Contains(own, ip) }) {
		return nil
	}
	return outside
}
