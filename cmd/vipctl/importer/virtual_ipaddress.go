package importer

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/vrrp"
)

// virtualAddress is a line of virtual_ipaddress, or of virtual_ipaddress_excluded.
type virtualAddress struct {
	state.Address
	line *directive
}

// advertised reads a line of virtual_ipaddress.
func (r *reader) advertised(d *directive) {
	a, ok := r.virtualAddress(d)
	if !ok {
		return
	}
	if !r.instance.acceptsFamily(a.Prefix.Addr()) {
		r.ignoreAddress(d, "keepalived ignores this address, because an earlier one has a different family; "+
			"to keep it, add it to the group's addresses and to `excluded`")
		return
	}
	r.instance.advertised = append(r.instance.advertised, virtualAddress{a, d})
}

// excluded reads a line of virtual_ipaddress_excluded.
func (r *reader) excluded(d *directive) {
	if a, ok := r.virtualAddress(d); ok {
		r.instance.excluded = append(r.instance.excluded, virtualAddress{a, d})
	}
}

// ignoreAddress records an address that keepalived leaves out because of a mistake.
func (r *reader) ignoreAddress(d *directive, why string) {
	d.setVerdict(NotNeeded, "%s", why)
	r.instance.ignored = append(r.instance.ignored, problemAt(d.line, "%s: %s", d.line.text, why))
}

// addressFlags lists the address options without a value, and whether vipd preserves their effect.
var addressFlags = map[string]bool{
	"-nodad":        true,
	"noprefixroute": true,
	"no_track":      true,
	"home":          false,
	"mngtmpaddr":    false,
	"autojoin":      false,
	"use_vmac":      false,
}

// addressOptions lists the address options with a value. A handler returns optionLost if vipd has no equivalent, and
// optionInvalid if the value makes keepalived ignore the address.
var addressOptions = map[string]func(a *state.Address, value string) (result optionResult){
	"dev":           setLink,
	"label":         setLabel,
	"scope":         setScope,
	"brd":           setBroadcast,
	"broadcast":     setBroadcast,
	"peer":          setPeer,
	"preferred_lft": setPreferred,
}

type optionResult int

const (
	optionKept optionResult = iota
	optionLost
	optionInvalid
)

// maxLabel is the kernel's limit (IFNAMSIZ - 1).
const maxLabel = 15

// virtualAddress reads "ADDRESS[/LENGTH] [brd X] [dev X] [scope X] [label X] ...". keepalived skips unknown words but
// keeps the address.
func (r *reader) virtualAddress(d *directive) (a state.Address, ok bool) {
	a.Prefix, ok = prefix(d, d.words[0])
	if !ok {
		r.ignoreAddress(d, "not an IP address, so keepalived ignores it")
		return a, false
	}
	var dropped []string
	for i := 1; i < len(d.words); i++ {
		word := d.words[i]
		isPreserved, isFlag := addressFlags[word]
		option := addressOptions[word]
		switch {
		case isFlag:
			a.NoPrefixRoute = a.NoPrefixRoute || word == "noprefixroute"
			if !isPreserved {
				dropped = append(dropped, word)
			}
			continue
		case option == nil:
			dropped = append(dropped, word)
			if _, err := netip.ParseAddr(word); err == nil {
				r.warn(d.line, "keepalived ignores %s, because it follows another address; put it on its own line", word)
			}
			continue
		}
		i++
		if i == len(d.words) {
			r.ignoreAddress(d, word+" needs a value, so keepalived ignores the address")
			return a, false
		}
		switch option(&a, d.words[i]) {
		case optionInvalid:
			r.ignoreAddress(d, fmt.Sprintf("keepalived ignores the address because of %s %s", word, d.words[i]))
			return a, false
		case optionLost:
			dropped = append(dropped, word+" "+d.words[i])
		}
	}
	if a.Peer.IsValid() {
		a.Broadcast = netip.Addr{} // keepalived ignores the broadcast address of a point-to-point address.
	}
	// keepalived deprecates an IPv6 address only if it is a /128, whereas vipd does so by default. Router advertisement
	// daemons ignore deprecated addresses.
	if a.Prefix.Addr().Is6() && !a.Prefix.IsSingleIP() && a.PreferredLft == "" {
		a.PreferredLft = "forever"
		if !a.Prefix.Addr().IsLinkLocalUnicast() {
			r.warn(d.line, "before Linux 5.18, vipd gives IPv6 addresses a lifetime of one minute and renews it; "+
				"if dnsmasq advertises this prefix with `constructor:` on such a kernel, "+
				"configure the prefix there explicitly")
		}
	}
	if len(dropped) > 0 {
		d.setVerdict(Translated, "without %s", strings.Join(dropped, ", "))
	}
	return a, true
}

func setLink(a *state.Address, value string) optionResult {
	if a.Interface != "" {
		return optionInvalid // dev appears twice.
	}
	a.Interface = value
	return optionKept
}

