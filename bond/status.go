package bond

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// Status is the state of a bond, a team device or a plain interface at one moment.
type Status struct {
	Name   string `json:"name"`
	Exists bool   `json:"exists"`
	Kind   string `json:"kind,omitempty"` // bond, team, other kinds of links; empty for hardware
	Ours   bool   `json:"ours,omitempty"` // a bond that this package created
	// Lower is the lowest link below a VLAN, macvlan or similar link. It is empty for others.
	Lower string `json:"lower,omitempty"`
	// Ports lists the ports of a bridge, and Uplinks those that lead out of the host. Both are sorted.
	Ports   []string `json:"-"`
	Uplinks []string `json:"uplinks,omitempty"`
	Up      bool     `json:"up"` // administratively
	// Carrier is true if the kernel considers the link able to pass frames.
	Carrier bool   `json:"carrier"`
	MAC     string `json:"mac,omitempty"`
	MTU     int    `json:"mtu,omitempty"`
	// Mode, Monitor and the following fields are for bonds only. Monitor is miimon, arp_interval or none. Interval is
	// in milliseconds.
	Mode        string         `json:"mode,omitempty"`
	Monitor     string         `json:"monitor,omitempty"`
	Interval    int            `json:"interval_ms,omitempty"`
	ARPTargets  string         `json:"arp_ip_targets,omitempty"`
	ARPValidate string         `json:"arp_validate,omitempty"`
	MinLinks    int            `json:"min_links,omitempty"`
	Active      string         `json:"active_member,omitempty"`
	Primary     string         `json:"primary,omitempty"`
	LACP        *LACPBond      `json:"lacp,omitempty"`
	Members     []MemberStatus `json:"members,omitempty"`
}

// LACPBond is the result of the 802.3ad negotiation for the bond (IEEE 802.1AX).
type LACPBond struct {
	Aggregator int    `json:"aggregator"` // ID of the active aggregator
	Ports      int    `json:"ports"`      // number of ports in that aggregator
	ActorKey   int    `json:"actor_key"`
	PartnerKey int    `json:"partner_key"`
	PartnerMAC string `json:"partner_mac"` // zeros: no partner
}

// MemberStatus is one member of a bond or port of a team.
type MemberStatus struct {
	Name    string `json:"name"`
	Up      bool   `json:"up"`
	Carrier bool   `json:"carrier"`
	// Link is the monitor's result: up, fail (during down_delay), down, or back (during up_delay). Without a monitor it
	// is always up. It is empty for team ports.
	Link     string      `json:"link,omitempty"`
	Active   bool        `json:"active"`   // carries traffic, according to the mode
	Failures int         `json:"failures"` // link failures since the member joined
	PermMAC  string      `json:"perm_mac,omitempty"`
	Speed    int         `json:"speed_mbit,omitempty"` // 0: unknown
	Duplex   string      `json:"duplex,omitempty"`     // full or half
	LACP     *LACPMember `json:"lacp,omitempty"`
}

// LACPMember is the result of the 802.3ad negotiation for one member.
type LACPMember struct {
	Aggregator   int    `json:"aggregator"`
	Actor        string `json:"actor_state"` // the port's state here, such as "active, in sync", and at the switch
	Partner      string `json:"partner_state"`
	PartnerMAC   string `json:"partner_mac,omitempty"`
	ActorChurn   string `json:"actor_churn,omitempty"` // none, monitoring, churned
	PartnerChurn string `json:"partner_churn,omitempty"`
}

var portStates = []string{
	"active", "short timeout", "aggregating", "in sync", "collecting", "distributing", "defaulted", "expired",
}

// portState names the set bits of the state octet of LACP (IEEE 802.1AX, 6.4.2.3).
func portState(octet int) string {
	var set []string
	for bit, name := range portStates {
		if octet&(1<<bit) != 0 {
			set = append(set, name)
		}
	}
	return strings.Join(set, ", ")
}

const noMAC = "00:00:00:00:00:00"

var linkStates = []string{"up", "fail", "down", "back"} // BOND_LINK_*, linux/if_bonding.h

// readStatus reads the state of a bond, a team or any other link. A missing link is no error.
func readStatus(name string) (Status, error) {
	all, err := ReadAll(name)
	return all[name], err
}

// ReadAll returns the status of the named links, the links below them, and every bond and team, indexed by name.
func ReadAll(names ...string) (map[string]Status, error) {
	all, err := links()
	if err != nil {
		return nil, fmt.Errorf("read status of links: %w", err)
	}
	for _, l := range all {
		if hasMembers(l.Kind) {
			names = append(names, l.Name)
		}
	}
	found := make(map[string]Status, len(names))
	for len(names) > 0 {
		name := names[0]
		names = names[1:]
		if _, read := found[name]; read {
			continue
		}
		s, err := statusOf(name, all)
		if err != nil {
			return nil, err
		}
		found[name] = s
		names = append(names, s.next()...)
	}
	return found, nil
}

