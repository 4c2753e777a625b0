package vip

import (
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// The kernel takes the first suitable IPv4 address as the source of the host's own connections: the first of the
// interface, or the first of a subnet, which is its primary address (inet_select_addr and __inet_insert_ifa in
// net/ipv4/devinet.c). A virtual address must not be first, or those connections break when it moves. It is added after
// the host's own address. If that one disappears and returns (DHCP, a link that was down, an administrator), the
// virtual address has become the first.

// ahead returns this Host's IPv4 addresses in subnets whose primary address is virtual and precedes an address of the
// host's own. The last one comes first.
func (w snapshot) ahead() []change {
	virtual := map[key]bool{} // subnets whose primary address is ours -> whether an address of the host's own follows
	for _, a := range w.have {
		_, primaryIsOurs := virtual[a.subnet()]
		switch {
		case !a.prefix.Addr().Is4() || a.scope != unix.RT_SCOPE_UNIVERSE:
		case w.isOurs(a):
			if a.primary() {
				virtual[a.subnet()] = false
			}
		case a.marked(): // added by another vipd
		case primaryIsOurs:
			virtual[a.subnet()] = true
		case a.primary():
			for subnet := range virtual {
				virtual[subnet] = virtual[subnet] || subnet.index == a.index
			}
		}
	}
	var ahead []change
	for _, a := range slices.Backward(w.have) {
		if w.isOurs(a) && virtual[a.subnet()] {
			ahead = append(ahead, change{address: w.added[a.key], key: a.key, flags: a.flags & unix.IFA_F_NOPREFIXROUTE})
		}
	}
	return ahead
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

// moveBehind removes addresses and adds them again after all others. The host keeps serving them, because a placeholder
// with another prefix length stands in meanwhile. promote_secondaries must be on. The last address of each subnet is
// removed first, so that the kernel promotes only the host's own: each promotion updates routes. The caller must observe
// again afterwards.
func (h *Host) moveBehind(w snapshot, ahead []change) {
	var placeholders, moving, added []change
	ahead = slices.DeleteFunc(ahead, func(c change) bool {
		return slices.ContainsFunc(w.have, func(a observed) bool { return a.key == c.placeholder().key })
	})
	for _, c := range ahead {
		placeholders = append(placeholders, c.placeholder())
	}
	for i, err := range h.add(placeholders) {
		if err != nil { // another program may have added the address with that prefix length
			h.log.Warn("outgoing connections may use a virtual IP as their source", "address", ahead[i].address, "error", err)
			continue
		}
		moving = append(moving, ahead[i])
		added = append(added, placeholders[i])
	}
	h.change(moving, deleteAddress)
	slices.Reverse(moving)
	h.add(moving)
	h.change(added, deleteAddress)
	h.log.Info("reordered virtual IPs so that the host's own address is primary again", "addresses", len(moving))
}

// placeholder returns the same address with a prefix length that can exist beside the original, and without a route.
func (c change) placeholder() change {
	bits := 32
	if c.key.prefix.Bits() == bits {
		bits--
	}
	c.key.prefix = netip.PrefixFrom(c.key.prefix.Addr(), bits)
	c.address = Address{Prefix: c.key.prefix, Interface: c.address.Interface}
	c.flags = unix.IFA_F_NOPREFIXROUTE
	return c
}
