package bond

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"vipd/vip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	activeBackup = "active-backup"
	lacpMode     = "802.3ad"
)

// The modes have the kernel's names and order.
var (
	modes = []string{
		"balance-rr", activeBackup, "balance-xor", "broadcast", lacpMode, "balance-tlb", "balance-alb",
	}
	withActive = []string{activeBackup, "balance-tlb", "balance-alb"} // modes with one active member
	withARP    = []string{"balance-rr", activeBackup, "balance-xor", "broadcast"}
	withIdle   = []string{activeBackup, lacpMode, "balance-tlb", "balance-alb"} // members may be up but unused
	adaptive   = []string{"balance-tlb", "balance-alb"}
)

func hasActiveMember(mode string) bool { return slices.Contains(withActive, mode) }

// option is one setting of the bonding driver. Values are text in the format of the node file: a number, a name,
// addresses separated by commas, or the name of a link.
type option struct {
	key      string // in the node file
	attr     uint16 // IFLA_BOND_*, linux/if_link.h
	kind     kind
	min      int
	max      int
	names    []string     // the names of the values 0, 1, 2 and so on
	unset    string       // the kernel's default, used if the node file does not contain the option
	modes    []string     // the modes that use the option
	monitor  monitor      // the monitor that the option belongs to
	requires precondition // the state that the bond must be in for the option to change
}

// kind is the encoding of a value in its netlink attribute.
type kind int

const (
	u8 kind = iota
	u16
	u32
	addressList
	linkIndex
)

// monitor is a method of detecting whether a member works.
type monitor string

const (
	noMonitor  monitor = ""
	miiMonitor monitor = "miimon"
	arpMonitor monitor = "arp_interval"
)

// precondition is the state that the driver requires for changing an option. Larger values are more disruptive.
type precondition int

const (
	always precondition = iota
	bondDown
	noMembers // implies bondDown
)

// delays are the options that the kernel stores as multiples of miimon.
var delays = []string{"up_delay", "down_delay", "peer_notif_delay"}

const maxARPTargets = 16 // BOND_MAX_ARP_TARGETS, net/bonding.h

var offOn = []string{"off", "on"}

// options are in the order in which they are set. That order matters: the mode resets other options, each monitor
// disables the other one, and delays are stored as multiples of miimon.
var options = []option{
	{key: "mode", attr: 1, kind: u8, names: modes, modes: modes, requires: noMembers},
	{
		key: "fail_over_mac", attr: 13, kind: u8, names: []string{"none", "active", "follow"}, unset: "none",
		modes: []string{activeBackup}, requires: noMembers,
	},
	{
		key: "arp_validate", attr: 9, kind: u32, unset: "none", modes: withARP, monitor: arpMonitor,
		names: []string{"none", "active", "backup", "all", "filter", "filter_active", "filter_backup"},
	},
	{
		key: "arp_all_targets", attr: 10, kind: u32, names: []string{"any", "all"}, unset: "any",
		modes: []string{activeBackup}, monitor: arpMonitor,
	},
	{key: "arp_ip_targets", attr: 8, kind: addressList, modes: withARP, monitor: arpMonitor},
	{key: "arp_interval", attr: 7, kind: u32, max: math.MaxInt32, unset: "0", modes: withARP, monitor: arpMonitor},
	{key: "arp_missed_max", attr: 30, kind: u8, min: 1, max: 255, unset: "2", modes: withARP, monitor: arpMonitor},
	{key: "miimon", attr: 3, kind: u32, max: math.MaxInt32, unset: "0", modes: modes, monitor: miiMonitor},
	{key: "up_delay", attr: 4, kind: u32, max: math.MaxInt32, unset: "0", modes: modes, monitor: miiMonitor},
	{key: "down_delay", attr: 5, kind: u32, max: math.MaxInt32, unset: "0", modes: modes, monitor: miiMonitor},
	{key: "peer_notif_delay", attr: 28, kind: u32, max: 300000, unset: "0", modes: withIdle, monitor: miiMonitor},
	{
		key: "primary_reselect", attr: 12, kind: u8, names: []string{"always", "better", "failure"},
		unset: "always", modes: withActive,
	},
	{
		key: "xmit_hash_policy", attr: 14, kind: u8, unset: "layer2",
		modes: []string{"balance-xor", lacpMode, "balance-tlb"},
		names: []string{"layer2", "layer3+4", "layer2+3", "encap2+3", "encap3+4", "vlan+srcmac"},
	},
	{
		key: "lacp_rate", attr: 21, kind: u8, names: []string{"slow", "fast"}, unset: "slow",
		modes: []string{lacpMode}, requires: bondDown,
	},
	{key: "lacp_active", attr: 29, kind: u8, names: offOn, unset: "on", modes: []string{lacpMode}, requires: bondDown},
	{
		key: "ad_select", attr: 22, kind: u8, names: []string{"stable", "bandwidth", "count"}, unset: "stable",
		modes: []string{lacpMode}, requires: bondDown,
	},
	{
		key: "ad_actor_sys_prio", attr: 24, kind: u16, min: 1, max: 65535, unset: "65535",
		modes: []string{lacpMode}, requires: bondDown,
	},
	{key: "ad_user_port_key", attr: 25, kind: u16, max: 1023, unset: "0", modes: []string{lacpMode}, requires: bondDown},
	{key: "min_links", attr: 18, kind: u32, max: math.MaxInt32, unset: "0", modes: modes},
	{key: "num_grat_arp", attr: 16, kind: u8, max: 255, unset: "1", modes: withIdle},
	{key: "all_slaves_active", attr: 17, kind: u8, names: offOn, unset: "off", modes: withIdle},
	{key: "packets_per_slave", attr: 20, kind: u32, max: 65535, unset: "1", modes: []string{"balance-rr"}},
	{key: "resend_igmp", attr: 15, kind: u32, max: 255, unset: "1", modes: append([]string{"balance-rr"}, withActive...)},
	{key: "tlb_dynamic_lb", attr: 27, kind: u8, names: offOn, unset: "on", modes: adaptive, requires: bondDown},
	{key: "lp_interval", attr: 19, kind: u32, min: 1, max: math.MaxInt32, unset: "1", modes: adaptive},
	{key: "primary", attr: 11, kind: linkIndex, modes: withActive},
}

