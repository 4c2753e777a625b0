package vrrp

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
)

// arpSettings control how an interface handles ARP for addresses that it does not have (see the kernel's
// ip-sysctl.rst). The parent of a virtual MAC interface must neither reply for the virtual addresses nor use them as
// the sender of its own requests. Otherwise the neighbours would learn the parent's MAC address.
var arpSettings = [2]struct {
	name    string
	minimum int // the most permissive value that suffices
}{{"arp_ignore", 1}, {"arp_announce", 2}}

// aliasFormat is the alias of a virtual MAC. It contains the parent's previous settings, so that any process that
// removes the interface can restore them, even after a crash.
const aliasFormat = "vipd: before, its parent had arp_ignore=%d arp_announce=%d"

// restrictARP changes the parent's settings and records the previous ones in the alias of the virtual MAC. If the
// parent has another virtual MAC already, it copies that one's record.
func restrictARP(link, parent netlink.Link) error {
	before, recorded, err := recordedARP(parent.Attrs().Index)
	if err != nil {
		return err
	}
	if !recorded {
		for i, s := range arpSettings {
			if before[i], err = readARP(parent.Attrs().Name, s.name); err != nil {
				return err
			}
		}
	}
	if err := netlink.LinkSetAlias(link, fmt.Sprintf(aliasFormat, before[0], before[1])); err != nil {
		return fmt.Errorf("record the settings of %s: %w", parent.Attrs().Name, err)
	}
	return raiseARP(parent.Attrs().Name)
}

// raiseARP changes those settings of a parent that are too permissive.
func raiseARP(parent string) error {
	for _, s := range arpSettings {
		value, err := readARP(parent, s.name)
		if err == nil && value < s.minimum {
			err = writeARP(parent, s.name, s.minimum)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreARP restores the parent's settings after its last virtual MAC interface has been removed. It leaves a setting
// alone if another program has changed it since.
func restoreARP(removed netlink.Link) error {
	_, others, err := recordedARP(removed.Attrs().ParentIndex)
	before, recorded := parseAlias(removed)
	if err != nil || others || !recorded {
		return err
	}
	parent, err := netlink.LinkByIndex(removed.Attrs().ParentIndex)
	if err != nil {
		return err
	}
	for i, s := range arpSettings {
		now, err := readARP(parent.Attrs().Name, s.name)
		if err == nil && now == max(before[i], s.minimum) {
			err = writeARP(parent.Attrs().Name, s.name, before[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recordedARP returns the original settings of a parent, if one of its virtual MAC interfaces has recorded them.
func recordedARP(parent int) (before [2]int, recorded bool, err error) {
	links, err := virtualMACs()
	for _, link := range links {
		if settings, ok := parseAlias(link); ok && link.Attrs().ParentIndex == parent {
			return settings, true, nil
		}
	}
	return [2]int{}, false, err
}

func parseAlias(link netlink.Link) (before [2]int, ok bool) {
	_, err := fmt.Sscanf(link.Attrs().Alias, aliasFormat, &before[0], &before[1])
	return before, err == nil
}

func arpFile(link, setting string) string {
	return filepath.Join(sysctls, "ipv4/conf", link, setting)
}

func readARP(link, setting string) (int, error) {
	text, err := os.ReadFile(arpFile(link, setting))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

func writeARP(link, setting string, value int) error {
	return os.WriteFile(arpFile(link, setting), []byte(strconv.Itoa(value)), 0)
}
