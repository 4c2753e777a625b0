package lease

import (
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"vipd/cluster/core/consensus"
	"vipd/cluster/platform"
)

// OpenAnnouncer returns an announcer that sends a frame only while the fence passes its address. The caller closes it.
func OpenAnnouncer(
	kernel platform.Kernel, fence *Fence, replica consensus.Replica, registry prometheus.Registerer,
) platform.Announcer {
	frames := promauto.With(registry).NewCounterVec(prometheus.CounterOpts{
		Name: "vipd_announcements_total",
		Help: "Gratuitous ARP and unsolicited neighbour advertisements that this node has sent.",
	}, []string{"protocol"})

	// Announcements bypass the packet filter, so the announcer calls permit immediately before each frame.
	permit := func(ip netip.Addr) bool {
		if !fence.Serves(ip) {
			return false
		}
		protocol := "ndp"
		if ip.Is4() {
			protocol = "arp"
		}
		frames.WithLabelValues(protocol).Inc()
		return true
	}
	// External VRRP routers take turns with the cluster, so their announcements are not conflicts.
	shared := func(ip netip.Addr) bool {
		g := replica.View().GroupOf(ip)
		return g != nil && g.VRRP != nil
	}
	return kernel.OpenAnnouncer(permit, shared)
}
