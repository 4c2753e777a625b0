package health

import (
	"bytes"
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"

	"vipd/vip"
)

// maxMACs limits the MAC addresses in a report. A host with containers has hundreds.
const maxMACs = 16

// hostMACs returns the MAC addresses by which neighbours may know this host. Those of the interfaces that groups use
// come first, and the rest follow by interface index. All of them matter, because Linux may reply to ARP on any
// interface.
func hostMACs(links map[string]vip.Interface, used map[string][]netip.Addr) []net.HardwareAddr {
	rank := func(link vip.Interface) int {
		if used[link.Name] != nil {
			return 0
		}
		return link.Index
	}
	byRank := func(a, b vip.Interface) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Index, b.Index))
	}
	var macs []net.HardwareAddr
	for _, link := range slices.SortedFunc(maps.Values(links), byRank) {
		if isEthernet(link.MAC) && !ContainsMAC(macs, link.MAC) && len(macs) < maxMACs {
			macs = append(macs, link.MAC)
		}
	}
	return macs
}

func isEthernet(mac net.HardwareAddr) bool {
	return len(mac) == 6 && !bytes.Equal(mac, make([]byte, 6))
}

// ContainsMAC reports whether macs contains mac.
func ContainsMAC(macs []net.HardwareAddr, mac net.HardwareAddr) bool {
	return slices.ContainsFunc(macs, func(other net.HardwareAddr) bool { return bytes.Equal(other, mac) })
}

// MACs returns the MAC addresses of all members.
func (r *Reports) MACs() []net.HardwareAddr {
	members := r.raft.View().Nodes
	r.mu.Lock()
	defer r.mu.Unlock()
	var macs []net.HardwareAddr
	for node := range members {
		macs = append(macs, r.reports[node].MACs...)
	}
	return macs
}

// HostOf returns the name of the member that has a MAC address. If no member has it, HostOf returns the address as
// text.
func (r *Reports) HostOf(mac net.HardwareAddr) string {
	members := r.raft.View().Nodes
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(members)) {
		if ContainsMAC(r.reports[node].MACs, mac) {
			return node
		}
	}
	return mac.String()
}

// SharesMAC returns a peer whose interface iface has the same MAC address as this node's, or "" if there is none.
// Routers are set up like that if a provider accepts only one MAC address. Any frame from the standby would then make
// the switch send the holder's traffic to the wrong port.
func (r *Reports) SharesMAC(iface string) string {
	members := r.raft.View().Nodes
	r.mu.Lock()
	defer r.mu.Unlock()
	own := r.reports[r.self].InterfaceMACs[iface]
	for _, node := range slices.Sorted(maps.Keys(members)) {
		if node != r.self && own != "" && r.reports[node].InterfaceMACs[iface] == own {
			return node
		}
	}
	return ""
}
