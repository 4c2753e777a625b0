package status

import (
	"maps"
	"net/netip"
	"slices"
)

// isCabledPair reports whether the cluster consists of two hosts that survive any single fault without a witness. Every group must
// fall back to VRRP, and the hosts must have a link that no group uses.
func (c *cluster) isCabledPair() bool {
	if len(c.State.Nodes) != 2 || len(c.State.Voters.Names) != 2 || len(c.State.Groups) == 0 {
		return false
	}
	for _, g := range c.State.Groups {
		if !g.FallsBack() {
			return false
		}
	}
	for name, node := range c.State.Nodes {
		if node.IsWitness() || !c.hasLinkOfItsOwn(name) {
			return false
		}
	}
	return true
}

// hasLinkOfItsOwn reports whether a node reaches its peer from an address whose interface no group uses.
func (c *cluster) hasLinkOfItsOwn(node string) bool {
	report := c.report(node)
	addresses := report.LinkedFrom
	if len(addresses) == 0 {
		first, _ := netip.ParseAddrPort(c.State.Nodes[node].Address) // No network contains the zero address.
		addresses = []netip.Addr{first.Addr()}
	}
	networks := slices.Concat(slices.Collect(maps.Values(report.Networks))...)
	return slices.ContainsFunc(addresses, func(listen netip.Addr) bool {
		return !slices.ContainsFunc(networks, func(network netip.Prefix) bool { return network.Contains(listen) })
	})
}
