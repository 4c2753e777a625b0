package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/core/state"
)

// JoinLinks puts groups that share a link-local address into one `together` set, unless they already name different
// sets. A router typically uses fe80::1 on all its links, and voters promise an address to one node regardless of the
// link.
func JoinLinks(groups []state.Group) {
	first := map[netip.Addr]*state.Group{}
	for i := range groups {
		g := &groups[i]
		for _, ip := range linkLocal(g) {
			other := first[ip]
			if other == nil {
				first[ip] = g
				continue
			}
			set := cmp.Or(other.Together, g.Together, other.Name)
			other.Together = cmp.Or(other.Together, set)
			g.Together = cmp.Or(g.Together, set)
		}
	}
}

// linkLocal rejects a link-local address that another group uses, unless the two groups are in one `together` set.
func (c *checker) linkLocal(path string, g *state.Group) {
	for _, ip := range linkLocal(g) {
		set, isShared := c.links[ip]
		inSameSet := set != "" && set == g.Together
		if isShared && !inSameSet {
			c.doc.Add(path+".together",
				fmt.Sprintf("%s is also in another group, and only one node can hold an address", ip),
				"write the same `together` in both groups")
		}
		c.links[ip] = g.Together
	}
}

// linkLocal returns the group's IPv6 link-local addresses, sorted and without duplicates.
func linkLocal(g *state.Group) []netip.Addr {
	ips := slices.DeleteFunc(g.IPs(), func(ip netip.Addr) bool { return !ip.Is6() || !ip.IsLinkLocalUnicast() })
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips)
}