// statusOf combines the information from netlink with that from other sources.
func statusOf(name string, all linkTable) (Status, error) {
	s := statusFrom(name, all)
	switch s.Kind {
	case "bond":
		text, err := readProc(all.named(name).Name)
		if err != nil {
			return Status{}, fmt.Errorf("read status of %s: %w", name, err)
		}
		addProc(&s, text)
	case "team":
		if err := addTeam(&s, all); err != nil {
			return Status{}, fmt.Errorf("read status of %s: %w", name, err)
		}
	}
	return s, nil
}

// statusFrom returns netlink's information about one link and its members.
func statusFrom(name string, all linkTable) Status {
	self := all.named(name)
	if !self.exists() {
		return Status{Name: name}
	}
	s := Status{
		Name:    name,
		Exists:  true,
		Kind:    self.Kind,
		Ours:    self.Kind == "bond" && self.Ours,
		Lower:   lowest(self, all),
		Up:      self.Up,
		Carrier: self.Carrier,
		MAC:     self.MAC,
		MTU:     self.MTU,
	}
	if s.Kind == "bridge" {
		s.addPorts(self, all)
	}
	if !hasMembers(s.Kind) {
		return s
	}
	if s.Kind == "bond" {
		s.addBond(self, all)
	}
	for _, l := range all {
		if l.master == self.Index {
			s.Members = append(s.Members, s.memberStatus(l))
		}
	}
	slices.SortFunc(s.Members, func(a, b MemberStatus) int { return strings.Compare(a.Name, b.Name) })
	return s
}

func (s *Status) addBond(self Link, all linkTable) {
	get := func(key string) int { return self.bond.Number(findOption(key).attr) }
	s.Mode = findOption("mode").decode(self.bond, nil)
	s.Active = all.nameOf(self.bond.Number(bondActiveMember))
	s.Primary = all.nameOf(get("primary"))
	s.MinLinks = get("min_links")
	s.Monitor = "none"
	if n := get("miimon"); n > 0 {
		s.Monitor = "miimon"
		s.Interval = n
	}
	if n := get("arp_interval"); n > 0 {
		s.Monitor = "arp_interval"
		s.Interval = n
		s.ARPValidate = findOption("arp_validate").decode(self.bond, nil)
		s.ARPTargets = decodeTargets(self.bond[findOption("arp_ip_targets").attr])
	}
	info, err := vip.ParseAttributes(self.bond[bondADInfo])
	if s.Mode == lacpMode && err == nil && len(info) > 0 {
		s.LACP = &LACPBond{
			Aggregator: info.Number(unix.IFLA_BOND_AD_INFO_AGGREGATOR),
			Ports:      info.Number(unix.IFLA_BOND_AD_INFO_NUM_PORTS),
			ActorKey:   info.Number(unix.IFLA_BOND_AD_INFO_ACTOR_KEY),
			PartnerKey: info.Number(unix.IFLA_BOND_AD_INFO_PARTNER_KEY),
			PartnerMAC: info.MAC(unix.IFLA_BOND_AD_INFO_PARTNER_MAC),
		}
	}
}

func (s *Status) memberStatus(l Link) MemberStatus {
	m := MemberStatus{Name: l.Name, Up: l.Up, Carrier: l.Carrier, PermMAC: l.PermMAC}
	if l.member == nil {
		return m
	}
	m.Active = l.member.Number(memberState) == 0
	m.Failures = l.member.Number(memberFailures)
	if state := l.member.Number(memberMII); state < len(linkStates) {
		m.Link = linkStates[state]
	}
	if s.Mode == lacpMode {
		m.LACP = &LACPMember{
			Aggregator: l.member.Number(memberAggregate),
			Actor:      portState(l.member.Number(memberActor)),
			Partner:    portState(l.member.Number(memberPartner)),
		}
	}
	return m
}

// hasMembers reports whether links of a kind aggregate other links.
func hasMembers(kind string) bool { return kind == "bond" || kind == "team" }

// LinkFilter reports whether a change of a link is relevant. bundled is true for a bond, a team, or a member of one.
type LinkFilter = func(link string, bundled bool) bool

// ReadFunc reads the links, and returns how long to wait for a notification before reading them again.
type ReadFunc = func() (again time.Duration, err error)

// Watch calls read at the start, after each change of a link that concerns accepts, and whenever the duration that
// read returned has passed. Polling is necessary because the kernel does not report changes of LACP churn, counters or
// speed. Watch returns ctx's error when ctx is done.
func Watch(ctx context.Context, concerns LinkFilter, read ReadFunc) error {
	return vip.WatchNetlink(ctx, []uint{unix.RTNLGRP_LINK}, func(m syscall.NetlinkMessage) bool {
		l, err := vip.ParseLink(m.Data)
		bundled := hasMembers(l.Kind()) || hasMembers(l.Info.Text(nl.IFLA_INFO_SLAVE_KIND))
		return err != nil || slices.ContainsFunc(l.Names(), func(name string) bool { return concerns(name, bundled) })
	}, read)
}

// member returns the member with the given name, or nil.
func (s *Status) member(member string) *MemberStatus {
	for i := range s.Members {
		if s.Members[i].Name == member {
			return &s.Members[i]
		}
	}
	return nil
}
