package hold

import (
	"net/netip"

	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/machine"
)

// OpenAnnouncer returns an announcer for the addresses that this host may answer for. The caller closes it.
func OpenAnnouncer(b health.Base, fence *lease.Gate, kernel machine.Kernel) machine.Announcer {
	mayAnnounce := func(addr netip.Addr) bool { // is asked right before each frame, so it also counts the frames
		if !fence.Serves(addr) {
			return false
		}
		b.Counters.Announced(addr.Is4())
		return true
	}
	sharedOutside := func(ip netip.Addr) bool { // VRRP routers outside the cluster may hold it, too
		g := b.Raft.View().GroupOf(ip)
		return g != nil && g.VRRP != nil
	}
	return kernel.OpenAnnouncer(mayAnnounce, sharedOutside)
}
