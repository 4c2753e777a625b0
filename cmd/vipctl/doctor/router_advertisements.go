package doctor

import (
	"context"
	"fmt"
	"os"
	"strings"
)

// checkDeprecatedPrefixes finds the IPv6 gateway addresses that vipd marks as deprecated. A router advertisement daemon
// that takes its prefixes from the interface ignores such an address, so clients get no address of their own.
func (h Host) checkDeprecatedPrefixes(context.Context) []Finding {
	var found []Finding
	for _, u := range h.virtualIPs() {
		supportsSLAAC := u.prefix.Bits() == 64 && !u.prefix.Addr().IsLinkLocalUnicast()
		if !u.deprecated || !supportsSLAAC || !forwardsIPv6(u.link) {
			continue
		}
		found = append(found, Finding{
			Severity: Note,
			About:    "address",
			Text: fmt.Sprintf("%s of group %s is deprecated, so dnsmasq with `constructor:` does not advertise its prefix",
				u.prefix, u.group),
			Remedy: fmt.Sprintf("if the address is a gateway, write {address: %q, preferred_lft: forever}", u.prefix),
		})
	}
	return found
}

func forwardsIPv6(link string) bool {
	value, err := os.ReadFile("/proc/sys/net/ipv6/conf/" + link + "/forwarding")
	return err == nil && strings.TrimSpace(string(value)) != "0"
}
