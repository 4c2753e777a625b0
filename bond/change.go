package bond

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip"
	"vipd/vip/announce"
)

// Change is one step of a plan, with the step that undoes it.
type Change struct {
	step
	undo step // its apply is nil if there is nothing to undo
}

// step changes something on the host. If it fails, nothing has changed.
type step struct {
	text  string
	apply func() error
}

func (s step) String() string { return s.text }

func (c Change) inverse() Change { return Change{c.undo, c.step} }

func createBond(name, mode string) Change {
	remove := step{"delete bond " + name, func() error { return onLink(name, netlink.LinkDel) }}
	return Change{step{fmt.Sprintf("create bond %s, mode %s", name, mode), func() error {
		if err := createLink(name, mode); err != nil {
			return err
		}
		if err := onLink(name, func(l netlink.Link) error { return netlink.LinkSetAlias(l, mark) }); err != nil {
			return errors.Join(err, remove.apply())
		}
		return nil
	}}, remove}
}

// setting returns the change of one of a link's settings.
func setting[T any](key, link string, from, to T, set func(T) error) Change {
	one := func(from, to T) step {
		text := fmt.Sprintf("set %s of %s from %s to %s", key, link, orNone(fmt.Sprint(from)), orNone(fmt.Sprint(to)))
		return step{text, func() error { return set(to) }}
	}
	return Change{one(from, to), one(to, from)}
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

// keepMAC sets the MAC address of a bond to the one that the host had before. Undoing it does the same.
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
	return Change{step{fmt.Sprintf("add address %s to %s", address.IPNet, link), func() error {
		a := address
		a.Flags &^= unix.IFA_F_TENTATIVE | unix.IFA_F_PERMANENT | unix.IFA_F_SECONDARY | unix.IFA_F_DADFAILED
		if a.IP.To4() == nil {
			a.Flags |= unix.IFA_F_NODAD // this host already had the address, or the configuration requires it
		}
		if !strings.HasPrefix(a.Label, link) {
			a.Label = "" // it names the link that had the address
		}
		return onLink(link, func(l netlink.Link) error { return ignore(unix.EEXIST, netlink.AddrAdd(l, &a)) })
	}}, step{fmt.Sprintf("remove address %s from %s", address.IPNet, link), func() error {
		a := netlink.Addr{IPNet: address.IPNet, Peer: address.Peer}
		return onLink(link, func(l netlink.Link) error { return ignore(unix.EADDRNOTAVAIL, netlink.AddrDel(l, &a)) })
	}}}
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
	over := func(change func(*netlink.Route) error) error {
		index, err := indexOf(link)
		if err != nil {
			return err
		}
		r := route
		r.LinkIndex = index
		r.Flags &= unix.RTNH_F_ONLINK
		return change(&r)
	}
	text := routeText(route) + " over " + link
	return Change{
		step{"add route " + text, func() error { return ignore(unix.EEXIST, over(netlink.RouteAdd)) }},
		step{"remove route " + text, func() error { return ignore(unix.ESRCH, over(netlink.RouteDel)) }},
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

func ignore(which, err error) error {
	if errors.Is(err, which) {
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
	for limit := time.Now().Add(awaitTimeout); time.Now().Before(limit); <-tick.C {
		if ok, err := done(); ok || err != nil {
			return err
		}
	}
	return nil
}

// awaitLink waits until a new bond can carry traffic, before the host's addresses move to it. Links need a few seconds
// to come up, and LACP some more. It does not fail, because members that join later may work.
func awaitLink(bond string) Change {
	return Change{step: step{fmt.Sprintf("wait until %s works, at most %s", bond, awaitTimeout), func() error {
		return await(func() (bool, error) {
			s, err := readStatus(bond)
			return s.Carrier && s.Usable() > 0, err
		})
	}}}
}

// announceAddresses tells switches and neighbours that the IPv4 addresses of a link have moved.
func announceAddresses(link string) Change {
	return Change{step: step{"announce the addresses of " + link, func() error {
		actual, err := observe(link)
		if err != nil {
			return err
		}
		var ips []netip.Addr
		for _, a := range actual.Link.Addresses {
			if ip, _ := netip.AddrFromSlice(a.IP); ip.Unmap().Is4() {
				ips = append(ips, ip.Unmap())
			}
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
func createLink(name, mode string) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	bond := netlink.NewLinkBond(attrs)
	bond.Mode = netlink.StringToBondMode(mode)
	err := netlink.LinkAdd(bond)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return errors.New("the kernel has no bonding driver (modprobe bonding)")
	}
	return err
}
