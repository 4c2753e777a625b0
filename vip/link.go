package vip

import (
	"errors"
	"fmt"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Link is a network interface as the kernel describes it.
type Link struct {
	Index      int
	Flags      uint32     // IFF_*
	Attributes            // IFLA_*
	Info       Attributes // IFLA_INFO_*: what its driver says, and that of the link which it is a port of
}

// Name returns the interface's name.
func (l Link) Name() string { return l.Text(unix.IFLA_IFNAME) }

// Names returns the interface's name, followed by its alternative names (`ip link property add ... altname`).
func (l Link) Names() []string {
	names := []string{l.Name()}
	_ = EachAttribute(l.Attributes[unix.IFLA_PROP_LIST], func(_ uint16, name []byte) error { // the kernel's list is well-formed
		names = append(names, strings.TrimRight(string(name), "\x00"))
		return nil
	})
	return names
}

// Kind returns the kind of a virtual interface, or "" for hardware.
func (l Link) Kind() string { return l.Info.Text(unix.IFLA_INFO_KIND) }

// Links lists the network interfaces.
func (s *Netlink) Links() ([]Link, error) {
	const skipStats = 1 << 3 // RTEXT_FILTER_SKIP_STATS of linux/rtnetlink.h
	r := NewNetlinkRequest(unix.RTM_GETLINK, 0, nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(skipStats)))
	messages, err := s.List(r, unix.RTM_NEWLINK)
	links := make([]Link, len(messages))
	for i, m := range messages {
		if err == nil {
			links[i], err = ParseLink(m)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list the network interfaces: %w", err)
	}
	return links, nil
}

// ParseLink decodes an RTM_NEWLINK message without its netlink header.
func ParseLink(message []byte) (l Link, err error) {
	if len(message) < unix.SizeofIfInfomsg {
		return l, errors.New("link message too short")
	}
	body := nl.DeserializeIfInfomsg(message)
	l.Index, l.Flags = int(body.Index), body.Flags
	if l.Attributes, err = ParseAttributes(message[unix.SizeofIfInfomsg:]); err == nil {
		l.Info, err = ParseAttributes(l.Attributes[unix.IFLA_LINKINFO])
	}
	return l, err
}
