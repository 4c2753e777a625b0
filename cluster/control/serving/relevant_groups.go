package serving

import (
	"iter"
	"maps"
	"net/netip"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
)

// relevantGroups finds the groups that concern a node. In a large cluster these are a small part of all groups, and
// the others then cost the node nothing.
type relevantGroups struct {
	view   *state.State
	inLine map[netip.Addr]bool // the addresses for which the node is the holder or a successor in view
}

// update returns the groups for which the node is in line now or was in the previous call, and those with an address
// that is granted to it. For any other group, the node has nothing to claim and nothing to give back.
func (r *relevantGroups) update(view *state.State, node string, granted map[netip.Addr]lease.Grant) map[string]*state.Group {
	previous := r.inLine
	if !view.SharesAssignments(r.view) {
		r.inLine = map[netip.Addr]bool{}
		for name, a := range view.Assignments {
			if a.Place(node) < 0 {
				continue
			}
			for _, ip := range view.Groups[name].IPs() {
				r.inLine[ip] = true
			}
		}
	}
	r.view = view
	return groupsWith(view, maps.Keys(previous), maps.Keys(r.inLine), maps.Keys(granted))
}

// groupsWith returns the groups that contain any of the given addresses, by name.
func groupsWith(view *state.State, lists ...iter.Seq[netip.Addr]) map[string]*state.Group {
	groups := map[string]*state.Group{}
	byAddress := view.Catalog().ByAddress
	for _, list := range lists {
		for ip := range list {
			for _, g := range byAddress[ip] {
				groups[g.Name] = g
			}
		}
	}
	return groups
}
