package hold

import (
	"iter"
	"maps"
	"net/netip"

	"vipd/cluster/state"
)

// concerns finds the groups that a node has to do with. In a large cluster they are few, and all others cost it nothing.
type concerns struct {
	of     *state.State
	inLine map[netip.Addr]bool // the addresses for which the node is in line in that state
}

// groups returns the groups for which a node is in line or was so the last time, and those of which it is promised something. For all
// others it claims nothing and has nothing to give back.
func (c *concerns) groups(view *state.State, node string, promised map[netip.Addr]bool) map[string]*state.Group {
	before := c.inLine
	if !view.SharesAssignments(c.of) {
		c.inLine = map[netip.Addr]bool{}
		for name, a := range view.Assignments {
			if a.Place(node) >= 0 {
				for _, ip := range view.Groups[name].IPs() {
					c.inLine[ip] = true
				}
			}
		}
	}
	c.of = view
	return groupsWith(view, maps.Keys(before), maps.Keys(c.inLine), maps.Keys(promised))
}

// groupsWith returns the groups that have any of some addresses, by name.
func groupsWith(view *state.State, lists ...iter.Seq[netip.Addr]) map[string]*state.Group {
	groups, byAddress := map[string]*state.Group{}, view.Catalog().ByAddress
	for _, list := range lists {
		for ip := range list {
			for _, g := range byAddress[ip] {
				groups[g.Name] = g
			}
		}
	}
	return groups
}
