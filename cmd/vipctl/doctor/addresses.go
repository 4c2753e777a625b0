package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"vipd/vip/announce"
	"vipd/vrrp"
)

// addresses returns the host's IPv4 networks by interface, without loopback and virtual MAC interfaces.
func addresses() map[string][]netip.Prefix {
	found := map[string][]netip.Prefix{}
	all, _ := net.Interfaces()
	for _, ifi := range all {
		list, err := ifi.Addrs()
		if err != nil || ifi.Flags&net.FlagLoopback != 0 || vrrp.IsVirtualMAC(ifi.HardwareAddr) {
			continue
		}
		for _, a := range list {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() {
				found[ifi.Name] = append(found[ifi.Name], p)
			}
		}
	}
	return found
}

// checkDuplicates probes for the addresses of groups that have no holder. Any reply comes from a host outside the
// cluster.
func (h Host) checkDuplicates(ctx context.Context) []Finding {
	return checkAll(h.virtualIPs(), func(u virtualIP) []Finding {
		mayHaveHolder := u.holder != "" || u.isUnknown
		if _, err := net.InterfaceByName(u.link); err != nil || mayHaveHolder || !h.mayProbe(u) {
			return nil
		}
		ip := u.prefix.Addr()
		used, err := announce.Probe(ctx, u.link, []netip.Addr{ip}, nil)
		mac := used[ip]
		switch {
		case errors.Is(err, os.ErrPermission):
			return []Finding{needsRoot("address", "checking for duplicate addresses")}
		case err != nil:
			text := fmt.Sprintf("probe for %s on %s: %v", ip, u.link, err)
			return []Finding{{Severity: Note, About: "address", Text: text}}
		case mac == nil:
			return nil
		}
		return []Finding{{
			Severity: Problem,
			About:    "address",
			Text:     fmt.Sprintf("no node holds %s of group %s, but %s is using it on %s", ip, u.group, mac, u.link),
			Remedy:   "find that host in the switch's MAC table, and remove the address from it",
		}}
	})
}

// mayProbe reports whether this host may send a probe for an address. It may not if the group has `probe: false`, or if
// another node holds a group on the interface. The two hosts may have the same MAC address there, and a frame from this
// one would then divert the holder's traffic.
func (h Host) mayProbe(u virtualIP) bool {
	heldByPeer := func(other virtualIP) bool {
		return other.link == u.link && other.holder != "" && other.holder != h.Status.Node
	}
	return u.probe && !slices.ContainsFunc(h.virtualIPs(), heldByPeer)
}

// remoteAddrs are documentation addresses (RFC 5737, RFC 3849) that select the default route. Nothing is sent to them.
var remoteAddrs = []netip.Addr{netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("2001:db8::1")}

// checkSourceAddress finds virtual IPs that the kernel selects as the source of the host's own connections. That
// happens if the interface has no permanent address.
func (h Host) checkSourceAddress(context.Context) (found []Finding) {
	to := slices.Clone(remoteAddrs)
	for _, n := range h.others() {
		to = append(to, n.addr.Addr())
	}
	for _, ip := range to {
		conn, err := net.Dial("udp", netip.AddrPortFrom(ip, 9).String())
		if err != nil {
			continue // there is no route
		}
		from := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
		conn.Close()
		for _, u := range h.virtualIPs() {
			if u.prefix.Addr() == from {
				text := fmt.Sprintf("outgoing connections use the virtual IP %s as their source: "+
					"they break when group %s moves, and firewalls may not recognise the host", from, u.group)
				remedy := fmt.Sprintf("add a permanent address in the subnet of %s to %s", from, u.link)
				found = append(found, Finding{Severity: Warning, About: "address", Text: text, Remedy: remedy})
			}
		}
	}
	return found
}

// checkSubnets finds virtual IPv4 addresses outside all subnets of their interface, which usually indicates a typo.
func (h Host) checkSubnets(context.Context) (found []Finding) {
	own := addresses()
	virtual := h.virtualIPs()
	isVirtual := func(p netip.Prefix) bool {
		return slices.ContainsFunc(virtual, func(u virtualIP) bool { return u.prefix.Addr() == p.Addr() })
	}
	for _, u := range virtual {
		networks := slices.DeleteFunc(slices.Clone(own[u.link]), isVirtual)
		reachable := slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(u.prefix.Addr()) })
		if u.prefix.Addr().Is4() && len(networks) > 0 && !reachable {
			found = append(found, Finding{
				Severity: Warning,
				About:    "address",
				Text: fmt.Sprintf("%s of group %s is outside the subnet of %s (%s): clients need a route to reach it",
					u.prefix, u.group, u.link, networks[0].Masked()),
				Remedy: "if there is no such route, choose an address in that subnet",
			})
		}
	}
	return found
}
