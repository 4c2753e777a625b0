package vip

import (
	"net"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Interface is a network interface of this host.
type Interface struct {
	Index   int
	Name    string
	Up      bool // enabled by the administrator
	Running bool // Up, and has a carrier
	MAC     net.HardwareAddr
	Parent  int  // the index of a macvlan's parent interface; 0 for other kinds
	Master  int  // the index of the bridge or bond that this interface is a port of, or 0
	IPv6    bool // IPv6 is enabled
	// promotes is the promote_secondaries setting: the kernel keeps a subnet's other addresses when the first is
	// removed.
	promotes bool
}

func newInterface(l Link) (Interface, error) {
	families, err := ParseAttributes(l.Attributes[unix.IFLA_AF_SPEC])
	i := Interface{
		Index:    l.Index,
		Name:     l.Name(),
		Up:       l.Flags&unix.IFF_UP != 0,
		Running:  l.Flags&(unix.IFF_UP|unix.IFF_RUNNING) == unix.IFF_UP|unix.IFF_RUNNING,
		MAC:      l.Attributes[unix.IFLA_ADDRESS],
		IPv6:     setting(families[unix.AF_INET6], inet6Conf, devconfDisableIPv6) == 0,
		promotes: setting(families[unix.AF_INET], inetConf, devconfPromoteSecondaries-1) == 1,
	}
	if l.Kind() == "macvlan" { // for other kinds it may be an index in another network namespace
		i.Parent = l.Number(unix.IFLA_LINK)
	}
	if kind := l.Info.Text(unix.IFLA_INFO_SLAVE_KIND); kind != "" && kind != "vrf" {
		i.Master = l.Number(unix.IFLA_MASTER)
	}
	return i, err
}

// setting returns one of an interface's settings for an address family, or -1 if the kernel does not report it. The
// kernel reports no IPv6 settings for an interface that cannot have IPv6, for example because its MTU is too small.
func setting(family []byte, array uint16, index int) int {
	settings, err := ParseAttributes(family)
	values := settings[array] // 32 bits each
	if err != nil || len(values) < 4*index+4 {
		return -1
	}
	return int(nl.NativeEndian().Uint32(values[4*index:]))
}

// interfaces returns the interfaces by name, and by each alternative name, all of which `ip address add dev NAME`
// accepts.
func interfaces(s *Netlink) (map[string]Interface, error) {
	links, err := s.Links()
	if err != nil {
		return nil, err
	}
	byName := make(map[string]Interface, len(links))
	for _, l := range links {
		i, err := newInterface(l)
		if err != nil {
			return nil, err
		}
		for _, name := range l.Names() {
			byName[name] = i
		}
	}
	return byName, nil
}

// InterfaceByName finds an interface, also by an alternative name.
func InterfaceByName(name string) (*net.Interface, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, err
	}
	return net.InterfaceByIndex(link.Attrs().Index)
}
