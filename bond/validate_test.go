package bond

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/spec"
)

// parse reads a bond in the format of the node file, and rejects unknown keys.
func parse(t *testing.T, text string) Config {
	t.Helper()
	var c Config
	if err := spec.Rules(nil).Decode("f", []byte(text), &c).Err(); err != nil {
		t.Fatalf("decode %q: %v", text, err)
	}
	return c
}

func TestValidate(t *testing.T) {
	const members = "members: [eth0, eth1]"
	for _, tt := range []struct {
		text string // follows "name: bond0" and the members; keys are separated by ;
		want string // problems, one per line; empty if there are none
	}{
		// Accepted.
		{"", ""},
		{"mode: balance-rr; packets_per_slave: 4; resend_igmp: 2", ""},
		{
			"mode: active-backup; primary: eth1; primary_reselect: better; fail_over_mac: follow; " +
				"num_grat_arp: 3; peer_notif_delay: 200", "",
		},
		{"mode: balance-xor; xmit_hash_policy: layer3+4; arp_interval: 500; arp_ip_targets: [192.0.2.1]", ""},
		{"mode: broadcast; miimon: 50; up_delay: 100; down_delay: 50; use_carrier: true", ""},
		{
			"mode: 802.3ad; lacp_rate: fast; lacp_active: false; ad_select: count; ad_actor_sys_prio: 1; " +
				"ad_user_port_key: 1023; min_links: 2; xmit_hash_policy: vlan+srcmac", "",
		},
		{"mode: balance-tlb; tlb_dynamic_lb: false; xmit_hash_policy: layer2; lp_interval: 5", ""},
		{"mode: balance-alb; primary: eth0; all_slaves_active: true", ""},
		{
			"arp_interval: 200; arp_ip_targets: [192.0.2.1, 192.0.2.2]; arp_validate: all; " +
				"arp_all_targets: all; arp_missed_max: 3", "",
		},
		{"addresses: [192.0.2.10/24, '2001:db8::10/64']; gateway: 192.0.2.1; gateway6: 'fe80::1'; mtu: 9000", ""},
		{"addresses: [192.0.2.10/31, 192.0.2.13/32]", ""},
		{"miimon: 0; arp_interval: 100; arp_ip_targets: [192.0.2.1]", ""},

		// Values.
		{
			"mode: active",
			`mode: "active" is not a bonding mode; use one of ` +
				`balance-rr, active-backup, balance-xor, broadcast, 802.3ad, balance-tlb, balance-alb`,
		},
		{"mode: 802.3ad; lacp_rate: quick", `lacp_rate: "quick" is not a valid value; use one of slow, fast`},
		{"fail_over_mac: maybe", `fail_over_mac: "maybe" is not a valid value; use one of none, active, follow`},
		{"num_grat_arp: 256", "num_grat_arp: 256 is out of range; use 0 to 255"},
		{"miimon: -1", "miimon: -1 is out of range; use 0 to 2147483647"},
		{"mode: 802.3ad; ad_user_port_key: 1024", "ad_user_port_key: 1024 is out of range; use 0 to 1023"},
		{"mode: 802.3ad; ad_actor_sys_prio: 0", "ad_actor_sys_prio: 0 is out of range; use 1 to 65535"},
		{"peer_notif_delay: 300100", "peer_notif_delay: 300100 is out of range; use 0 to 300000"},
		{"min_links: 3", "min_links: 3 is more than the number of members (2); use at most 2"},
		{"mtu: 60", "mtu: 60 is out of range; use 68 to 65535, usually 1500 or 9000"},

		// Options of other modes.
		{"lacp_rate: fast", "lacp_rate: mode active-backup does not support it; remove it, or use mode 802.3ad"},
		{"lacp_active: true", "lacp_active: mode active-backup does not support it; remove it, or use mode 802.3ad"},
		{"ad_select: stable", "ad_select: mode active-backup does not support it; remove it, or use mode 802.3ad"},
		{
			"mode: balance-xor; ad_actor_sys_prio: 5",
			"ad_actor_sys_prio: mode balance-xor does not support it; remove it, or use mode 802.3ad",
		},
		{
			"mode: balance-rr; ad_user_port_key: 5",
			"ad_user_port_key: mode balance-rr does not support it; remove it, or use mode 802.3ad",
		},
		{
			"mode: 802.3ad; primary: eth0",
			"primary: mode 802.3ad does not support it; remove it, or use mode active-backup or balance-tlb or balance-alb",
		},
		{
			"mode: balance-rr; primary_reselect: always",
			"primary_reselect: mode balance-rr does not support it; " +
				"remove it, or use mode active-backup or balance-tlb or balance-alb",
		},
		{
			"mode: broadcast; xmit_hash_policy: layer2",
			"xmit_hash_policy: mode broadcast does not support it; " +
				"remove it, or use mode balance-xor or 802.3ad or balance-tlb",
		},
		{
			"mode: balance-alb; fail_over_mac: active",
			"fail_over_mac: mode balance-alb does not support it; remove it, or use mode active-backup",
		},
		{
			"packets_per_slave: 2",
			"packets_per_slave: mode active-backup does not support it; remove it, or use mode balance-rr",
		},
		{
			"tlb_dynamic_lb: true",
			"tlb_dynamic_lb: mode active-backup does not support it; remove it, or use mode balance-tlb or balance-alb",
		},
		{
			"lp_interval: 2",
			"lp_interval: mode active-backup does not support it; remove it, or use mode balance-tlb or balance-alb",
		},
		{
			"mode: balance-xor; resend_igmp: 1",
			"resend_igmp: mode balance-xor does not support it; remove it, or use mode balance-rr or active-backup " +
				"or balance-tlb or balance-alb",
		},
		{
			"mode: balance-rr; num_grat_arp: 1",
			"num_grat_arp: mode balance-rr does not support it; remove it, or use mode active-backup or 802.3ad or " +
				"balance-tlb or balance-alb",
		},
		{
			"mode: broadcast; all_slaves_active: true",
			"all_slaves_active: mode broadcast does not support it; " +
				"remove it, or use mode active-backup or 802.3ad or balance-tlb or balance-alb",
		},
		{"mode: balance-rr; arp_interval: 100; arp_ip_targets: [192.0.2.1]; arp_validate: all; arp_all_targets: any",
			"arp_all_targets: mode balance-rr does not support it; remove it, or use mode active-backup"},
		{"mode: 802.3ad; arp_interval: 100; arp_ip_targets: [192.0.2.1]",
			"arp_ip_targets: mode 802.3ad does not support it; remove it, or use mode balance-rr or active-backup " +
				"or balance-xor or broadcast\n" +
				"arp_interval: mode 802.3ad does not support it; remove it, or use mode balance-rr or active-backup " +
				"or balance-xor or broadcast"},
		{
			"mode: balance-tlb; arp_validate: all",
			"arp_validate: mode balance-tlb does not support it; " +
				"remove it, or use mode balance-rr or active-backup or balance-xor or broadcast",
		},
		{
			"mode: balance-alb; arp_missed_max: 3",
			"arp_missed_max: mode balance-alb does not support it; " +
				"remove it, or use mode balance-rr or active-backup or balance-xor or broadcast",
		},

		// Monitoring.
		{
			"arp_interval: 100; arp_ip_targets: [192.0.2.5]; addresses: [192.0.2.5/24]",
			"arp_ip_targets: 192.0.2.5 is the bond's own address; use the address of a neighbour, such as the gateway",
		},
		{
			"arp_interval: 100; arp_ip_targets: [192.0.2.1, 192.0.2.1, 0.0.0.0]",
			"arp_ip_targets: 192.0.2.1 is listed twice; remove one of them\n" +
				"arp_ip_targets: 0.0.0.0 cannot reply to ARP; use the address of a neighbour, such as the gateway",
		},
		{
			"arp_interval: 100; arp_ip_targets: [1.0.0.1, 1.0.0.2, 1.0.0.3, 1.0.0.4, 1.0.0.5, 1.0.0.6, 1.0.0.7, 1.0.0.8, 1.0.0.9, " +
				"1.0.1.0, 1.0.1.1, 1.0.1.2, 1.0.1.3, 1.0.1.4, 1.0.1.5, 1.0.1.6, 1.0.1.7]",
			"arp_ip_targets: 17 targets are too many for the kernel; use at most 16",
		},
		{
			"arp_interval: 100; arp_ip_targets: [192.0.2.1]; arp_validate: none; arp_all_targets: all",
			"arp_all_targets: it has no effect with `arp_validate: none`; remove arp_validate, or set it to all",
		},
		{
			"miimon: 100; arp_interval: 100; arp_ip_targets: [192.0.2.1]",
			"miimon: links are monitored by arp_interval, not by miimon; remove it, or use only miimon",
		},
		{"miimon: 0", "miimon: 0 turns monitoring off, so a failed member would stay in use; use 100, or remove it"},
		{"miimon: 100; up_delay: 250", "up_delay: 250 is not a multiple of miimon (100); use 200 or 300"},
		{"down_delay: 150", "down_delay: 150 is not a multiple of miimon (100); use 100 or 200"},
		{"miimon: 30; peer_notif_delay: 100", "peer_notif_delay: 100 is not a multiple of miimon (30); use 90 or 120"},
		{"arp_interval: 100", "arp_interval: ARP monitoring requires arp_ip_targets; set it, for example to the gateway"},
		{
			"arp_ip_targets: [192.0.2.1]",
			"arp_ip_targets: links are monitored by miimon, not by arp_interval; remove it, or use only arp_interval",
		},
		{
			"arp_validate: all",
			"arp_validate: links are monitored by miimon, not by arp_interval; remove it, or use only arp_interval",
		},
		{
			"arp_interval: 100; arp_ip_targets: [192.0.2.1]; up_delay: 100",
			"up_delay: links are monitored by arp_interval, not by miimon; remove it, or use only miimon",
		},
		{
			"arp_interval: 100; arp_ip_targets: ['2001:db8::1']",
			"arp_ip_targets: 2001:db8::1 is not an IPv4 address; use IPv4 addresses",
		},

		// Primary and balance.
		{"primary: eth7", "primary: eth7 is not a member; name one of the members"},

		// Addresses.
		{"addresses: [192.0.2.0/24]", "addresses: 192.0.2.0/24 is a network address; use the address of this host"},
		{
			"addresses: [192.0.2.5/24]; gateway: 198.51.100.1",
			"gateway: 198.51.100.1 is outside the subnets of the bond's addresses; use a gateway in one of those subnets",
		},
		{
			"gateway: '2001:db8::1'",
			"gateway: 2001:db8::1 has the wrong address family; use gateway for IPv4 and gateway6 for IPv6",
		},
	} {
		t.Run(tt.text, func(t *testing.T) {
			c := parse(t, "name: bond0\n"+members+"\n"+strings.ReplaceAll(tt.text, "; ", "\n"))
			if diff := cmp.Diff(tt.want, lines(c.validate())); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

func TestValidateNamesAndMembers(t *testing.T) {
	for text, want := range map[string]string{
		"name: bond0":                 "", // watched only
		"members: [eth0]":             "name: the bond has no name; set a name such as bond0",
		"{name: bond0, manage: true}": "members: manage is true, but no members are listed; list the interfaces of the bond",
		"{name: bond0, members: [{name: eth0, prio: 5}, eth1]}": "",
		"{name: bond0, mode: balance-rr, members: [{name: eth0, prio: 5}]}": "members: prio of eth0: " +
			"mode balance-rr does not support it; remove it, or use mode active-backup or balance-tlb or balance-alb",
	} {
		t.Run(text, func(t *testing.T) {
			if diff := cmp.Diff(want, lines(parse(t, text).validate())); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

func TestValidateSeveralBonds(t *testing.T) {
	bonds := []Config{
		parse(t, "{name: bond0, members: [eth0, eth1]}"),
		parse(t, "{name: bond1, members: [eth1, eth2]}"),
		parse(t, "{name: bond1, members: [bond0], mode: balance-rr, primary: bond0}"),
	}
	want := []Problem{
		{1, "members", "eth1 is already a member of bond0", "remove it from one of the bonds"},
		{
			2, "primary", "mode balance-rr does not support it",
			"remove it, or use mode active-backup or balance-tlb or balance-alb",
		},
		{2, "name", "two bonds are named bond1", "give each bond a unique name"},
		{2, "members", "bond0 is itself a bond", "list its interfaces instead"},
	}
	if diff := cmp.Diff(want, Validate(bonds)); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
}

// Monitoring is never off, whatever the configuration omits.
func TestWantedMonitoring(t *testing.T) {
	for name, tt := range map[string]struct{ text, miimon, arpInterval string }{
		"defaults": {"{name: b, members: [e]}", "100", "0"},
		"miimon":   {"{name: b, members: [e], miimon: 20}", "20", "0"},
		"arp":      {"{name: b, members: [e], arp_interval: 500, arp_ip_targets: [192.0.2.1]}", "0", "500"},
	} {
		t.Run(name, func(t *testing.T) {
			w := parse(t, tt.text).wanted()
			if w["miimon"] != tt.miimon || w["arp_interval"] != tt.arpInterval {
				t.Errorf("miimon %s, arp_interval %s; want %s, %s", w["miimon"], w["arp_interval"], tt.miimon, tt.arpInterval)
			}
		})
	}
}

func lines(problems []Problem) string {
	texts := make([]string, len(problems))
	for i, p := range problems {
		texts[i] = p.Error()
	}
	return strings.Join(texts, "\n")
}
