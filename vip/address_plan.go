package vip

import (
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

// change is an address to add, renew or remove, with its key in the kernel.
type change struct {
	address Address
	key     key
	flags   uint32 // IFA_F_*, for an address to add or renew
	metric  uint32 // of its connected route
}

// plan contains the changes that make this Host's addresses the wanted ones. All of remove precedes all of add.
type plan struct {
	wanted []change // those on interfaces that exist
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

// marked reports whether an address carries the mark of this package. Linux before 5.18 does not store it; there an
// address is recognised by its lifetime, because no other program uses one as short.
func (a observed) marked() bool {
	return a.proto == mark || a.proto == 0 && a.valid <= uint32(Lifetime/time.Second)
}

// isOurs reports whether this Host added an address.
func (w snapshot) isOurs(a observed) bool {
	_, added := w.added[a.key]
	return added && a.marked()
}

// makePlan compares the wanted addresses with the observed state. It is a pure function.
func makePlan(want []Address, w snapshot) plan {
	var p plan
	names := w.names()
	wanted := p.resolve(want, w.links)
	staying := map[netip.Addr][]observed{}
	for _, a := range w.have {
		target, ok := wanted[a.key]
		upToDate := ok && a.matches(target, names[a.index])
		if w.isOurs(a) && !upToDate {
			p.remove = append(p.remove, change{address: w.added[a.key], key: a.key, flags: a.flags})
		} else {
			staying[a.prefix.Addr()] = append(staying[a.prefix.Addr()], a)
		}
	}
	others := w.routedByOthers()
	for _, c := range p.wanted {
		p.consider(w.withFlags(c, others), w, staying[c.key.prefix.Addr()])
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

// consider adds a wanted address to the plan, unless it exists or another program's address is in its place. staying
// are the observed addresses with the same IP that the plan does not remove.
//
// An IPv6 address that failed duplicate address detection will never be used. It is replaced.
func (p *plan) consider(c change, w snapshot, staying []observed) {
	for _, a := range staying {
		if a.index != c.key.index {
			continue
		}
		if w.isOurs(a) && a.key == c.key {
			return
		}
		switch {
		case a.flags&unix.IFA_F_DADFAILED != 0:
			p.remove = append(p.remove, change{address: c.address, key: a.key, flags: a.flags})
		case a.inPlaceOf(c.key):
			return
		}
	}
	p.add = append(p.add, c)
}

// inPlaceOf reports whether an address prevents the kernel from adding another. An interface can have an IPv6 address
// only once, whatever its prefix length.
func (a observed) inPlaceOf(k key) bool {
	return a.key == k || a.index == k.index && a.prefix.Addr() == k.prefix.Addr() && k.prefix.Addr().Is6()
}

// routedByOthers returns the IPv6 subnets whose connected route belongs to another program's address, without the host
// part. The routes of addresses that any vipd added disappear with them.
func (w snapshot) routedByOthers() map[key]bool {
	others := map[key]bool{}
	for _, a := range w.have {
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
// has stopped. It gets a connected route unless another program's address on the interface already has that route, which
// would otherwise inherit the finite lifetime. Routes on a macvlan get a high metric, so that the host's own connections
// use the parent interface.
func (w snapshot) withFlags(c change, routedByOthers map[key]bool) change {
	k := c.key
	c.flags = 0
	c.metric = 0
	if w.links[c.address.Interface].Parent != 0 {
		c.metric = fallbackMetric
	}
	if k.prefix.Addr().Is6() {
		c.flags = unix.IFA_F_NODAD
		if !c.address.Peer.IsValid() && (k.prefix.IsSingleIP() || routedByOthers[key{k.index, k.prefix.Masked()}]) {
			c.flags |= unix.IFA_F_NOPREFIXROUTE
		}
	}
	if c.address.NoPrefixRoute {
		c.flags |= unix.IFA_F_NOPREFIXROUTE
	}
	return c
}

func (w snapshot) names() map[uint32]string {
	names := map[uint32]string{}
	for _, l := range w.links {
		names[uint32(l.Index)] = l.Name
	}
	return names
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
