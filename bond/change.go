package bond

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip"
	"vipd/vip/announce"
)

// Change is one step of a plan, paired with the step that undoes it.
type Change struct {
	step
	undo step // undo.apply is nil if there is nothing to undo
}

// step is one atomic operation on the host: if it fails, nothing has changed.
type step struct {
	text  string
	apply func() error
}

func (s step) String() string { return s.text }

func (c Change) inverse() Change { return Change{step: c.undo, undo: c.step} }

// createBond creates a bond with a MAC address, which may be nil. Without one, the first member and udev race to supply it.
func createBond(name, mode string, mac net.HardwareAddr) Change {
	remove := func() error { return onLink(name, netlink.LinkDel) }
	create := func() error {
		wasLoaded := driverIsLoaded()
		err := createLink(name, mode, mac)
		if errors.Is(err, unix.EEXIST) && !wasLoaded && driverIsLoaded() {
			// The request has loaded the driver, which creates bond0 by itself unless max_bonds is 0.
			if err = remove(); err == nil {
				err = createLink(name, mode, mac)
			}
		}
		if err != nil {
			return err
		}
		if err := onLink(name, func(l netlink.Link) error { return netlink.LinkSetAlias(l, ownerAlias) }); err != nil {
			return errors.Join(err, remove())
		}
		return nil
	}
	return Change{
		step{fmt.Sprintf("create bond %s, mode %s", name, mode), create},
		step{"delete bond " + name, remove},
	}
}

func driverIsLoaded() bool {
	_, err := os.Stat("/sys/module/bonding")
	return err == nil
}

// setting returns a Change that calls set with the new value of a link's setting, and with the old value to undo it.
func setting[T any](key, link string, from, to T, set func(T) error) Change {
	transition := func(from, to T) step {
		text := fmt.Sprintf("set %s of %s from %s to %s", key, link, orNone(fmt.Sprint(from)), orNone(fmt.Sprint(to)))
		return step{text, func() error { return set(to) }}
	}
	return Change{transition(from, to), transition(to, from)}
}

func setOption(bond, key, from, to string) Change {
	return setting(key, bond, from, to, func(value string) error {
		option, err := findOption(key).encode(value, indexOf)
		if err != nil {
			return err
		}
		return setLinkInfo(bond, nl.IFLA_INFO_KIND, nl.IFLA_INFO_DATA, option)
	})
}

func setPrio(member string, from, to int) Change {
	return setting("prio", member, from, to, func(prio int) error {
		attribute := nl.NewRtAttr(memberPrio, nl.Uint32Attr(uint32(int32(prio))))
		return setLinkInfo(member, nl.IFLA_INFO_SLAVE_KIND, nl.IFLA_INFO_SLAVE_DATA, attribute)
	})
}

func setMTU(link string, from, to int) Change {
	return setting("mtu", link, from, to, func(mtu int) error {
		return onLink(link, func(l netlink.Link) error { return netlink.LinkSetMTU(l, mtu) })
	})
}

func addMember(bond, member string) Change {
	add := func() error {
		index, err := indexOf(bond)
		if err != nil {
			return err
		}
		return onLink(member, func(l netlink.Link) error { return netlink.LinkSetMasterByIndex(l, index) })
	}
	remove := func() error { return onLink(member, netlink.LinkSetNoMaster) }
	return Change{
		step{fmt.Sprintf("add member %s to %s", member, bond), add},
		step{fmt.Sprintf("remove member %s from %s", member, bond), remove},
	}
}

func setUp(link string) Change {
	return Change{
		step{"bring " + link + " up", func() error { return onLink(link, netlink.LinkSetUp) }},
		step{"bring " + link + " down", func() error { return onLink(link, netlink.LinkSetDown) }},
	}
}

// keepMAC restores a bond's earlier MAC address. The change is its own inverse.
func keepMAC(link, mac string) Change {
	keep := step{fmt.Sprintf("keep MAC address %s on %s", mac, link), func() error {
		address, err := net.ParseMAC(mac)
		if err != nil {
			return err
		}
		return onLink(link, func(l netlink.Link) error { return netlink.LinkSetHardwareAddr(l, address) })
	}}
	return Change{keep, keep}
}

