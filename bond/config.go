// Package bond manages this host's bonds. A bond combines several network interfaces, its members, so that the host
// survives the failure of a cable, port or switch.
//
// A [Config] is one bond in the node file. [Next] compares it with the kernel's state and plans the changes, and
// [Apply] makes them and can undo them. A [Store] keeps the last configuration that worked for the next boot.
//
// A [Monitor] watches the links that the host's virtual IPs depend on: bonds, team devices and plain interfaces. Their
// [Health] affects placement, and [Diagnose] explains their [Status] to an operator.
//
// Options have the kernel's names (Documentation/networking/bonding.rst). All functions use rtnetlink in the network
// namespace of the calling thread. A caller that changes namespaces must lock its goroutine to its thread.
package bond

import (
	"cmp"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Config is one bond in the node file. A nil pointer or an empty value selects the kernel's default, with two
// exceptions, so that link monitoring works: miimon defaults to 100, and arp_validate usually to all. Times are in milliseconds unless stated
// otherwise. Call Validate before using a Config.
type Config struct {
	Name    string   `yaml:"name"`
	Mode    string   `yaml:"mode"` // defaults to active-backup, which works with any switch
	Members []Member `yaml:"members"`

	Primary         string `yaml:"primary"`          // a member
	PrimaryReselect string `yaml:"primary_reselect"` // always, better, failure

	MIIMon     *int  `yaml:"miimon"`
	UseCarrier *bool `yaml:"use_carrier"` // has no effect, because recent kernels refuse false
	UpDelay    *int  `yaml:"up_delay"`    // the kernel's updelay
	DownDelay  *int  `yaml:"down_delay"`  // the kernel's downdelay

	ARPInterval   *int         `yaml:"arp_interval"`
	ARPTargets    []netip.Addr `yaml:"arp_ip_targets"`
	ARPValidate   string       `yaml:"arp_validate"`    // none, active, backup, all, filter, filter_active, filter_backup
	ARPAllTargets string       `yaml:"arp_all_targets"` // any, all
	ARPMissedMax  *int         `yaml:"arp_missed_max"`  // intervals

	LACPRate    string `yaml:"lacp_rate"` // slow (30 s), fast (1 s)
	LACPActive  *bool  `yaml:"lacp_active"`
	ADSelect    string `yaml:"ad_select"` // stable, bandwidth, count
	ADSysPrio   *int   `yaml:"ad_actor_sys_prio"`
	ADPortKey   *int   `yaml:"ad_user_port_key"`
	HashPolicy  string `yaml:"xmit_hash_policy"` // layer2, layer2+3, layer3+4, encap2+3, encap3+4, vlan+srcmac
	MinLinks    *int   `yaml:"min_links"`        // with fewer usable links, the node is ineligible in every mode
	FailOverMAC string `yaml:"fail_over_mac"`    // none, active, follow

	NumGratARP     *int `yaml:"num_grat_arp"` // also known as num_peer_notif and num_unsol_na
	PeerNotifDelay *int `yaml:"peer_notif_delay"`

	AllSlavesActive *bool `yaml:"all_slaves_active"`
	PacketsPerSlave *int  `yaml:"packets_per_slave"`
	ResendIGMP      *int  `yaml:"resend_igmp"`
	TLBDynamicLB    *bool `yaml:"tlb_dynamic_lb"`
	LPInterval      *int  `yaml:"lp_interval"` // seconds

	MTU       *int           `yaml:"mtu"`       // bytes; nil: unchanged
	Addresses []netip.Prefix `yaml:"addresses"` // added to the bond's existing addresses
	Gateway   netip.Addr     `yaml:"gateway"`   // of the IPv4 default route
	Gateway6  netip.Addr     `yaml:"gateway6"`  // of the IPv6 default route

	// Manage allows changes to a bond that another program created (NetworkManager, ifupdown, ip). Otherwise vipd only
	// watches such a bond.
	Manage bool `yaml:"manage"`
}

// Member is one interface of a bond. In the node file it is either a name, or a mapping with name and prio.
type Member struct {
	Name string `yaml:"name,alone"`
	// Prio is the kernel's per-port priority: the working member with the highest one becomes the active member. Nil
	// means 0.
	Prio *int `yaml:"prio"`
}

const (
	defaultMode   = activeBackup
	defaultMIIMon = 100
)

// MemberNames returns the names of the members in the order of the node file.
func (c Config) MemberNames() []string {
	names := make([]string, len(c.Members))
	for i, m := range c.Members {
		names[i] = m.Name
	}
	return names
}

func (c Config) mode() string { return cmp.Or(c.Mode, defaultMode) }

// monitor returns the method of link monitoring.
func (c Config) monitor() monitor {
	if c.ARPInterval != nil && *c.ARPInterval > 0 {
		return arpMonitor
	}
	return miiMonitor
}

// interval returns the effective miimon in milliseconds. It is 0 if the ARP monitor is used.
func (c Config) interval() int {
	switch {
	case c.monitor() == arpMonitor:
		return 0
	case c.MIIMon == nil:
		return defaultMIIMon
	}
	return *c.MIIMon
}

// explicit returns the settings that the node file sets explicitly, as text, indexed by key.
func (c Config) explicit() map[string]string {
	s := make(map[string]string)
	for field, value := range reflect.ValueOf(c).Fields() {
		text := ""
		switch v := value.Interface().(type) {
		case string:
			text = v
		case []netip.Addr:
			text = joinAddrs(v)
		case *int:
			if v != nil {
				text = strconv.Itoa(*v)
			}
		case *bool:
			if v != nil && *v {
				text = "on"
			} else if v != nil {
				text = "off"
			}
		}
		if text != "" {
			s[field.Tag.Get("yaml")] = text
		}
	}
	return s
}

// wanted returns the desired value of each option by key. It omits options that the mode or the monitor does not use.
func (c Config) wanted() map[string]string {
	explicit := c.explicit()
	explicit["mode"] = c.mode()
	explicit["miimon"] = strconv.Itoa(c.interval())
	if c.monitor() == miiMonitor {
		explicit["arp_interval"] = "0"
	}
	w := make(map[string]string)
	for _, o := range options {
		value, isExplicit := explicit[o.key]
		if !isExplicit {
			value = o.unset
		}
		appliesToMonitor := o.monitor == noMonitor || o.monitor == c.monitor() || isExplicit
		if slices.Contains(o.modes, c.mode()) && appliesToMonitor {
			w[o.key] = value
		}
	}
	return w
}

func joinAddrs(addrs []netip.Addr) string {
	texts := make([]string, len(addrs))
	for i, a := range addrs {
		texts[i] = a.String()
	}
	return strings.Join(texts, ",")
}