// findOption returns the option with a key. It panics if there is none.
func findOption(key string) option {
	for _, o := range options {
		if o.key == key {
			return o
		}
	}
	panic("bond: no option " + key)
}

// decode returns the option's value, as text, from the driver's attributes of a bond.
func (o option) decode(data vip.Attributes, linkName func(index int) string) string {
	n := data.Number(o.attr)
	switch {
	case o.kind == linkIndex:
		return linkName(n)
	case o.kind == addressList:
		return decodeTargets(data[o.attr])
	case n < len(o.names):
		return o.names[n]
	}
	return strconv.Itoa(n)
}

// decodeTargets decodes the ARP targets, which are attributes numbered by slot.
func decodeTargets(value []byte) string {
	slots, err := vip.ParseAttributes(value)
	if err != nil {
		return ""
	}
	var targets []netip.Addr
	for i := range uint16(maxARPTargets) {
		if ip := slots.IP(i); ip.IsValid() {
			targets = append(targets, ip)
		}
	}
	return joinAddrs(targets)
}

// encode converts text to the option's netlink attribute.
func (o option) encode(value string, linkIndexOf func(name string) (int, error)) (*nl.RtAttr, error) {
	if o.kind == addressList {
		return o.encodeTargets(value)
	}
	n, err := o.encodeNumber(value, linkIndexOf)
	if err != nil {
		return nil, err
	}
	switch o.kind {
	case u8:
		return nl.NewRtAttr(int(o.attr), nl.Uint8Attr(uint8(n))), nil
	case u16:
		return nl.NewRtAttr(int(o.attr), nl.Uint16Attr(uint16(n))), nil
	}
	return nl.NewRtAttr(int(o.attr), nl.Uint32Attr(uint32(n))), nil
}

func (o option) encodeNumber(value string, linkIndexOf func(name string) (int, error)) (int, error) {
	if o.kind == linkIndex {
		if value == "" {
			return 0, nil
		}
		return linkIndexOf(value)
	}
	if n := slices.Index(o.names, value); n >= 0 {
		return n, nil
	}
	return strconv.Atoi(value)
}

func (o option) encodeTargets(value string) (*nl.RtAttr, error) {
	list := nl.NewRtAttr(int(o.attr)|unix.NLA_F_NESTED, nil)
	if value == "" {
		return list, nil
	}
	for i, target := range strings.Split(value, ",") {
		a, err := netip.ParseAddr(target)
		if err != nil {
			return nil, err
		}
		list.AddRtAttr(i, a.AsSlice())
	}
	return list, nil
}
