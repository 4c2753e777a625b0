package status

import "net/netip"

// isCabledPair reports whether the cluster consists of two hosts that survive any single fault without a witness. Every group must
// fall back to VRRP, and the cluster must use another network than the groups do.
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
		if node.IsWitness() || c.listensOnAServiceNetwork(name) {
			return false
		}
	}
	return true
}

// listensOnAServiceNetwork reports whether a node's cluster address is on an interface that a group uses.
func (c *cluster) listensOnAServiceNetwork(node string) bool {
	listen, _ := netip.ParseAddrPort(c.State.Nodes[node].Address) // No network contains the zero address.
	for _, networks := range c.report(node).Networks {
		for _, network := range networks {
			if network.Contains(listen.Addr()) {
				return true
			}
		}
	}
	return false
}
