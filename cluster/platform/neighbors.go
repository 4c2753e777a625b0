package platform

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// neighbors returns the resolved entries of an interface's neighbour tables, beginning with the hosts that have replied most recently.
func neighbors(name string, skip func(net.HardwareAddr) bool) ([]netip.Addr, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("find interface %s: %w", name, err)
	}
	entries, err := netlink.NeighList(link.Attrs().Index, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list the neighbours on %s: %w", name, err)
	}
	// Confirmed is the time since the host last proved reachable (struct nda_cacheinfo). The time of the last change would favour
	// hosts that have left, because the kernel changes their entries while it probes them.
	slices.SortStableFunc(entries, func(a, b netlink.Neigh) int { return cmp.Compare(a.Confirmed, b.Confirmed) })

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
