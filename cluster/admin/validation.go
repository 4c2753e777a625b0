package admin

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"vipd/cluster/condition"
	"vipd/cluster/snapshot"
	"vipd/cluster/spec"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// validate returns what is wrong with a specification, whatever the state of the nodes.
func (m handler) validate(view *state.State, next spec.Spec) error {
	if err := spec.Validate(next); err != nil {
		return err
	}
	return m.refuseHostAddresses(view, next.Groups)
}

// refuseHostAddresses returns an error for each virtual address that a host needs for itself. With a member's own address as
// a virtual one, two hosts would answer for it, and the member would lose its lease. A node that takes its own gateway's
// address cuts off itself and its whole network segment.
func (m handler) refuseHostAddresses(view *state.State, groups []state.Group) error {
	hops := map[netip.Addr]string{} // the group of each next hop of a route
	for _, g := range groups {
		for _, r := range g.Routes {
			for _, hop := range r.Hops {
				hops[hop.Via] = g.Name
			}
		}
	}
	var doc spec.Document
	needed := m.hostAddresses(view)
	for i := range groups {
		for at, ip := range groups[i].IPs() {
			owner := ""
			if needed[ip] {
				owner = m.usedAs(view, &groups[i], ip)
			}
			if to := hops[ip]; owner == "" && to != "" {
				owner = "the next hop of a route of group " + to
			}
			if owner != "" {
				doc.Add(fmt.Sprintf("%s.addresses[%d]", doc.Item("groups", i, groups[i].Name), at), fmt.Sprintf("%v is %s", ip, owner), "choose an address that no host has")
			}
		}
	}
	return doc.Err()
}

// hostAddresses returns the members' own addresses and gateways.
func (m handler) hostAddresses(view *state.State) map[netip.Addr]bool {
	all := map[netip.Addr]bool{}
	for name, n := range view.Nodes {
		said, _ := m.Reports.Of(name)
		for _, ip := range append(n.IPs(), said.Gateways...) {
			all[ip] = true
		}
	}
	return all
}

// usedAs says what a member needs an address for; "" if for nothing. The gateway of a node that never holds the group may
// well be virtual: that is what two routers share an address for.
func (m handler) usedAs(view *state.State, g *state.Group, ip netip.Addr) string {
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		n := view.Nodes[name]
		said, _ := m.Reports.Of(name)
		switch {
		case slices.Contains(n.IPs(), ip):
			return name + "'s own address, at which the other nodes reach it"
		case slices.Contains(said.Gateways, ip) && !n.IsWitness() && g.Excludes(n) == "":
			return "the gateway of " + name + ", which may hold the group"
		}
	}
	return ""
}

// refuseEndOfVRRP returns an error if a group's virtual router would end, or become another one, while a router outside is its master.
func (m handler) refuseEndOfVRRP(view *state.State, next []state.Group) error {
	if len(view.Catalog().VRRP) == 0 {
		return nil
	}
	for _, s := range snapshot.Take(m.rankedInput()).Groups {
		if s.VRRP == nil || s.VRRP.State != vrrp.Backup.String() {
			continue
		}
		master := fmt.Sprintf("group %s: %s is master of virtual router %d", s.Name, cmp.Or(s.VRRP.Master, "a router outside the cluster"), s.VRRP.RouterID)
		i := slices.IndexFunc(next, func(g state.Group) bool { return g.Name == s.Name })
		switch {
		case i < 0:
			return fmt.Errorf("%s; use --force if it should keep the addresses, and no node should take over from it", master)
		case next[i].VRRP == nil || next[i].VRRP.RouterID != s.VRRP.RouterID || next[i].Interface != s.VRRP.Interface:
			return fmt.Errorf("%s, and both would answer; stop that router first (`systemctl disable --now keepalived`) and wait until `vipctl status` shows MASTER, or use --force", master)
		}
	}
	return nil
}

// warnings are remarks on a specification that do not prevent it from being applied.
type warnings []string

func (w *warnings) add(format string, args ...any) { *w = append(*w, fmt.Sprintf(format, args...)) }

// applyWarnings says what else has to be changed for a new specification to work.
func applyWarnings(view *state.State, next []state.Group, conditions condition.List) (w warnings) {
	endsVRRP := false
	for _, g := range next {
		named := slices.AppendSeq(slices.Clone(g.Nodes), maps.Keys(g.Priorities))
		slices.Sort(named)
		for _, name := range slices.Compact(named) {
			if view.Nodes[name] == nil { // it may be mistyped, or its host joins later
				w.add("group %s names the node %s, which is not a member of the cluster", g.Name, name)
			}
		}
		onLoopback := slices.IndexFunc(g.Addresses, func(a state.Address) bool { return a.Interface == "lo" })
		if onLoopback >= 0 && !g.Routed && g.Attach == nil {
			w.add("group %s has %s on lo, where no gratuitous ARP or neighbour advertisement is sent, so clients on the LAN "+
				"will not follow a failover; set `interface` to the one that faces the clients, or `routed: true` if BGP announces it",
				g.Name, g.Addresses[onLoopback].Prefix.Addr())
		}
		was := view.Groups[g.Name]
		if was == nil || was.VRRP == nil {
			continue
		}
		endsVRRP = endsVRRP || g.VRRP == nil
		if keys := newVRRPSettings(was, &g); len(keys) > 0 {
			w.add("group %s: if VRRP routers outside the cluster share it, change %s there now as well: until then they ignore its adverts, and both answer",
				g.Name, strings.Join(keys, ", "))
		}
	}
	if endsVRRP {
		for _, c := range conditions.WithCode(condition.ForeignVRRP) {
			w.add("%s. %s", c.Message(), c.Remedy())
		}
	}
	return w
}

// newVRRPSettings returns the changed settings that VRRP routers outside need as well. They ignore adverts with other settings than
// their own, and then have the addresses too.
func newVRRPSettings(was, next *state.Group) (keys []string) {
	if next.VRRP == nil {
		return nil
	}
	if !slices.Equal(advertised(was), advertised(next)) {
		keys = append(keys, "`addresses`")
	}
	if was.VRRP.Version != next.VRRP.Version {
		keys = append(keys, "`version`")
	}
	if was.VRRP.AdvertInt != next.VRRP.AdvertInt && next.VRRP.Version == vrrp.V2 { // version 3 adopts the master's
		keys = append(keys, "`advert_int`")
	}
	if was.VRRP.AuthPass != next.VRRP.AuthPass {
		keys = append(keys, "`auth_pass`")
	}
	return keys
}

func advertised(g *state.Group) []netip.Addr {
	return slices.SortedFunc(slices.Values(g.Advertised()), netip.Addr.Compare)
}
