package bond

// The addresses, routes and MTU that a bond has taken over from its members are in no node file. At the next boot the bond exists before
// the program that configured them runs, so the Store has to bring them back.

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// inheritedFile is the name of the Store's file with an inheritance for each bond, by name.
const inheritedFile = "bond-addresses.json"

// inheritance lists the lasting settings that a bond has taken over.
type inheritance struct {
	Addresses    []netip.Prefix   `json:"addresses,omitempty"`
	PointToPoint []pointToPoint   `json:"point_to_point,omitempty"`
	Routes       []inheritedRoute `json:"routes,omitempty"`
	MTU          int              `json:"mtu,omitempty"` // 0 stands for the default
	// FirstMember supplies the bond's MAC address at a boot without that card.
	FirstMember card `json:"first_member,omitzero"`
	// Foreign says that another program had created the bond, and will probably do so again at the next boot.
	Foreign bool `json:"foreign,omitempty"`
}

// pointToPoint is an address with a peer. Hosting providers use those for a gateway outside the host's subnet.
type pointToPoint struct {
	Local netip.Prefix `json:"local"`
	Peer  netip.Prefix `json:"peer"`
}

// card is an interface and its permanent MAC address.
type card struct {
	Name string `json:"name"`
	MAC  string `json:"mac"`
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

// inheritanceOf returns the settings of some links that no DHCP server, router or daemon has handed out. If the configuration makes
// a leased address permanent, the routes of that lease last too.
func inheritanceOf(cfg Config, links ...Link) (all inheritance) {
	for _, l := range links {
		keepsLease := false
		for _, a := range l.Addresses {
			keepsLease = keepsLease || slices.Contains(cfg.Addresses, prefixOf(a.IPNet))
			switch {
			case hasLifetime(a) || a.IP.IsLinkLocalUnicast():
			case a.Peer != nil:
				all.PointToPoint = append(all.PointToPoint, pointToPoint{prefixOf(a.IPNet), prefixOf(a.Peer)})
			default:
				all.Addresses = append(all.Addresses, prefixOf(a.IPNet))
			}
		}
		for _, r := range l.Routes {
			if r.Protocol == unix.RTPROT_STATIC || r.Protocol == unix.RTPROT_BOOT || (r.Protocol == unix.RTPROT_DHCP && keepsLease) {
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
func (i inheritance) stillOn(bond Link, cfg Config) inheritance {
	has := inheritanceOf(cfg, bond)
	i.Addresses = slices.DeleteFunc(slices.Clone(i.Addresses), func(a netip.Prefix) bool { return !slices.Contains(has.Addresses, a) })
	i.PointToPoint = slices.DeleteFunc(slices.Clone(i.PointToPoint), func(a pointToPoint) bool { return !slices.Contains(has.PointToPoint, a) })
	i.Routes = slices.DeleteFunc(slices.Clone(i.Routes), func(r inheritedRoute) bool {
		isShared := slices.ContainsFunc(bond.SharedRoutes, func(shared netlink.Route) bool { return prefixOf(shared.Dst) == r.To })
		return !isShared && !slices.Contains(has.Routes, r)
	})
	return i
}

// with returns the addresses and routes of two inheritances, without what a bond's configuration lists or replaces.
func (i inheritance) with(more inheritance, cfg Config) (all inheritance) {
	for _, a := range slices.Concat(i.Addresses, more.Addresses) {
		if !slices.Contains(cfg.Addresses, a) && !slices.Contains(all.Addresses, a) {
			all.Addresses = append(all.Addresses, a)
		}
	}
	for _, a := range slices.Concat(i.PointToPoint, more.PointToPoint) {
		if !slices.Contains(all.PointToPoint, a) {
			all.PointToPoint = append(all.PointToPoint, a)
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

// next returns what a bond has inherited, given its state and the interfaces that have just joined it, as they were before.
func (i inheritance) next(cfg Config, actual Actual, joined []Link) inheritance {
	after := i.stillOn(actual.Link, cfg).with(inheritanceOf(cfg, joined...), cfg)
	if len(cfg.Members) == 0 {
		return after
	}
	if !actual.Link.Ours {
		after.Foreign = actual.Link.exists() || i.Foreign
		return after
	}
	if cfg.MTU == nil && actual.Link.MTU != defaultMTU {
		after.MTU = actual.Link.MTU
	}
	if first, exists := actual.Links[cfg.Members[0].Name]; exists {
		after.FirstMember = card{first.Name, cmp.Or(first.PermMAC, first.MAC)}
	} else if i.FirstMember.Name == cfg.Members[0].Name {
		after.FirstMember = i.FirstMember
	}
	return after
}

// addresses returns the inherited addresses in the kernel's form.
func (i inheritance) addresses() (all []netlink.Addr) {
	for _, a := range i.Addresses {
		all = append(all, netlink.Addr{IPNet: ipNet(a)})
	}
	for _, a := range i.PointToPoint {
		all = append(all, netlink.Addr{IPNet: ipNet(a.Local), Peer: ipNet(a.Peer)})
	}
	return all
}

// restore gives a new bond the MTU, addresses and routes. It goes on after an error, because the host needs whatever still fits.
func (i inheritance) restore(cfg Config) (err error) {
	bond := cfg.Name
	if i.MTU != 0 && cfg.MTU == nil {
		err = setMTU(bond, defaultMTU, i.MTU).apply()
	}
	for _, a := range i.addresses() {
		err = errors.Join(err, addAddress(bond, a).apply())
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
		actual, err := observe(c.Name, c.MemberNames()...)
		if err != nil {
			return err
		}
		joined := slices.DeleteFunc(slices.Clone(candidates), func(l Link) bool { return !slices.Contains(actual.Members, l.Name) })
		if kept := before[c.Name].next(c, actual, joined); !sameJSON(kept, inheritance{}) {
			after[c.Name] = kept
		}
	}
	if loadErr == nil && (len(before)+len(after) == 0 || sameJSON(before, after)) {
		return nil
	}
	return writeJSON(s.Dir, inheritedFile, after)
}
