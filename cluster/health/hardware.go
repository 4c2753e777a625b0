package health

import (
	"cmp"
	"maps"
	"net"
	"slices"

	"vipd/vip"
)

// maxHardware limits how many hardware addresses a report has. Hosts with containers have hundreds.
const maxHardware = 16

// hardwareAddresses returns the hardware addresses by which neighbours may know this host: first those of the interfaces that groups
// use, then the others, the oldest first. A host may answer on one interface with the address of another.
func hardwareAddresses(found map[string]vip.Interface, used map[string]string) (list []net.HardwareAddr) {
	byUse := func(a, b vip.Interface) int {
		_, first := used[a.Name]
		_, second := used[b.Name]
		if first != second {
			return map[bool]int{true: -1, false: 1}[first]
		}
		return cmp.Compare(a.Index, b.Index)
	}
	for _, link := range slices.SortedFunc(maps.Values(found), byUse) {
		if len(link.MAC) == 6 && !slices.Equal(link.MAC, make(net.HardwareAddr, 6)) && !includes(list, link.MAC) && len(list) < maxHardware {
			list = append(list, link.MAC)
		}
	}
	return list
}

func includes(hosts []net.HardwareAddr, one net.HardwareAddr) bool {
	return slices.ContainsFunc(hosts, func(mac net.HardwareAddr) bool { return slices.Equal(mac, one) })
}

// Hardware returns the hardware addresses of all members.
func (r *Reports) MACs() (all []net.HardwareAddr) {
	members := r.raft.View().Nodes
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, a := range r.reports {
		if members[node] != nil {
			all = append(all, a.MACs...)
		}
	}
	return all
}

// HostOf returns the name of the member with a hardware address, or the address itself if it is a stranger's.
func (r *Reports) HostOf(mac net.HardwareAddr) string {
	members := r.raft.View().Nodes
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(r.reports)) {
		if members[node] != nil && includes(r.reports[node].MACs, mac) {
			return node
		}
	}
	return mac.String()
}
