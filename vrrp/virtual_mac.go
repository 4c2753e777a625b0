package vrrp

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/vishvananda/netlink"

	"vipd/vip"
)

// ErrForeign means that another program's interface has the name of a virtual router's interface.
var ErrForeign = errors.New("another program has an interface of that name")

// VirtualMAC is the interface that gives a virtual router its MAC address: a macvlan on the parent interface, in the
// parent's VRF. It exists only while the router is master. Otherwise frames that the interface sends by itself, such
// as multicast reports, would make the switches deliver the router's traffic here.
type VirtualMAC struct {
	Parent string // the interface below it
	VRID   uint8
	IPv6   bool
	Name   string // if empty, vrrp.VRID or vrrp6.VRID, as with keepalived
}

// MAC returns the address that the protocol assigns (RFC 9568 section 7.3).
func (v VirtualMAC) MAC() net.HardwareAddr {
	family := byte(1)
	if v.IPv6 {
		family = 2
	}
	return net.HardwareAddr{0x00, 0x00, 0x5e, 0x00, family, v.VRID}
}

// IsVirtualMAC reports whether an address is one that the protocol assigns.
func IsVirtualMAC(mac net.HardwareAddr) bool {
	return len(mac) == 6 && bytes.Equal(mac, VirtualMAC{IPv6: mac[4] == 2, VRID: mac[5]}.MAC())
}

// LinkName returns the interface's name.
func (v VirtualMAC) LinkName() string {
	switch {
	case v.Name != "":
		return v.Name
	case v.IPv6:
		return fmt.Sprintf("vrrp6.%d", v.VRID)
	}
	return fmt.Sprintf("vrrp.%d", v.VRID)
}

// linkGroup is the link group that marks vipd's interfaces. A network namespace has one vipd, so a new process finds
// those of any predecessor. Unlike an alias, the group is set atomically with the creation of the interface.
const linkGroup = 'v'<<24 | 'i'<<16 | 'p'<<8 | 'd'

// Create creates the interface and brings it up. It changes nothing if the interface is already as it should be. The
// error wraps ErrForeign if another program's interface has the name.
func (v VirtualMAC) Create() error {
	link, err := v.find()
	if err != nil {
		return err
	}
	if err := v.create(link); err != nil {
		return fmt.Errorf("create interface %s on %s: %w", v.LinkName(), v.Parent, err)
	}
	return nil
}