func setLabel(a *state.Address, value string) optionResult {
	switch {
	case len(value) > maxLabel:
		return optionInvalid
	case a.Prefix.Addr().Is6():
		return optionLost
	}
	a.Label = value
	return optionKept
}

func setScope(a *state.Address, value string) optionResult {
	number, err := strconv.ParseUint(value, 10, 8)
	isNumber := err == nil && number < 255
	isName := value == "link" || value == "host" || value == "site"
	switch {
	case value == "global" || value == "0":
		return optionKept
	case a.Prefix.Addr().Is4() && (isName || isNumber):
		a.Scope = value
		return optionKept
	}
	return optionLost
}

func setBroadcast(a *state.Address, value string) optionResult {
	ip, err := netip.ParseAddr(value)
	switch {
	case a.Prefix.Addr().Is6():
		return optionInvalid
	case value == "-":
		return optionLost
	case value == "+" && a.Prefix.Bits() < 31:
		a.Broadcast = spec.BroadcastOf(a.Prefix)
	case value == "+":
		return optionLost
	case err != nil || !ip.Is4():
		return optionInvalid
	case ip.IsUnspecified() || ip == a.Prefix.Addr():
		return optionLost
	default:
		a.Broadcast = ip
	}
	return optionKept
}

func setPeer(a *state.Address, value string) optionResult {
	ip, err := netip.ParseAddr(value)
	if err != nil || a.Peer.IsValid() || ip.Is4() != a.Prefix.Addr().Is4() {
		return optionLost
	}
	a.Peer = ip
	a.Prefix = netip.PrefixFrom(a.Prefix.Addr(), ip.BitLen())
	return optionKept
}

func setPreferred(a *state.Address, value string) optionResult {
	if value != "0" && value != "forever" {
		return optionLost
	}
	a.PreferredLft = value
	return optionKept
}

// prefix parses an address with an optional prefix length. Like keepalived, it reads the leading digits of the length,
// and assumes a host address if they are out of range, as with a dotted netmask.
func prefix(d *directive, text string) (netip.Prefix, bool) {
	bare, length, found := strings.Cut(text, "/")
	ip, err := netip.ParseAddr(bare)
	if err != nil || ip.Zone() != "" {
		return netip.Prefix{}, false
	}
	bits := ip.BitLen()
	if n, _ := strtol(length); found && n >= 0 && n <= bits {
		bits = n
	}
	if found && length != strconv.Itoa(bits) {
		d.setVerdict(Translated, "keepalived reads the prefix length as /%d", bits)
	}
	return netip.PrefixFrom(ip, bits), true
}

// lineOf returns the line that lists an address, or the instance's first line if there is none.
func (in *instance) lineOf(ip netip.Addr) *directive {
	for _, a := range slices.Concat(in.advertised, in.excluded) {
		if a.Prefix.Addr() == ip {
			return a.line
		}
	}
	return in.directive
}

// finishAddresses sets the group's addresses. Those that keepalived does not advertise are excluded here, too.
func (in *instance) finishAddresses() {
	g := &in.group
	listed := map[netip.Addr]state.Address{}
	for i, a := range append(in.advertised, in.excluded...) {
		excluded := i >= len(in.advertised)
		a.Interface = cmp.Or(a.Interface, g.Interface)
		if first, isDuplicate := listed[a.Prefix.Addr()]; isDuplicate {
			in.reportDuplicate(a, first, excluded)
			continue
		}
		listed[a.Prefix.Addr()] = a.Address
		suffix, hasPrefix := strings.CutPrefix(a.Label, a.Interface)
		labelFits := hasPrefix && (suffix == "" || suffix[0] == ':')
		movesToVirtualMAC := g.VRRP.VirtualMAC && a.Interface == g.Interface
		if a.Label != "" && (!labelFits || movesToVirtualMAC) {
			a.line.setVerdict(Translated, "without its label, which does not match the interface's name")
			a.Label = ""
		}
		g.Addresses = append(g.Addresses, a.Address)
		if excluded || len(g.Addresses) > vrrp.MaxAddresses(in.isIPv6()) {
			g.VRRP.Excluded = append(g.VRRP.Excluded, a.Prefix.Addr())
		}
	}
}

// reportDuplicate reports an address that the instance lists a second time. excluded is set if the repetition is in
// virtual_ipaddress_excluded.
func (in *instance) reportDuplicate(a virtualAddress, first state.Address, excluded bool) {
	switch {
	case !excluded:
		a.line.setVerdict(Unsupported, "duplicate address; keepalived lists it twice in its adverts, but vipd only once")
		in.requires(a.line, "remove this line on all keepalived peers: they expect the address twice in each advert, "+
			"and would drop vipd's adverts")
	case a.Interface == first.Interface:
		a.line.setVerdict(NotNeeded, "duplicate address")
	default:
		a.line.setVerdict(Unsupported,
			"the address is already on %s, and vipd supports only one interface per address", first.Interface)
		in.requires(a.line,
			"decide whether the address belongs on %s or on %s: keepalived adds it to both, but vipd to only one",
			first.Interface, a.Interface)
	}
}
