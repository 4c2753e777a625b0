package vip

import (
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// observed is one address as the kernel reports it.
type observed struct {
	key
	label     string     // IPv4 only
	broadcast netip.Addr // IPv4 only
	scope     uint8
	proto     uint8
	flags     uint32
	valid     uint32     // remaining lifetime in seconds, or forever
	created   uint32     // when the address was added, in hundredths of a second since boot
	peer      netip.Addr // the other end of a point-to-point link
}

// key identifies an address in the kernel.
type key struct {
	index  uint32 // of the interface
	prefix netip.Prefix
}

// marked reports whether an address carries the mark of this package. Linux before 5.18 does not store it; there an
// address is recognised by its lifetime, because no other program uses one as short.
func (a observed) marked() bool {
	hasShortLifetime := a.valid <= uint32(Lifetime/time.Second)
	return a.proto == mark || (a.proto == 0 && hasShortLifetime)
}

// isFromVipd reports whether some vipd process added an address. known lists the addresses that it may have added, for
// kernels that do not store the mark.
func (a observed) isFromVipd(known []netip.Addr) bool {
	return a.proto == mark || (a.marked() && slices.Contains(known, a.prefix.Addr()))
}

// conflictsWith reports whether an address prevents the kernel from adding another. An interface can have an IPv6
// address only once, whatever its prefix length.
func (a observed) conflictsWith(k key) bool {
	if k.prefix.Addr().Is6() {
		return a.index == k.index && a.prefix.Addr() == k.prefix.Addr()
	}
	return a.key == k
}

// address converts an observed address to the Address that would produce it. For IPv6 it omits NoPrefixRoute, because
// this package sets that flag for other reasons as well.
func (a observed) address(name string) Address {
	address := Address{Prefix: a.prefix, Interface: name, Label: a.label, Peer: a.peer, PreferredLft: "forever"}
	if a.flags&unix.IFA_F_DEPRECATED != 0 {
		address.PreferredLft = "0"
	}
	if a.prefix.Addr().Is4() {
		address.Broadcast = a.broadcast
		address.Scope = scopeName(a.scope)
		address.NoPrefixRoute = a.flags&unix.IFA_F_NOPREFIXROUTE != 0
	}
	return address.normalize()
}

// matches reports whether an observed address is the wanted one.
func (a observed) matches(wanted Address, name string) bool {
	if a.prefix.Addr().Is6() && a.flags&unix.IFA_F_NOPREFIXROUTE != 0 {
		wanted.NoPrefixRoute = false // it has no route, which is acceptable; the next Refresh checks again
	}
	have := a.address(name)
	have.Interface = wanted.Interface // it has the same index, and may have several names
	return have == wanted
}

// primary reports whether an IPv4 address is the first one of its subnet.
func (a observed) primary() bool { return a.flags&unix.IFA_F_SECONDARY == 0 }

// subnet identifies the subnet within which the kernel chooses a primary address.
func (a observed) subnet() key {
	ip := a.prefix.Addr()
	if a.peer.IsValid() {
		ip = a.peer
	}
	return key{a.index, netip.PrefixFrom(ip, a.prefix.Bits()).Masked()}
}

// reachable reports whether peers can rely on an address: it is the host's own, permanent, and reachable from other
// hosts. It ignores IFA_F_SECONDARY: an IPv4 address has that flag if it was added after another one of its network,
// which may be a virtual address.
func (a observed) reachable() bool {
	unusable := uint32(unix.IFA_F_TENTATIVE | unix.IFA_F_DADFAILED | unix.IFA_F_DEPRECATED)
	if a.prefix.Addr().Is6() {
		unusable |= unix.IFA_F_TEMPORARY
	}
	return a.proto != mark && a.flags&unusable == 0 && a.scope == unix.RT_SCOPE_UNIVERSE
}
