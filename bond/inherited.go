package bond

// The addresses and routes that a bond has taken over from its members are in no node file. At the next boot the bond exists before
// the program that configured them runs, so the Store has to bring them back.

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// inheritedFile is the name of the Store's file with an inheritance for each bond, by name.
const inheritedFile = "bond-addresses.json"

// inheritance lists the lasting addresses and routes that a bond has taken over.
type inheritance struct {
	Addresses []netip.Prefix   `json:"addresses,omitempty"`
	Routes    []inheritedRoute `json:"routes,omitempty"`
}

type inheritedRoute struct {
	To     netip.Prefix `json:"to"`
	Via    netip.Addr   `json:"via,omitzero"`
	Source netip.Addr   `json:"source,omitzero"`
	Table  int          `json:"table"`
	Metric int          `json:"metric,omitempty"`
	MTU    int          `json:"mtu,omitempty"`
	OnLink bool         `json:"on_link,omitempty"`
}

// inheritanceOf returns the addresses and routes of some links that no DHCP server, router or daemon has handed out.
func inheritanceOf(links ...Link) (all inheritance) {
	for _, l := range links {
		for _, a := range l.Addresses {
			if !hasLifetime(a) && !a.IP.IsLinkLocalUnicast() && a.Peer == nil {
				all.Addresses = append(all.Addresses, prefixOf(a.IPNet))
			}
		}
		for _, r := range l.Routes {
			if r.Protocol == unix.RTPROT_STATIC || r.Protocol == unix.RTPROT_BOOT {
				all.Routes = append(all.Routes, inheritedRoute{
					To: prefixOf(r.Dst), Via: addrOf(r.Gw), Source: addrOf(r.Src),
					Table: r.Table, Metric: r.Priority, MTU: r.MTU, OnLink: r.Flags&unix.RTNH_F_ONLINK != 0,
				})
			}
		}
	}
	return all
}

// stillOn returns the part of an inheritance that a bond still has. An IPv6 route is shared if another program has added it to a
// member again.
func (i inheritance) stillOn(bond Link) inheritance {
	has := inheritanceOf(bond)
	i.Addresses = slices.DeleteFunc(slices.Clone(i.Addresses), func(a netip.Prefix) bool { return !slices.Contains(has.Addresses, a) })
	i.Routes = slices.DeleteFunc(slices.Clone(i.Routes), func(r inheritedRoute) bool {
		isShared := slices.ContainsFunc(bond.SharedRoutes, func(shared netlink.Route) bool { return prefixOf(shared.Dst) == r.To })
		return !isShared && !slices.Contains(has.Routes, r)
	})
	return i
}

// with returns the union of two inheritances, without what a bond's configuration lists or replaces.
func (i inheritance) with(more inheritance, cfg Config) (all inheritance) {
	for _, a := range slices.Concat(i.Addresses, more.Addresses) {
		if !slices.Contains(cfg.Addresses, a) && !slices.Contains(all.Addresses, a) {
			all.Addresses = append(all.Addresses, a)
		}
	}
	for _, r := range slices.Concat(i.Routes, more.Routes) {
		gateway := cfg.Gateway
		if r.To.Addr().Is6() {
			gateway = cfg.Gateway6
		}
		isReplaced := r.To.Bits() == 0 && r.Table == unix.RT_TABLE_MAIN && gateway.IsValid()
		if !isReplaced && !slices.Contains(all.Routes, r) {
			all.Routes = append(all.Routes, r)
		}
	}
	return all
}

// restore adds the addresses and routes to a bond. It goes on after an error, because the host needs whatever still fits.
func (i inheritance) restore(bond string) (err error) {
	for _, a := range i.Addresses {
		err = errors.Join(err, addAddress(bond, netlink.Addr{IPNet: ipNet(a)}).apply())
	}
	for _, r := range i.Routes {
		route := netlink.Route{
			Dst: ipNet(r.To), Gw: r.Via.AsSlice(), Src: r.Source.AsSlice(),
			Table: r.Table, Priority: r.Metric, MTU: r.MTU, Protocol: unix.RTPROT_STATIC,
		}
		if r.OnLink {
			route.Flags = unix.RTNH_F_ONLINK
		}
		if !r.Via.IsValid() {
			route.Scope = netlink.SCOPE_LINK
		}
		err = errors.Join(err, addRoute(bond, route).apply())
	}
	return err
}

func addrOf(ip net.IP) netip.Addr {
	address, _ := netip.AddrFromSlice(ip)
	return address.Unmap()
}

func prefixOf(n *net.IPNet) netip.Prefix {
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addrOf(n.IP), bits)
}

// inherited returns the stored inheritances.
func (s Store) inherited() (map[string]inheritance, error) {
	return readJSON[map[string]inheritance](s.Dir, inheritedFile)
}

// setInherited stores what the bonds have inherited. candidates are the interfaces that were about to join, as they were then.
func (s Store) setInherited(configs []Config, candidates []Link) error {
	before, loadErr := s.inherited()
	after := map[string]inheritance{}
	for _, c := range configs {
		actual, err := observe(c.Name)
		if err != nil {
			return err
		}
		joined := slices.DeleteFunc(slices.Clone(candidates), func(l Link) bool { return !slices.Contains(actual.Members, l.Name) })
		if kept := before[c.Name].stillOn(actual.Link).with(inheritanceOf(joined...), c); len(kept.Addresses)+len(kept.Routes) > 0 {
			after[c.Name] = kept
		}
	}
	if loadErr == nil && (len(before)+len(after) == 0 || sameJSON(before, after)) {
		return nil
	}
	return writeJSON(s.Dir, inheritedFile, after)
}
