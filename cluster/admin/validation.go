package admin

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/cluster/status"
	"vipd/vrrp"
)

// forceHint ends the remedy of every refusal that is based on an assumption about the hosts or the network.
const forceHint = "--force applies it anyway"

// validate returns the problems of a specification that can be found without contacting other nodes.
func (h handler) validate(view *state.State, next spec.Spec, force bool) error {
	if err := spec.Validate(next); err != nil {
		return err
	}
	gateways := map[string][]netip.Addr{}
	for name := range view.Nodes {
		report := h.report(name)
		gateways[name] = report.Gateways
	}
	return checkReservedAddresses(view, next.Groups, gateways, force)
}

// checkReservedAddresses refuses virtual IPs that the hosts need for something else. gateways has the next hops of
// each node's default routes.
//
// Only what is new is checked. Once an address belongs to the cluster, a standby may legitimately route through it,
// and that must not block later changes to the specification.
func checkReservedAddresses(view *state.State, next []state.Group, gateways map[string][]netip.Addr, force bool) error {
	owners := map[netip.Addr]string{}
	for name, node := range view.Nodes {
		for _, ip := range node.IPs() {
			owners[ip] = name
		}
	}
	hops := map[netip.Addr]string{}
	for i := range next {
		for _, hop := range nextHops(&next[i]) {
			hops[hop] = next[i].Name
		}
	}
	var doc spec.Document
	for i := range next {
		g := &next[i]
		for j, ip := range g.IPs() {
			key := fmt.Sprintf("%s.addresses[%d]", doc.Item("groups", i, g.Name), j)
			isNew := view.GroupOf(ip) == nil
			router, isHop := hops[ip]
			isNewHop := isHop && (isNew || !slices.Contains(nextHops(view.Groups[router]), ip))
			switch {
			case isNew && owners[ip] != "":
				// Two hosts would have the address, and its owner would lose its lease.
				doc.Add(key, fmt.Sprintf("%v is the cluster address of %s", ip, owners[ip]), "choose an unused address")
			case force:
			case isNewHop:
				doc.Add(key, fmt.Sprintf("%v is the next hop of a route of group %s", ip, router),
					"choose an unused address; "+forceHint)
			case isNew:
				if node := nodeBehindGateway(view, g, ip, gateways); node != "" {
					doc.Add(key, fmt.Sprintf("%v is the gateway of %s, which may hold the group", ip, node),
						"choose an unused address; "+forceHint)
				}
			}
		}
	}
	return doc.Err()
}

// nextHops returns the gateways of a group's routes. g may be nil.
func nextHops(g *state.Group) (hops []netip.Addr) {
	if g == nil {
		return nil
	}
	for _, route := range g.Routes {
		for _, hop := range route.Hops {
			hops = append(hops, hop.Via)
		}
	}
	return hops
}

// nodeBehindGateway returns a node that would take its own gateway's address by holding a group, which would cut off
// its whole subnet. It returns "" if there is none. The gateway of a node that never holds the group may well be
// virtual: that is how redundant routers work.
func nodeBehindGateway(view *state.State, g *state.Group, ip netip.Addr, gateways map[string][]netip.Addr) string {
	found := ""
	for name, node := range view.Nodes {
		if slices.Contains(gateways[name], ip) && g.Allows(node) && (found == "" || name < found) {
			found = name
		}
	}
	return found
}

// checkVRRPMasters refuses to remove or replace a group's virtual router while a router outside the cluster is its
// master.
func (h handler) checkVRRPMasters(view *state.State, next []state.Group) error {
	if len(view.Catalog().VRRP) == 0 {
		return nil
	}
	for _, current := range status.Take(h.rankedInput()).Groups {
		router := current.VRRP
		if router == nil {
			continue
		}
		routerState := router.State
		if routerState == "" {
			// The snapshot ignores a report that is overdue, but an old report is still a reason to refuse.
			if assignment := view.Assignments[current.Name]; assignment != nil {
				report := h.report(assignment.Holder)
				routerState = report.Routers[current.Name].State
			}
		}
		if routerState != vrrp.Backup.String() {
			continue
		}
		problem := fmt.Sprintf("group %s: %s is master of virtual router %d",
			current.Name, cmp.Or(router.Master, "a router outside the cluster"), router.RouterID)
		i := slices.IndexFunc(next, func(g state.Group) bool { return g.Name == current.Name })
		switch {
		case i < 0:
			return fmt.Errorf("%s; use --force to leave the addresses to that router, without a backup", problem)
		case next[i].VRRP == nil || next[i].VRRP.RouterID != router.RouterID || next[i].Interface != router.Interface:
			return fmt.Errorf("%s, so this change would cause split brain; stop that router first (`systemctl disable "+
				"--now keepalived`) and wait until `vipctl status` shows MASTER, or use --force", problem)
		}
	}
	return nil
}

// warnings are remarks on a specification that do not prevent it from being applied.
type warnings []string

func (w *warnings) add(format string, args ...any) { *w = append(*w, fmt.Sprintf(format, args...)) }

// applyWarnings says what else the operator has to change for a new specification to work. conditions are those of
// the cluster before the change.
func applyWarnings(view *state.State, next []state.Group, conditions condition.List) (w warnings) {
	removesVRRP := false
	for _, g := range next {
		named := slices.AppendSeq(slices.Clone(g.Nodes), maps.Keys(g.Priorities))
		slices.Sort(named)
		for _, name := range slices.Compact(named) {
			if view.Nodes[name] == nil { // This may be a typo, or a host that joins later.
				w.add("group %s names the node %s, which is not a member of the cluster", g.Name, name)
			}
		}
		onLoopback := slices.IndexFunc(g.Addresses, func(a state.Address) bool { return a.Interface == "lo" })
		if onLoopback >= 0 && !g.Routed && g.Attach == nil {
			w.add("group %s has %s on lo, where no gratuitous ARP or neighbour advertisement is sent, so clients on the LAN "+
				"will not follow a failover; "+
				"set `interface` to the one that faces the clients, or `routed: true` if BGP announces it",
				g.Name, g.Addresses[onLoopback].Prefix.Addr())
		}
		current := view.Groups[g.Name]
		if current == nil || current.VRRP == nil {
			continue
		}
		if g.VRRP == nil {
			removesVRRP = true
		} else if keys := changedVRRPSettings(current, &g); len(keys) > 0 {
			w.add("group %s: if it is shared with VRRP routers outside the cluster, change %s there too; until then "+
				"they ignore its advertisements, which causes split brain", g.Name, strings.Join(keys, ", "))
		}
	}
	if removesVRRP {
		for _, c := range conditions.WithCode(condition.ForeignVRRP) {
			w.add("%s. %s", c.Message(), c.Remedy())
		}
	}
	return w
}

// changedVRRPSettings returns the keys of the changed settings that must be the same on all VRRP routers.
func changedVRRPSettings(current, next *state.Group) (keys []string) {
	if !slices.Equal(advertised(current), advertised(next)) {
		keys = append(keys, "`addresses`")
	}
	if current.VRRP.Version != next.VRRP.Version {
		keys = append(keys, "`version`")
	}
	// In version 3, a backup adopts the master's interval.
	if current.VRRP.AdvertInt != next.VRRP.AdvertInt && next.VRRP.Version == vrrp.V2 {
		keys = append(keys, "`advert_int`")
	}
	if current.VRRP.AuthPass != next.VRRP.AuthPass {
		keys = append(keys, "`auth_pass`")
	}
	return keys
}

func advertised(g *state.Group) []netip.Addr {
	return slices.SortedFunc(slices.Values(g.Advertised()), netip.Addr.Compare)
}
