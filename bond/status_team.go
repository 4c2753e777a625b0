package bond

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// The team driver's generic netlink family (linux/if_team.h).
const (
	teamFamily     = "team"
	teamVersion    = 1
	teamOptionsGet = 2

	teamIndex      = 1 // TEAM_ATTR_TEAM_IFINDEX
	teamOptionList = 2 // TEAM_ATTR_LIST_OPTION

	teamOptionName = 1
	teamOptionData = 4
)

// addTeam reads the mode and the active port from the team driver. It never changes anything, because teamd manages the
// device.
func addTeam(s *Status, all linkTable) error {
	options, err := teamOptions(all.named(s.Name).Index)
	if errors.Is(err, unix.ENODEV) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EPERM) {
		return nil // the device was removed, or this process lacks CAP_NET_ADMIN
	}
	if err != nil {
		return fmt.Errorf("read the options of the team: %w", err)
	}
	for _, o := range options {
		switch o.Text(teamOptionName) {
		case "mode":
			s.Mode = o.Text(teamOptionData)
		case "activeport":
			s.Active = all.nameOf(o.Number(teamOptionData))
		}
	}
	for i, m := range s.Members {
		s.Members[i].Active = m.Name == s.Active || (s.Active == "" && m.Carrier)
	}
	return nil
}

// teamOptions returns the attributes of each option of a team.
func teamOptions(index int) (options []vip.Attributes, err error) {
	family, err := netlink.GenlFamilyGet(teamFamily)
	if err != nil {
		return nil, err
	}
	req := nl.NewNetlinkRequest(int(family.ID), 0)
	req.AddData(&nl.Genlmsg{Command: teamOptionsGet, Version: teamVersion})
	req.AddData(nl.NewRtAttr(teamIndex, nl.Uint32Attr(uint32(index))))
	msgs, err := req.Execute(unix.NETLINK_GENERIC, 0)
	if err != nil {
		return nil, err
	}
	for _, msg := range msgs {
		top, err := vip.ParseAttributes(msg[min(len(msg), nl.SizeofGenlmsg):])
		if err != nil {
			return nil, err
		}
		err = vip.EachAttribute(top[teamOptionList], func(_ uint16, item []byte) error {
			o, err := vip.ParseAttributes(item)
			options = append(options, o)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return options, nil
}
