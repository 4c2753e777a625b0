package vip

import (
	"slices"

	"golang.org/x/sys/unix"
)

// The kernel takes the first suitable IPv4 address as the source of the host's own connections: the first of the
// interface, or the first of a subnet, which is its primary address (inet_select_addr and __inet_insert_ifa in
// net/ipv4/devinet.c). A virtual address must not be first, or those connections break when it moves. It is added after
// the host's own address. If that one disappears and returns (DHCP, a link that was down, an administrator), the
// virtual address has become the first.

// ahead returns this Host's IPv4 addresses in subnets whose primary address is virtual and precedes one of the
// host's own addresses. They are returned in reverse order.
func (snap snapshot) ahead() []change {
	// virtual has the subnets whose primary address is ours. The value is true if an address of the host follows it.
	virtual := map[key]bool{}
	for _, a := range snap.have {
		_, primaryIsOurs := virtual[a.subnet()]
		switch {
		case !a.prefix.Addr().Is4() || a.scope != unix.RT_SCOPE_UNIVERSE:
		case snap.isOurs(a):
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
	for _, a := range slices.Backward(snap.have) {
		if snap.isOurs(a) && virtual[a.subnet()] {
			flags := a.flags & unix.IFA_F_NOPREFIXROUTE
			ahead = append(ahead, change{address: snap.added[a.key], key: a.key, flags: flags})
		}
	}
	return ahead
}

// moveBehind removes addresses and adds them again after all others. The host keeps serving them, because a placeholder
// with another prefix length exists meanwhile. promote_secondaries must be on. The last address of each subnet is
// removed first, so that the kernel promotes only the host's own: each promotion updates routes. The caller must
// observe again afterwards.
func (h *Host) moveBehind(snap snapshot, ahead []change) {
	var placeholders, moving, added []change
	ahead = slices.DeleteFunc(ahead, func(c change) bool {
		return slices.ContainsFunc(snap.have, func(a observed) bool { return a.key == c.placeholder().key })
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
	h.apply(moving, deleteAddress)
	slices.Reverse(moving)
	h.add(moving)
	h.apply(added, deleteAddress)
	h.log.Info("reordered virtual IPs so that the host's own address is primary again", "addresses", len(moving))
}
