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
