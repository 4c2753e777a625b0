package spec

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"vipd/cluster/core/state"
)

// address validates one address of a group, which must be unique in the whole specification.
func (c *checker) address(key string, a state.Address) {
	c.label(key+".label", a)
	c.options(key, a)
	if c.doc.Has(key + ".address") {
		key += ".address"
	}
	switch {
	case !a.Prefix.IsValid():
		c.doc.Add(key, "the address is missing", "add `address: 192.168.1.100/24`")
	case !isHostAddress(a.Prefix):
		c.doc.Add(key, a.Prefix.String()+" is not a host address", "use a unicast address, such as 192.168.1.100/24")
	default:
		c.once(key, a.Unique().String(), "remove one of them; an address can be in one group only")
	}
}

var limitedBroadcast = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// isHostAddress reports whether p is a unicast address that a host can have in its subnet.
func isHostAddress(p netip.Prefix) bool {
	ip := p.Addr()
	// Two-address subnets have no network address (RFC 3021, RFC 6164).
	isNetwork := p.Bits() < ip.BitLen()-1 && ip == p.Masked().Addr()
	isSubnetBroadcast := ip.Is4() && p.Bits() < 31 && ip == BroadcastOf(p)
	isBroadcast := isSubnetBroadcast || ip == limitedBroadcast
	isSpecial := ip.Is4In6() || ip.IsUnspecified() || ip.IsLoopback() || ip.IsMulticast()
	return p.Bits() > 0 && !isNetwork && !isBroadcast && !isSpecial
}

// BroadcastOf returns the last address of an IPv4 subnet.
func BroadcastOf(p netip.Prefix) netip.Addr {
	ip := p.Addr().As4()
	mask := net.CIDRMask(p.Bits(), 32)
	for i := range ip {
		ip[i] |= ^mask[i]
	}
	return netip.AddrFrom4(ip)
}

// labelEnd matches what may follow the interface name in an address label.
var labelEnd = regexp.MustCompile(`^(:[!-.0-~]+)?$`)

// label validates an address label, which the kernel supports only for IPv4 and which must begin with the interface.
func (c *checker) label(key string, a state.Address) {
	rest, hasPrefix := strings.CutPrefix(a.Label, a.Interface)
	switch {
	case a.Label == "" || a.Interface == "": // A missing interface is reported elsewhere.
	case a.Prefix.Addr().Is6():
		c.doc.Add(key, "IPv6 addresses have no labels", "remove it")
	case !hasPrefix || !labelEnd.MatchString(rest) || len(a.Label) > maxLabel:
		c.doc.Add(key, fmt.Sprintf("%s is not a label of an address on %s", Quoted(a.Label), a.Interface),
			fmt.Sprintf("write %[1]s or %[1]s:x, with at most %[2]d bytes", a.Interface, maxLabel))
	}
}

// The values of preferred_lft. The kernel avoids deprecated addresses when it selects a source address.
const (
	deprecated = "0"
	preferred  = "forever"
)

// preferredLft returns the default preferred_lft of an address, which depends on its family.
func preferredLft(p netip.Prefix) string {
	if p.Addr().Is6() {
		return deprecated
	}
	return preferred
}

// parseScope parses an address scope as ip(8) does. It returns "" for the default scope, global.
func parseScope(text string) (any, error) {
	text = strings.ToLower(text)
	number, err := strconv.ParseUint(text, 10, 8)
	isNumber := err == nil && number < 255
	isName := text == "site" || text == "link" || text == "host"
	switch {
	case text == "global", isNumber && number == 0:
		return "", nil
	case isName, isNumber:
		return text, nil
	}
	return nil, Problem{
		Text: Quoted(text) + " is not a scope", Remedy: "use global, site, link, host or a number, 0 to 254",
	}
}

// lastOfNetwork stands for `broadcast: +` until Parse knows the subnet.
var lastOfNetwork = netip.IPv6Unspecified()

func parseBroadcast(text string) (any, error) {
	if text == "+" {
		return lastOfNetwork, nil
	}
	ip, err := netip.ParseAddr(text)
	if err != nil || !ip.Is4() {
		return nil, Problem{Text: Quoted(text) + " is not an IPv4 address",
			Remedy: "write `broadcast: +` for the last address of the network"}
	}
	return ip, nil
}

// options validates the scope, the broadcast address and the peer of an address.
func (c *checker) options(key string, a state.Address) {
	own := a.Prefix.Addr()
	ipv6 := own.Is6()
	if a.Scope != "" && ipv6 {
		c.doc.Add(key+".scope", "an IPv6 address has an implicit scope", "remove it")
	}
	if b := a.Broadcast; b.IsValid() && (ipv6 || b.IsUnspecified() || b == own) {
		c.doc.Add(key+".broadcast", fmt.Sprintf("%s cannot have this broadcast address", a.Prefix),
			"remove it, or write `broadcast: +` for the last address of an IPv4 network")
	}
	peer := a.Peer
	if !peer.IsValid() {
		return
	}
	if peer.Is6() != ipv6 || peer == own || !isHostAddress(netip.PrefixFrom(peer, peer.BitLen())) {
		c.doc.Add(key+".peer", fmt.Sprintf("%s cannot be the peer of %s", peer, own),
			"write the address of the other end of the link, of the same family")
	}
}
