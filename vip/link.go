package vip

import (
	"errors"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Link is a network interface as the kernel describes it.
type Link struct {
	Index      int
	Flags      uint32     // IFF_*
	Attributes            // IFLA_*
	Info       Attributes // IFLA_INFO_*: data from the link's driver, and from that of its master device
}

// Name returns the interface's name.
func (l Link) Name() string { return l.Text(unix.IFLA_IFNAME) }

// Names returns the interface's name, followed by its alternative names (`ip link property add ... altname`).
func (l Link) Names() []string {
	names := []string{l.Name()}
	// The kernel's list is well-formed, so there is no error.
	_ = EachAttribute(l.Attributes[unix.IFLA_PROP_LIST], func(_ uint16, name []byte) error {
		names = append(names, strings.TrimRight(string(name), "\x00"))
		return nil
	})
	return names
}

// Kind returns the kind of a virtual interface, or "" for hardware.
func (l Link) Kind() string { return l.Info.Text(unix.IFLA_INFO_KIND) }

// ParseLink decodes an RTM_NEWLINK message without its netlink header.
func ParseLink(message []byte) (l Link, err error) {
	if len(message) < unix.SizeofIfInfomsg {
		return l, errors.New("link message too short")
	}
	body := nl.DeserializeIfInfomsg(message)
	l.Index = int(body.Index)
	l.Flags = body.Flags
	l.Attributes, err = ParseAttributes(message[unix.SizeofIfInfomsg:])
	if err != nil {
		return l, err
	}
	l.Info, err = ParseAttributes(l.Attributes[unix.IFLA_LINKINFO])
	return l, err
}
