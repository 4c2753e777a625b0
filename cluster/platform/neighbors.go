package platform

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// neighbors returns the resolved entries of an interface's neighbour tables, the most recently updated first.
func neighbors(name string, skip func(net.HardwareAddr) bool) ([]netip.Addr, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("find interface %s: %w", name, err)
	}
	entries, err := netlink.NeighList(link.Attrs().Index, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list the neighbours on %s: %w", name, err)
	}
	// Updated is the age of the entry's last change (struct nda_cacheinfo). Traffic changes an entry about once a
	// minute.
	slices.SortStableFunc(entries, func(a, b netlink.Neigh) int { return cmp.Compare(a.Updated, b.Updated) })

	const resolved = netlink.NUD_REACHABLE | netlink.NUD_STALE | netlink.NUD_DELAY | netlink.NUD_PROBE |
		netlink.NUD_PERMANENT
	var ips []netip.Addr
	for _, entry := range entries {
		if ip, ok := netip.AddrFromSlice(entry.IP); ok && entry.State&resolved != 0 && !skip(entry.HardwareAddr) {
			ips = append(ips, ip.Unmap())
		}
	}
	return ips, nil
}
