package vip

import (
	"net/netip"

	"golang.org/x/sys/unix"
)

// change is an address to add, renew or remove, with its key in the kernel.
type change struct {
	address Address
	key     key
	flags   uint32 // IFA_F_*, for an address to add or renew
	metric  uint32 // of its connected route
}

// hasOwnRoute reports whether one of this Host's addresses has its own IPv6 connected route.
func (c change) hasOwnRoute() bool {
	single := c.key.prefix.IsSingleIP() && !c.address.Peer.IsValid()
	return c.key.prefix.Addr().Is6() && !single && c.flags&unix.IFA_F_NOPREFIXROUTE == 0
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

// plan contains the changes that make this Host's addresses the wanted ones. All removals precede all additions.
type plan struct {
	wanted []change // the wanted addresses whose interfaces exist
	remove []change
	add    []change
	failed []Failure
}

func (p plan) empty() bool { return len(p.remove)+len(p.add) == 0 }

// snapshot is the observed state that a plan starts from.
type snapshot struct {
	added map[key]Address // see Host
	links map[string]Interface
	have  []observed
}

// isOurs reports whether this Host added an address.
func (snap snapshot) isOurs(a observed) bool {
	_, added := snap.added[a.key]
	return added && a.marked()
}

// makePlan compares the wanted addresses with the observed state. It is a pure function.
func makePlan(want []Address, snap snapshot) plan {
	var p plan
	names := snap.names()
	wanted := p.resolve(want, snap.links)
	staying := map[netip.Addr][]observed{}
	for _, a := range snap.have {
		target, ok := wanted[a.key]
		upToDate := ok && a.matches(target, names[a.index])
		if snap.isOurs(a) && !upToDate {
			p.remove = append(p.remove, change{address: snap.added[a.key], key: a.key, flags: a.flags})
		} else {
			staying[a.prefix.Addr()] = append(staying[a.prefix.Addr()], a)
		}
	}
	others := snap.routedByOthers()
	for _, c := range p.wanted {
		p.consider(snap.withFlags(c, others), snap, staying[c.key.prefix.Addr()])
	}
	return p
}

// resolve returns the wanted addresses by key, and records a Failure for each one whose interface does not exist.
func (p *plan) resolve(want []Address, links map[string]Interface) map[key]Address {
	wanted := map[key]Address{}
	for _, address := range want {
		address = address.normalize()
		link, ok := links[address.Interface]
		if !ok {
			p.failed = append(p.failed, Failure{address, ErrNoInterface})
			continue
		}
		k := key{index: uint32(link.Index), prefix: address.Prefix}
		wanted[k] = address
		p.wanted = append(p.wanted, change{address: address, key: k})
	}
	return wanted
}

// consider adds a wanted address to the plan, unless it exists or conflicts with another program's address. staying
// are the observed addresses with the same IP that the plan does not remove.
//
// An IPv6 address that failed duplicate address detection will never be used. It is replaced.
func (p *plan) consider(c change, snap snapshot, staying []observed) {
	for _, a := range staying {
		if a.index != c.key.index {
			continue
		}
		if snap.isOurs(a) && a.key == c.key {
			return
		}
		switch {
		case a.flags&unix.IFA_F_DADFAILED != 0:
			p.remove = append(p.remove, change{address: c.address, key: a.key, flags: a.flags})
		case a.conflictsWith(c.key):
			return
		}
	}
	p.add = append(p.add, c)
}

// routedByOthers returns the IPv6 subnets whose connected route belongs to another program's address, without the host
// part. The routes of addresses that any vipd added disappear with them.
func (snap snapshot) routedByOthers() map[key]bool {
	others := map[key]bool{}
	for _, a := range snap.have {
		if a.prefix.Addr().Is6() && !a.marked() && a.flags&unix.IFA_F_NOPREFIXROUTE == 0 {
			others[key{a.index, a.prefix.Masked()}] = true
		}
	}
	return others
}

// fallbackMetric is the metric of connected routes that the kernel should use only if there is no other.
const fallbackMetric = 1 << 20

// withFlags returns the change with the IFA_F_* flags and the metric that the address should have now.
//
// An IPv6 address needs no duplicate address detection, because the lease and the fence ensure that the previous holder
// has stopped. It gets a connected route unless another program's address on the interface already has that route,
// which would otherwise inherit the finite lifetime. Routes on a macvlan get a high metric, so that the host's own
// connections use the parent interface.
func (snap snapshot) withFlags(c change, routedByOthers map[key]bool) change {
	k := c.key
	c.flags = 0
	c.metric = 0
	if snap.links[c.address.Interface].Parent != 0 {
		c.metric = fallbackMetric
	}
	if k.prefix.Addr().Is6() {
		c.flags = unix.IFA_F_NODAD
		needsNoRoute := k.prefix.IsSingleIP() || routedByOthers[key{k.index, k.prefix.Masked()}]
		if needsNoRoute && !c.address.Peer.IsValid() {
			c.flags |= unix.IFA_F_NOPREFIXROUTE
		}
	}
	if c.address.NoPrefixRoute {
		c.flags |= unix.IFA_F_NOPREFIXROUTE
	}
	return c
}

// names returns the names of the interfaces by index.
func (snap snapshot) names() map[uint32]string {
	names := map[uint32]string{}
	for _, l := range snap.links {
		names[uint32(l.Index)] = l.Name
	}
	return names
}
