package status

import (
	"fmt"

	"vipd/cluster/core/state"
)

// MisorderedAdverts returns a warning for each IPv6 virtual router whose first address is not link-local, as RFC 9568 section 5.2.9
// requires. A group that uses VRRP only without quorum has no other routers to satisfy.
func MisorderedAdverts(groups []state.Group) (warnings []string) {
	for _, g := range groups {
		if g.VRRP == nil || g.FallsBack() {
			continue
		}
		if ips := g.Advertised(); len(ips) > 0 && ips[0].Is6() && !ips[0].IsLinkLocalUnicast() {
			warnings = append(warnings, fmt.Sprintf("group %s advertises %s first, but VRRP requires a link-local address there, "+
				"and some routers ignore other adverts; list one such as fe80::1/64 first on all routers", g.Name, ips[0]))
		}
	}
	return warnings
}
