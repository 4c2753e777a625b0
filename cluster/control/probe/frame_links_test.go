package probe

import (
	"fmt"
	"testing"

	"vipd/cluster/core/link"
	"vipd/cluster/internal/clustertest"
)

// When a trunk with many VLANs fails, the frames move to the one network that has another cable.
func TestFrameLinksFollowTheHellos(t *testing.T) {
	ports := map[string]*port{}
	var all []link.Neighbor
	for _, iface := range []string{"eth1", "eth0.40", "eth0.30", "eth0.20", "eth0.10"} {
		ports[iface] = &port{}
		all = append(all, link.Neighbor{Name: "b", Interface: iface})
	}
	chosen := func() (interfaces string) {
		for _, n := range bestOf(all, ports) {
			interfaces += fmt.Sprint(" ", n.Interface)
		}
		return interfaces
	}
	clustertest.Diff(t, "while all work", " eth0.10 eth0.20 eth0.30", chosen())
	for iface, p := range ports {
		if iface != "eth1" {
			p.late = []string{"b"}
		}
	}
	clustertest.Diff(t, "while the trunk's hellos are late", " eth0.10 eth0.20 eth1", chosen())
}