func addAddress(link string, address netlink.Addr) Change {
	add := func() error {
		a := address
		a.Flags &^= unix.IFA_F_TENTATIVE | unix.IFA_F_PERMANENT | unix.IFA_F_SECONDARY | unix.IFA_F_DADFAILED
		if a.IP.To4() == nil {
			a.Flags |= unix.IFA_F_NODAD // This host already had the address, or the configuration requires it.
		}
		if !strings.HasPrefix(a.Label, link) {
			a.Label = "" // The label names the link that the address came from.
		}
		return onLink(link, func(l netlink.Link) error { return ignore(unix.EEXIST, netlink.AddrAdd(l, &a)) })
	}
	remove := func() error {
		a := netlink.Addr{IPNet: address.IPNet, Peer: address.Peer}
		return onLink(link, func(l netlink.Link) error { return ignore(unix.EADDRNOTAVAIL, netlink.AddrDel(l, &a)) })
	}
	return Change{
		step{fmt.Sprintf("add address %s to %s", address.IPNet, link), add},
		step{fmt.Sprintf("remove address %s from %s", address.IPNet, link), remove},
	}
}

// makePermanent removes the lifetime of an address that a link already has.
func makePermanent(link string, address netlink.Addr) Change {
	replace := func(a netlink.Addr) func() error {
		return func() error { return onLink(link, func(l netlink.Link) error { return netlink.AddrReplace(l, &a) }) }
	}
	return Change{
		step{fmt.Sprintf("make address %s on %s permanent", address.IPNet, link), replace(withoutLifetime(address))},
		step{fmt.Sprintf("restore the lifetime of address %s on %s", address.IPNet, link), replace(address)},
	}
}

func addRoute(link string, route netlink.Route) Change {
	onRoute := func(change func(*netlink.Route) error) error {
		index, err := indexOf(link)
		if err != nil {
			return err
		}
		r := route
		r.LinkIndex = index
		r.Flags &= unix.RTNH_F_ONLINK
		return change(&r)
	}
	text := routeText(route) + " dev " + link
	return Change{
		step{"add route " + text, func() error { return ignore(unix.EEXIST, onRoute(netlink.RouteAppend)) }},
		step{"remove route " + text, func() error { return ignore(unix.ESRCH, onRoute(netlink.RouteDel)) }},
	}
}

func onLink(name string, do func(netlink.Link) error) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	return do(link)
}

func indexOf(name string) (int, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return 0, fmt.Errorf("find %s: %w", name, err)
	}
	return link.Attrs().Index, nil
}

// ignore returns nil if err is the expected error, and err otherwise.
func ignore(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}

func orNone(value string) string {
	if value == "" {
		return "none"
	}
	return value
}

const (
	awaitTimeout  = 5 * time.Second
	awaitInterval = 10 * time.Millisecond
)

// await calls done until it returns true or an error. It gives up without an error after awaitTimeout.
func await(done func() (bool, error)) error {
	tick := time.NewTicker(awaitInterval)
	defer tick.Stop()
	for deadline := time.Now().Add(awaitTimeout); time.Now().Before(deadline); <-tick.C {
		if ok, err := done(); ok || err != nil {
			return err
		}
	}
	return nil
}

// awaitLink waits until a new bond can carry traffic, so that the host's addresses can move to it. Links need a few
// seconds to come up, and LACP takes longer. A timeout is not an error, because members that join later may work.
func awaitLink(bond string) Change {
	return Change{step: step{fmt.Sprintf("wait up to %s for %s to carry traffic", awaitTimeout, bond), func() error {
		return await(func() (bool, error) {
			s, err := readStatus(bond)
			return s.Carrier && s.Usable() > 0, err
		})
	}}}
}

// announceAddresses tells the neighbours the MAC address for the addresses of a link.
func announceAddresses(link string) Change {
	return Change{step: step{"announce the addresses of " + link, func() error {
		actual, err := observe(link)
		if err != nil {
			return err
		}
		var ips []netip.Addr
		for _, a := range actual.Link.Addresses {
			ip, _ := netip.AddrFromSlice(a.IP)
			ips = append(ips, ip.Unmap())
		}
		return announce.Once(link, ips)
	}}}
}

// setLinkInfo changes driver settings of a link: INFO_DATA for its own kind, or INFO_SLAVE_DATA for the bond that it
// belongs to.
func setLinkInfo(name string, kindAttr, dataAttr int, setting *nl.RtAttr) error {
	index, err := indexOf(name)
	if err != nil {
		return err
	}
	msg := nl.NewIfInfomsg(unix.AF_UNSPEC)
	msg.Index = int32(index)
	req := vip.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK, msg)
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(kindAttr, nl.NonZeroTerminated("bond"))
	info.AddRtAttr(dataAttr, nil).AddChild(setting)
	req.AddData(info)
	_, err = req.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

// createLink creates a bond with the given mode and no members.
func createLink(name, mode string, mac net.HardwareAddr) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	attrs.HardwareAddr = mac
	bond := netlink.NewLinkBond(attrs)
	bond.Mode = netlink.StringToBondMode(mode)
	err := netlink.LinkAdd(bond)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return errors.New("the kernel has no bonding driver (modprobe bonding)")
	}
	return err
}
