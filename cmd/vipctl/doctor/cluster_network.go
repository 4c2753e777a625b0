package doctor

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
)

// checkClusterNetwork names an interface on which everything depends, because all links to the other nodes use it. That matters
// only to virtual IPs on other interfaces, which cannot carry leases themselves. A group that falls back to VRRP survives the
// loss of quorum.
func (h Host) checkClusterNetwork(context.Context) []Finding {
	only := h.onlyClusterInterface()
	if only == nil {
		return nil
	}
	var service []string
	for _, u := range h.virtualIPs() {
		// Compare indexes, because an interface can have alternative names. Routed addresses are on loopback.
		other, err := net.InterfaceByName(u.link)
		if err == nil && !u.fallsBack && other.Index != only.Index && other.Flags&net.FlagLoopback == 0 {
			service = append(service, u.link)
		}
	}
	return singleLinkFinding(only.Name, service)
}

// onlyClusterInterface returns the interface of all working links to the other nodes, or nil if there are several or none.
func (h Host) onlyClusterInterface() (only *net.Interface) {
	for _, n := range h.others() {
		var used []*net.Interface
		for _, l := range h.Status.Links {
			if link, err := net.InterfaceByName(l.Interface); err == nil && l.Peer == n.name && l.Up {
				used = append(used, link)
			}
		}
		if len(used) == 0 && len(h.File.Listen) == 1 {
			used = append(used, linkOf(h.File.Listen[0]))
		}
		for _, link := range used {
			if link == nil || (only != nil && only.Index != link.Index) {
				return nil
			}
			only = link
		}
	}
	return only
}

func singleLinkFinding(cluster string, service []string) []Finding {
	if len(service) == 0 {
		return nil
	}
	names := strings.Join(slices.Compact(slices.Sorted(slices.Values(service))), ", ")
	return []Finding{{
		Severity: Warning,
		About:    "network",
		Text: fmt.Sprintf("the virtual IPs on %s also depend on %s, which has the only working link to the other nodes: "+
			"if that network fails, the cluster loses quorum and releases them", names, cluster),
		Remedy: fmt.Sprintf("add an address on another network to `listen` in each node file, "+
			"or make %s redundant with a bond to two switches", cluster),
	}}
}
