package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// mark is the protocol of every address, route and rule that this package adds (IFA_PROTO since Linux 5.18,
// rtm_protocol, FRA_PROTOCOL). The kernel's own values are low, and routing daemons use those that
// /etc/iproute2/rt_addrprotos and rt_protos list; 0x76 is the letter v.
const mark = 0x76

// Reasons why a wanted address, route or rule is not on this host.
var (
	ErrForeign     = errors.New("already added by another program; left unchanged") // for routes and rules
	ErrNoInterface = errors.New("no such interface on this host")
)

// Address is one virtual address as this host should have it. It is comparable.
type Address struct {
	Prefix    netip.Prefix // with the host part, as 192.168.1.100/24
	Interface string
	Label     string // IPv4 only and ignored for IPv6; empty is the interface's name

	// Peer is the other end of a point-to-point link, if it is set. The prefix length is then that of the peer's
	// network.
	Peer netip.Addr
	// Broadcast is optional, and applies only to IPv4.
	Broadcast netip.Addr
	// Scope is link, host, site or a number, and applies only to IPv4. The empty string means global.
	Scope string
	// NoPrefixRoute keeps the kernel from adding a connected route for the address.
	NoPrefixRoute bool
	// PreferredLft is "0" for a deprecated address and "forever" for a preferred one. If it is empty, IPv6 addresses
	// are deprecated and IPv4 addresses are not.
	PreferredLft string
}

// String returns the address as "192.168.1.100/24 on eth0".
func (a Address) String() string { return a.Prefix.String() + " on " + a.Interface }

// ID identifies an address on a host, whatever its options.
type ID struct {
	Prefix    netip.Prefix
	Interface string
}

// ID returns the address without its options.
func (a Address) ID() ID { return ID{a.Prefix, a.Interface} }

// IPs returns the addresses without their prefix lengths and interfaces, in the order given.
func IPs(addresses []Address) []netip.Addr {
	ips := make([]netip.Addr, len(addresses))
	for i, a := range addresses {
		ips[i] = a.Prefix.Addr()
	}
	return ips
}

// normalize returns the address in the form that observation produces, so that the two can be compared.
func (a Address) normalize() Address {
	if a.Prefix.Addr().Is6() || a.Label == a.Interface {
		a.Label = ""
	}
	if a.Peer == a.Prefix.Addr() {
		a.Peer = netip.Addr{}
	}
	defaultLifetime := "0"
	if a.Prefix.Addr().Is6() {
		a.Broadcast = netip.Addr{}
		a.Scope = ""
	} else {
		a.Scope = scopeName(scopeNumber(a.Scope))
		defaultLifetime = "forever"
	}
	if a.PreferredLft == defaultLifetime {
		a.PreferredLft = ""
	}
	return a
}

// deprecated reports whether the host should avoid the address as the source of its own connections, which would break
// when the address moves (RFC 6724 section 5, rule 3). keepalived does so for /128 only, but the reason does not depend
// on the prefix length. IPv4 has no such preference.
func (a Address) deprecated() bool {
	if a.PreferredLft == "" {
		return a.Prefix.Addr().Is6()
	}
	return a.PreferredLft == "0"
}

// scopes are the named scopes of routes and IPv4 addresses.
var scopes = map[string]uint8{
	"global": unix.RT_SCOPE_UNIVERSE,
	"site":   unix.RT_SCOPE_SITE,
	"link":   unix.RT_SCOPE_LINK,
	"host":   unix.RT_SCOPE_HOST,
}

// scopeNumber parses the name or number of a scope. It returns global for anything else.
func scopeNumber(text string) uint8 {
	if n, err := strconv.ParseUint(text, 10, 8); err == nil {
		return uint8(n)
	}
	return scopes[text]
}

// scopeName is the inverse of scopeNumber. It returns "" for global.
func scopeName(n uint8) string {
	if n == unix.RT_SCOPE_UNIVERSE {
		return ""
	}
	for name, number := range scopes {
		if number == n {
			return name
		}
	}
	return strconv.Itoa(int(n))
}

// Outcome is the result of Set, as read back from the kernel.
type Outcome struct {
	// Added are the addresses that were missing and now exist.
	Added []Address
	// Removed are addresses that this Host had added, that are no longer wanted in this form, and that are gone.
	// Another program may have removed them.
	Removed []Address
	// Present are the wanted addresses that are on the host, whether this Host or another program added them.
	Present []netip.Addr
	// Failed are the wanted addresses that are missing, and the unwanted ones that remain.
	Failed []Failure
}

// Failure is an address that could not be added or removed, and the reason.
type Failure struct {
	Address Address
	Err     error
}

func (f Failure) String() string { return fmt.Sprintf("%s: %v", f.Address, f.Err) }

// Changed reports whether anything was added or removed.
func (o Outcome) Changed() bool { return len(o.Added)+len(o.Removed) > 0 }

// Has reports whether a wanted address is on this host.
func (o Outcome) Has(ip netip.Addr) bool { return slices.Contains(o.Present, ip) }
