package bond

import (
	"fmt"
	"maps"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// Attributes of linux/if_link.h.
const (
	bondActiveMember = 2
	bondADInfo       = 23

	memberState     = 1
	memberMII       = 2
	memberFailures  = 3
	memberPermMAC   = 4
	memberAggregate = 6
	memberActor     = 7
	memberPartner   = 8
	memberPrio      = 9
)

// ownerAlias is the interface alias that identifies a bond as created by vipd. It outlives the daemon.
const ownerAlias = "vipd"

// stacked lists the kinds of link that sit on top of another link.
var stacked = []string{"vlan", "macvlan", "macvtap", "ipvlan", "ipvtap"}

// Link is one network interface.
type Link struct {
	Name      string
	Index     int
	Kind      string // "" for hardware
	Ours      bool   // a bond that this package created
	Up        bool   // administratively
	Carrier   bool
	MTU       int
	MAC       string
	PermMAC   string
	Master    string          // the bond, bridge or team that it is a member of
	Uppers    []string        // VLANs and similar links on top of it
	Prio      string          // of a bond's member, a number; "" if the kernel does not support it
	Addresses []netlink.Addr  // set only for the links passed to observe, and without those that the kernel generates
	Routes    []netlink.Route // likewise
	// SharedRoutes lead through this link and others, and so cannot move with it.
	SharedRoutes []netlink.Route

	names         []string       // Name and the alternative names
	master, lower int            // the indices of Master, and of the link below a VLAN or similar link
	bond, member  vip.Attributes // the driver's data about a bond, and about a member of one
}

// exists reports whether there is such a link.
func (l Link) exists() bool { return l.Name != "" }

// inUse reports whether the host would lose addresses or routes if the link went down. Link-local ones do not count, because network
// managers give them to idle links too.
func (l Link) inUse() bool {
	return slices.ContainsFunc(l.Addresses, func(a netlink.Addr) bool { return !a.IP.IsLinkLocalUnicast() }) ||
		slices.ContainsFunc(l.Routes, func(r netlink.Route) bool { return !r.Dst.IP.IsLinkLocalUnicast() })
}

// linkTable contains the links of a network namespace by index.
type linkTable map[int]Link

// named returns the link with a name or alternative name, or the zero Link.
func (t linkTable) named(name string) Link {
	for _, l := range t {
		if l.Name == name || slices.Contains(l.names, name) {
			return l
		}
	}
	return Link{}
}

func (t linkTable) nameOf(index int) string { return t[index].Name }

// links reads every link in this namespace, without addresses and routes.
func links() (linkTable, error) {
	found, err := new(vip.Netlink).Links()
	if err != nil {
		return nil, err
	}
	all := linkTable{}
	for _, l := range found {
		link, err := newLink(l)
		if err != nil {
			return nil, fmt.Errorf("list links: %w", err)
		}
		all[l.Index] = link
	}
	for index, l := range all {
		l.Master = all[l.master].Name
		for _, upper := range all {
			if upper.lower == index {
				l.Uppers = append(l.Uppers, upper.Name)
			}
		}
		slices.Sort(l.Uppers)
		all[index] = l
	}
	return all, nil
}

// newLink extracts a Link from its netlink attributes. The fields that refer to other links by name are left empty.
func newLink(a vip.Link) (l Link, err error) {
	l = Link{
		Name:    a.Name(),
		Index:   a.Index,
		Kind:    a.Kind(),
		Ours:    a.Text(unix.IFLA_IFALIAS) == ownerAlias,
		Up:      a.Flags&unix.IFF_UP != 0,
		Carrier: a.Number(unix.IFLA_CARRIER) == 1,
		MTU:     a.Number(unix.IFLA_MTU),
		MAC:     a.MAC(unix.IFLA_ADDRESS),
		PermMAC: a.MAC(unix.IFLA_PERM_ADDRESS),
		names:   a.Names(),
		master:  a.Number(unix.IFLA_MASTER),
	}
	// The index of a link in another namespace may be that of an unrelated link here.
	if slices.Contains(stacked, l.Kind) && a.Attributes[unix.IFLA_LINK_NETNSID] == nil {
		l.lower = a.Number(unix.IFLA_LINK)
	}
	if l.Kind == "bond" {
		l.bond, err = vip.ParseAttributes(a.Info[nl.IFLA_INFO_DATA])
	}
	if a.Info.Text(nl.IFLA_INFO_SLAVE_KIND) == "bond" && err == nil {
		l.member, err = vip.ParseAttributes(a.Info[nl.IFLA_INFO_SLAVE_DATA])
	}
	if l.member[memberPermMAC] != nil {
		l.PermMAC = l.member.MAC(memberPermMAC)
	}
	if _, ok := l.member[memberPrio]; ok {
		l.Prio = fmt.Sprint(int32(l.member.Number(memberPrio)))
	}
	return l, err
}

// Actual is the observed state of one bond and the interfaces around it.
type Actual struct {
	Link    Link // the one with the bond's name, whatever its kind; zero if there is none
	Options map[string]string
	Members []string // in the order in which they joined
	Uppers  []Link   // VLANs and similar links on top of the bond
	// Links contains the members and the other requested links, if they exist.
	Links map[string]Link

	former inheritance // what the bond had before the host was booted, if it is about to be created
}

// routeText describes a route without its link, in the format of "ip route".
func routeText(r netlink.Route) string {
	s := "default"
	if !isDefault(r) {
		s = r.Dst.String()
	}
	if r.Gw != nil {
		s += " via " + r.Gw.String()
	}
	if r.Priority != 0 {
		s += fmt.Sprintf(" metric %d", r.Priority)
	}
	if r.Table != unix.RT_TABLE_MAIN {
		s += fmt.Sprintf(" table %d", r.Table)
	}
	return s
}

func isDefault(r netlink.Route) bool {
	bits, _ := r.Dst.Mask.Size()
	return bits == 0
}

// observe reads the bond called name and the links in others, usually its configured members. Missing links are no
// error.
func observe(name string, others ...string) (Actual, error) {
	all, err := links()
	if err != nil {
		return Actual{}, fmt.Errorf("observe %s: %w", name, err)
	}
	bond := all.named(name)
	actual := Actual{Options: map[string]string{}, Links: map[string]Link{}}
	for _, index := range slices.Sorted(maps.Keys(all)) {
		l := all[index]
		isMember := bond.exists() && l.master == bond.Index
		isUpper := slices.Contains(bond.Uppers, l.Name)
		isRequested := l.Name == name || slices.Contains(others, l.Name)
		if !isMember && !isUpper && !isRequested {
			continue
		}
		if err := l.readAddresses(); err != nil {
			return Actual{}, fmt.Errorf("observe %s: %w", name, err)
		}
		switch {
		case l.Name == name:
			actual.Link = l
		case isUpper:
			actual.Uppers = append(actual.Uppers, l)
		case isMember:
			actual.Members = append(actual.Members, l.Name)
		}
		if isMember || slices.Contains(others, l.Name) {
			actual.Links[l.Name] = l
		}
	}
	for _, o := range options {
		// The kernel omits options without a value.
		_, reported := bond.bond[o.attr]
		mayBeOmitted := bond.bond != nil && o.unset == ""
		if reported || mayBeOmitted {
			actual.Options[o.key] = o.decode(bond.bond, all.nameOf)
		}
	}
	return actual, nil
}