func (v VirtualMAC) create(link netlink.Link) error {
	parent, err := netlink.LinkByName(v.Parent)
	if err != nil {
		return err
	}
	vrf, err := vrfOf(parent)
	if err != nil {
		return err
	}
	if link != nil {
		a := link.Attrs()
		placed := a.ParentIndex == parent.Attrs().Index && a.MasterIndex == vrf
		if placed && bytes.Equal(a.HardwareAddr, v.MAC()) && a.Flags&net.FlagUp != 0 {
			return nil
		}
		if err := remove(link); err != nil {
			return err
		}
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = v.LinkName()
	attrs.ParentIndex = parent.Attrs().Index
	attrs.MasterIndex = vrf // a macvlan does not inherit the VRF, so its traffic would use the main routing table
	attrs.HardwareAddr = v.MAC()
	attrs.Group = linkGroup
	// In private mode, the virtual routers of one host cannot reach each other, which they do not need.
	if err := netlink.LinkAdd(&netlink.Macvlan{LinkAttrs: attrs, Mode: netlink.MACVLAN_MODE_PRIVATE}); err != nil {
		return err
	}
	if link, err = netlink.LinkByName(attrs.Name); err != nil {
		return err
	}
	if err := errors.Join(v.configure(), restrictARP(link, parent)); err != nil {
		return err
	}
	return netlink.LinkSetUp(link)
}

// vrfOf returns the index of the VRF that an interface belongs to, or 0 if there is none.
func vrfOf(link netlink.Link) (int, error) {
	index := link.Attrs().MasterIndex
	if index == 0 {
		return 0, nil
	}
	master, err := netlink.LinkByIndex(index)
	if err != nil {
		return 0, fmt.Errorf("find the master device of %s: %w", link.Attrs().Name, err)
	}
	if master.Type() != "vrf" {
		return 0, nil
	}
	return index, nil
}

const sysctls = "/proc/sys/net"

// configure disables automatic addresses: a link-local address derived from the virtual MAC would be the same on every
// router.
func (v VirtualMAC) configure() error {
	name := v.LinkName()
	for _, s := range []struct{ setting, value string }{
		{"ipv6/conf/" + name + "/addr_gen_mode", "1"},
		{"ipv6/conf/" + name + "/accept_ra", "0"},
		{"ipv4/conf/" + name + "/arp_ignore", "1"},
		{"ipv4/conf/" + name + "/arp_filter", "0"}, // The route to a neighbour leads through the parent.
		{"ipv4/conf/" + name + "/rp_filter", reversePath()},
	} {
		path := filepath.Join(sysctls, s.setting)
		value, err := os.ReadFile(path)
		if err == nil && strings.TrimSpace(string(value)) != s.value {
			err = os.WriteFile(path, []byte(s.value), 0)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) { // without IPv6, the kernel lacks its settings
			return err
		}
	}
	return nil
}

// RestoreSettings corrects the sysctls of the interface and of its parent. udev applies the host's defaults to every new interface,
// and so does `sysctl --system`.
func (v VirtualMAC) RestoreSettings() error {
	if err := errors.Join(v.configure(), raiseARP(v.Parent)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("restore the settings of %s: %w", v.LinkName(), err)
	}
	return nil
}

// reversePath returns the rp_filter setting for a virtual MAC interface. Replies to a neighbour leave through the
// parent, so the strict filter (1) would drop the neighbour's packets as spoofed. The kernel applies the larger of this
// value and conf/all. So if conf/all filters, the most permissive choice is loose (2), although that drops everything
// until the interface has an address.
func reversePath() string {
	all, err := os.ReadFile(filepath.Join(sysctls, "ipv4/conf/all/rp_filter"))
	if err != nil || strings.TrimSpace(string(all)) == "0" {
		return "0"
	}
	return "2"
}

// Remove removes the interface, unless it is another program's.
func (v VirtualMAC) Remove() error {
	link, err := v.find()
	if errors.Is(err, ErrForeign) {
		return nil
	}
	if err != nil || link == nil {
		return err
	}
	return remove(link)
}

// CheckName returns an error that wraps ErrForeign if another program's interface has the name.
func (v VirtualMAC) CheckName() error {
	if _, err := v.find(); errors.Is(err, ErrForeign) {
		return err
	}
	return nil
}

// find returns the interface, or nil if there is none. ErrForeign means that it is another program's.
func (v VirtualMAC) find() (netlink.Link, error) {
	link, err := netlink.LinkByName(v.LinkName())
	switch {
	case errors.As(err, new(netlink.LinkNotFoundError)):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("find interface %s: %w", v.LinkName(), err)
	case link.Attrs().Group != linkGroup:
		return nil, fmt.Errorf("create %[1]s on %[2]s: %[3]w; if a killed keepalived left it, run `ip link delete %[1]s`",
			v.LinkName(), v.Parent, ErrForeign)
	}
	return link, nil
}

// RemoveVMACs removes all interfaces that a killed process may have left, and returns their names.
func RemoveVMACs() ([]string, error) {
	links, err := virtualMACs()
	var removed []string
	for _, link := range links {
		if removeErr := remove(link); removeErr != nil {
			err = errors.Join(err, removeErr)
			continue
		}
		removed = append(removed, link.Attrs().Name)
	}
	return removed, err
}

// virtualMACs lists vipd's interfaces.
func virtualMACs() (own []netlink.Link, err error) {
	links, err := vip.ConsistentList(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	for _, link := range links {
		if link.Attrs().Group == linkGroup && link.Type() == "macvlan" {
			own = append(own, link)
		}
	}
	return own, nil
}

func remove(link netlink.Link) error {
	if err := errors.Join(netlink.LinkDel(link), restoreARP(link)); err != nil {
		return fmt.Errorf("remove interface %s: %w", link.Attrs().Name, err)
	}
	return nil
}
