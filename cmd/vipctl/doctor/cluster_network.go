package doctor

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
)

// checkClusterNetwork warns if the nodes talk to each other on a different interface than the one that clients use. The
// virtual IPs then depend on both networks, whereas keepalived depends only on the clients' network. A group that falls
// back to VRRP survives the loss of quorum.
func (h Host) checkClusterNetwork(context.Context) []Finding {
	link := linkOf(h.File.Listen)
	if link == nil || len(h.others()) == 0 {
		return nil
	}
	var service []string
	for _, u := range h.virtualIPs() {
		// Compare indexes, because an interface can have alternative names. Routed addresses are on loopback.
		other, err := net.InterfaceByName(u.link)
		if err == nil && !u.fallsBack && other.Index != link.Index && other.Flags&net.FlagLoopback == 0 {
			service = append(service, u.link)
		}
	}
	return secondNetworkFinding(link.Name, service)
}

func secondNetworkFinding(cluster string, service []string) []Finding {
	if len(service) == 0 {
		return nil
	}
	names := strings.Join(slices.Compact(slices.Sorted(slices.Values(service))), ", ")
	return []Finding{{
		Severity: Warning,
		About:    "network",
		Text: fmt.Sprintf("the virtual IPs on %s also depend on %s, which carries the cluster traffic: "+
			"if that network fails, the cluster loses quorum and releases them", names, cluster),
		Remedy: fmt.Sprintf("set `listen` in each node file to an address on the clients' network, "+
			"or make %s redundant with a bond to two switches", cluster),
	}}
}
