package doctor

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"vipd/cluster/core/state"
)

// setting reads an interface's setting in /proc/sys/net, or returns -1 if it does not exist. Tests change real settings
// in a namespace.
func setting(family, link, name string) int { return readSysctl(family + "/conf/" + link + "/" + name) }

// readSysctl returns the number in a file below /proc/sys/net, or -1 if there is none.
func readSysctl(setting string) int {
	text, _ := os.ReadFile("/proc/sys/net/" + setting)
	value, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return -1
	}
	return value
}

// sysctlKey returns the name of an interface's setting. A dot in the interface's name, as in a VLAN's, is written as a slash.
func sysctlKey(family, link, name string) string {
	return "net." + family + ".conf." + strings.ReplaceAll(link, ".", "/") + "." + name
}

// sysctlCommand returns a command that changes settings, and keeps them after a reboot.
func sysctlCommand(settings ...string) string {
	const file = "/etc/sysctl.d/vipd.conf"
	return "printf '%s\\n' " + strings.Join(settings, " ") + " >>" + file + " && sysctl -p " + file
}

// effective returns the value of a setting for which the kernel uses the maximum of conf/all and the interface's own
// value (ip-sysctl.rst).
func effective(link, name string) int {
	return max(setting("ipv4", link, name), setting("ipv4", "all", name))
}

// links returns the relevant interfaces: those of groups, or if there are no groups, all with addresses.
func (h Host) links() []string {
	var names []string
	for _, u := range h.virtualIPs() {
		names = append(names, u.link)
	}
	if len(names) == 0 {
		for name, prefixes := range addresses() {
			if len(prefixes) > 0 {
				names = append(names, name)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// checkSysctls checks the sysctls of each relevant interface.
func (h Host) checkSysctls(context.Context) []Finding {
	var found []Finding
	own := addresses()
	for _, link := range h.links() {
		if setting("ipv4", link, "arp_ignore") < 0 {
			found = append(found, Finding{
				Severity: Warning,
				About:    "interface",
				Text:     "groups use " + link + ", which does not exist on this host, so it cannot hold them",
				Remedy:   "see vipctl why GROUP, and ip link for the existing interfaces",
			})
			continue
		}
		found = append(found, checkARPIgnore(link)...)
		found = append(found, checkSharedSubnet(link, own)...)
		found = append(found, checkRPFilter(link, own)...)
		found = append(found, h.checkIPv6(link)...)
	}
	found = append(found, h.checkARPFilter()...)
	if readSysctl("ipv4/ip_nonlocal_bind") == 0 && len(h.virtualIPs()) > 0 {
		remedy := sysctlCommand("net.ipv4.ip_nonlocal_bind=1", "net.ipv6.ip_nonlocal_bind=1")
		found = append(found, Finding{
			Severity: Note,
			About:    "sysctl",
			Text: "net.ipv4.ip_nonlocal_bind is 0: " +
				"a service that binds to a virtual IP can only start on the holder",
			Remedy: "if there is such a service: " + remedy,
		})
	}
	return found
}

// checkARPIgnore reports an interface that does not reply to ARP requests for its addresses.
func checkARPIgnore(link string) []Finding {
	value := effective(link, "arp_ignore")
	if value < 3 {
		return nil
	}
	var settings []string
	for _, where := range []string{"all", link} {
		if setting("ipv4", where, "arp_ignore") >= 3 {
			settings = append(settings, sysctlKey("ipv4", where, "arp_ignore")+"=1")
		}
	}
	return []Finding{{
		Severity: Problem,
		About:    "sysctl",
		Text: fmt.Sprintf("arp_ignore is %d on %s: the host does not reply to ARP requests for virtual IPs there",
			value, link),
		Remedy: sysctlCommand(settings...),
	}}
}

// checkARPFilter reports the one setting of virtual MAC interfaces that vipd cannot override.
func (h Host) checkARPFilter() []Finding {
	usesVirtualMAC := func(g state.Group) bool { return g.VRRP != nil && g.VRRP.VirtualMAC }
	if setting("ipv4", "all", "arp_filter") < 1 || h.Spec == nil || !slices.ContainsFunc(h.Spec.Groups, usesVirtualMAC) {
		return nil
	}
	settings := []string{"net.ipv4.conf.all.arp_filter=0", "net.ipv4.conf.default.arp_filter=1"}
	for _, link := range slices.Sorted(maps.Keys(addresses())) {
		settings = append(settings, sysctlKey("ipv4", link, "arp_filter")+"=1")
	}
	return []Finding{{
		Severity: Problem,
		About:    "sysctl",
		Text:     "arp_filter is set for all interfaces: a virtual MAC interface does not reply to ARP requests",
		Remedy:   sysctlCommand(settings...),
	}}
}

// checkSharedSubnet reports a second interface in the same subnet. By default, both interfaces reply to ARP requests
// for all addresses, so clients may learn the wrong MAC address.
func checkSharedSubnet(link string, own map[string][]netip.Prefix) []Finding {
	if effective(link, "arp_ignore") > 0 && effective(link, "arp_announce") > 1 {
		return nil
	}
	for other, prefixes := range own {
		for _, p := range prefixes {
			for _, mine := range own[link] {
				if other != link && p.Overlaps(mine) {
					text := fmt.Sprintf("%s and %s are in the same network, %s, and arp_ignore and arp_announce "+
						"have their defaults: ARP replies may come from the wrong interface",
						min(link, other), max(link, other), mine.Masked())
					remedy := sysctlCommand("net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2")
					return []Finding{{Severity: Warning, About: "sysctl", Text: text, Remedy: remedy}}
				}
			}
		}
	}
	return nil
}

// checkRPFilter finds a strict reverse path filter on a host with several networks. It drops packets to a virtual IP if
// the route back uses another interface.
func checkRPFilter(link string, own map[string][]netip.Prefix) []Finding {
	if effective(link, "rp_filter") != 1 || len(own) < 2 {
		return nil
	}
	return []Finding{{
		Severity: Warning,
		About:    "sysctl",
		Text: fmt.Sprintf("rp_filter is strict on %s, and the host has several networks: packets from clients are "+
			"dropped if the route back to them uses another interface", link),
		Remedy: sysctlCommand(sysctlKey("ipv4", link, "rp_filter") + "=2"),
	}}
}

// checkIPv6 reports an interface that has a virtual IPv6 address although IPv6 is disabled on it.
func (h Host) checkIPv6(link string) []Finding {
	for _, u := range h.virtualIPs() {
		if u.link == link && u.prefix.Addr().Is6() && setting("ipv6", link, "disable_ipv6") != 0 {
			return []Finding{{
				Severity: Problem,
				About:    "sysctl",
				Text:     fmt.Sprintf("IPv6 is disabled on %s, but group %s has %s there", link, u.group, u.prefix),
				Remedy:   sysctlCommand(sysctlKey("ipv6", link, "disable_ipv6") + "=0"),
			}}
		}
	}
	return nil
}
