package spec

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"vipd/cluster/core/state"
	"vipd/vrrp"
)

// vrrp validates the vrrp section of a group.
func (c *checker) vrrp(path string, g *state.Group) {
	if group := strings.TrimSuffix(path, ".vrrp"); c.doc.Failed(group+".interface") || c.doc.Failed(group+".addresses") {
		return // Most problems would merely follow from that one.
	}
	v := g.VRRP
	list := g.Advertised()
	if g.Interface == "" {
		c.doc.Add(path, "the group names no interface to send adverts on", "add `interface: eth0` to the group")
	}
	for i, ip := range v.Excluded {
		if !slices.Contains(g.IPs(), ip) {
			c.doc.Add(fmt.Sprintf("%s.excluded[%d]", path, i), fmt.Sprintf("%s is not an address of the group", ip),
				"list it under the group's `addresses` too")
		}
	}
	for i, a := range g.Addresses {
		if v.VirtualMAC && a.Label != "" && a.Interface == g.Interface {
			c.doc.Add(fmt.Sprintf("%s.addresses[%d].label", strings.TrimSuffix(path, ".vrrp"), i),
				"with virtual_mac the address is on a macvlan interface, not on "+g.Interface,
				"remove the label, or `virtual_mac`")
		}
	}
	if v.VirtualMACName != "" {
		c.virtualMACName(path+".virtual_mac_name", g)
	}
	if len(list) == 0 {
		c.doc.Add(path, "no address is left to advertise", "remove one from `excluded`")
		return
	}
	ipv6 := list[0].Is6()
	if i := slices.IndexFunc(list, func(ip netip.Addr) bool { return ip.Is6() != ipv6 }); i >= 0 {
		text := fmt.Sprintf("the group has both IPv4 and IPv6 addresses (%s, %s), "+
			"but an advert carries only one family", list[0], list[i])
		c.doc.Add(path, text, "make a second group for the others, or name them under `excluded`")
		return
	}
	if most := vrrp.MaxAddresses(ipv6); len(list) > most {
		c.doc.Add(path, fmt.Sprintf("%d addresses do not fit an advert", len(list)),
			fmt.Sprintf("name all but %d under `excluded`, here and at the peers", most))
	}
	family := "IPv4"
	if ipv6 {
		family = "IPv6"
	}
	c.once(path+".virtual_router_id", fmt.Sprintf("%d for %s on %s", v.RouterID, family, g.Interface),
		"groups on one interface need distinct IDs within an address family")
	if !c.doc.Failed(path + ".version") {
		c.version(path, v, ipv6)
	}
	c.unicastPeers(path+".unicast_peers", g, ipv6)
	if v.MinTTL != 0 && len(v.UnicastPeers) == 0 {
		c.doc.Add(path+".min_ttl", "it applies only with `unicast_peers`",
			"remove it; multicast adverts must have 255 anyway")
	}
}

func (c *checker) virtualMACName(key string, g *state.Group) {
	name := g.VRRP.VirtualMACName
	switch {
	case !g.VRRP.VirtualMAC:
		c.doc.Add(key, "the group has no virtual MAC interface to name", "add `virtual_mac: true`, or remove the name")
	case name == g.Interface:
		c.doc.Add(key, name+" is the parent of the virtual MAC interface", "choose a name that no interface has")
	default:
		c.once(key, "the interface name "+name, "each virtual MAC interface needs its own name")
	}
}

// version validates the settings that depend on the VRRP version.
func (c *checker) version(path string, v *state.VRRP, ipv6 bool) {
	if v.Version == vrrp.V2 && ipv6 {
		c.doc.Add(path+".version", "version 2 is for IPv4", "use 3")
		return
	}
	unit, longest := vrrp.Intervals(v.Version)
	if v.AdvertInt < unit || v.AdvertInt > longest || v.AdvertInt%unit != 0 {
		c.doc.Add(path+".advert_int",
			fmt.Sprintf("version %d cannot advertise every %v", v.Version, Duration(v.AdvertInt)),
			fmt.Sprintf("use a multiple of %v from %v to %v", Duration(unit), Duration(unit), Duration(longest)))
	}
	if v.ChecksumAsV2 && (v.Version == vrrp.V2 || ipv6) {
		c.doc.Add(path+".v3_checksum_as_v2", "it applies only to version 3 over IPv4", "remove it")
	}
	if v.AuthPass != "" && v.Version != vrrp.V2 {
		c.doc.Add(path+".auth_pass", fmt.Sprintf("version %d has no authentication", v.Version),
			"remove it; keepalived ignores it too")
	}
	if len(v.AuthPass) > vrrp.MaxPassword {
		c.doc.Add(path+".auth_pass", fmt.Sprintf("the password has %d bytes", len(v.AuthPass)),
			fmt.Sprintf("shorten it to %d, which is all that keepalived sends", vrrp.MaxPassword))
	}
}

func (c *checker) unicastPeers(key string, g *state.Group, ipv6 bool) {
	for i, ip := range g.VRRP.UnicastPeers {
		at := fmt.Sprintf("%s[%d]", key, i)
		switch {
		case ip.IsMulticast() || ip.IsUnspecified() || ip.IsLoopback() || !ip.IsValid():
			c.doc.Add(at, fmt.Sprintf("%s is not a host's address", ip),
				"name the peer's own address on the segment; for multicast leave `unicast_peers` out")
		case ip.Is6() != ipv6 || ip.Is4In6():
			c.doc.Add(at, fmt.Sprintf("%s is not in the address family of the group", ip),
				"use the peer's address in that family")
		case slices.Contains(g.IPs(), ip):
			c.doc.Add(at, fmt.Sprintf("%s is an address of the group", ip), "name the peer's own address")
		}
	}
}
