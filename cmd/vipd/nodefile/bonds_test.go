package nodefile

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/bond"
)

func TestBond(t *testing.T) {
	f, err := Parse("f", []byte(`
bonds:
- name: bond0
  mode: active-backup
  members: [eth0, {name: eth1, prio: -3}]
  miimon: 100ms
  up_delay: 1s
  down_delay: 200
  addresses: [192.168.1.10/24]
  gateway: 192.168.1.1
  manage: true
- name: bond1
  mode: 802.3ad
  members: [eth2]
  lacp_rate: fast
- name: bond2
  mode: balance-tlb
  members: [eth3]
  lp_interval: 1m
- name: bond3
  members: [eth4]
  arp_interval: 200ms
  arp_ip_targets: [192.168.1.1, 192.168.1.2]
`))
	if err != nil {
		t.Fatal(err)
	}
	want := []bond.Config{
		{
			Name: "bond0", Mode: "active-backup", Members: []bond.Member{{Name: "eth0"}, {Name: "eth1", Prio: new(-3)}},
			MIIMon: new(100), UpDelay: new(1000), DownDelay: new(200), Manage: true,
			Addresses: []netip.Prefix{netip.MustParsePrefix("192.168.1.10/24")},
			Gateway:   netip.MustParseAddr("192.168.1.1"),
		},
		{Name: "bond1", Mode: "802.3ad", Members: []bond.Member{{Name: "eth2"}}, LACPRate: "fast"},
		{Name: "bond2", Mode: "balance-tlb", Members: []bond.Member{{Name: "eth3"}}, LPInterval: new(60)},
		{
			Name: "bond3", Members: []bond.Member{{Name: "eth4"}}, ARPInterval: new(200),
			ARPTargets: []netip.Addr{netip.MustParseAddr("192.168.1.1"), netip.MustParseAddr("192.168.1.2")},
		},
	}
	if diff := cmp.Diff(want, f.Bonds, byText, cmp.Comparer(func(a, b netip.Prefix) bool { return a == b })); diff != "" {
		t.Errorf("bonds (-want +got):\n%s", diff)
	}
}

func TestInvalidBonds(t *testing.T) {
	const head = "bonds:\n- name: bond0\n  members: [eth0, eth1]\n  "
	tests := []struct{ name, in, want string }{
		{"no name", "bonds:\n- members: [eth0]", "f:2: bonds[0].name: the bond has no name: set a name such as bond0"},
		{
			"name too long", "bonds:\n- name: bond0123456789012\n  members: [eth0]",
			"f:2: bonds[0].name: \"bond0123456789012\" is not an interface name: " +
				"use 1 to 15 characters without space, `/` and `:`, as in eth0 or bond0.100",
		},
		{
			"name of a member", "bonds:\n- name: bond0\n  members: [{name: eth/0}]",
			"f:3: bonds[0].members[0].name: \"eth/0\" is not an interface name: " +
				"use 1 to 15 characters without space, `/` and `:`, as in eth0 or bond0.100",
		},
		{
			"unknown key", head + "mimon: 100ms",
			"f:4: bonds[0].mimon: unknown key: did you mean `miimon`? known keys: " +
				"name, mode, members, primary, primary_reselect, miimon, use_carrier, up_delay, down_delay, " +
				"arp_interval, arp_ip_targets, " +
				"arp_validate, arp_all_targets, arp_missed_max, lacp_rate, lacp_active, ad_select, ad_actor_sys_prio, " +
				"ad_user_port_key, xmit_hash_policy, min_links, fail_over_mac, " +
				"num_grat_arp, peer_notif_delay, all_slaves_active, packets_per_slave, resend_igmp, tlb_dynamic_lb, " +
				"lp_interval, mtu, addresses, gateway, gateway6, manage",
		},
		{
			"unknown mode", head + "mode: lacp",
			"f:4: bonds[0].mode: \"lacp\" is not a bonding mode: " +
				"use one of balance-rr, active-backup, balance-xor, broadcast, 802.3ad, balance-tlb, balance-alb",
		},
		{
			"invalid mode causes no follow-up errors", head + "mode: [4]\n  lacp_rate: fast",
			"f:4: bonds[0].mode: a list is not allowed here: write a single value",
		},
		{
			"option of another mode", head + "mode: active-backup\n  lacp_rate: fast",
			"f:5: bonds[0].lacp_rate: mode active-backup does not support it: remove it, or use mode 802.3ad",
		},
		{
			"duration", head + "miimon: often",
			"f:4: bonds[0].miimon: \"often\" is not a duration: write it as 100ms, 2s, or 100 for milliseconds",
		},
		{
			"too fine", head + "miimon: 1500us",
			"f:4: bonds[0].miimon: 1500us is not a multiple of 1ms: write it as 100ms, 2s, or 100 for milliseconds",
		},
		{
			"no monitoring", head + "miimon: 0",
			"f:4: bonds[0].miimon: 0 turns monitoring off, so a failed member would stay in use: use 100, or remove it",
		},
		{
			"delay", head + "miimon: 100ms\n  up_delay: 250ms",
			"f:5: bonds[0].up_delay: 250 is not a multiple of miimon (100): use 200 or 300",
		},
		{
			"address", head + "addresses: [192.168.1.10]",
			"f:4: bonds[0].addresses[0]: \"192.168.1.10\" is not an address with a prefix length: " +
				"write it as 192.168.1.10/24 or 2001:db8::10/64",
		},
		{
			"gateway elsewhere", head + "addresses: [192.168.1.10/24]\n  gateway: 10.0.0.1",
			"f:5: bonds[0].gateway: 10.0.0.1 is outside the subnets of the bond's addresses: " +
				"use a gateway in one of those subnets",
		},
		{"primary", head + "primary: eth7", "f:4: bonds[0].primary: eth7 is not a member: name one of the members"},
		{
			"key of a member", "bonds:\n- name: bond0\n  members: [{name: eth0, priority: 3}]",
			"f:3: bonds[0].members[0].priority: unknown key: known keys: name, prio",
		},
		{
			"member of two", head + "mode: 802.3ad\n- name: bond1\n  members: [eth1]",
			"f:6: bonds[1].members: eth1 is already a member of bond0: remove it from one of the bonds",
		},
		{
			"name twice", head + "mode: 802.3ad\n- name: bond0\n  members: [eth2]",
			"f:5: bonds[1].name: two bonds are named bond0: give each bond a unique name",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := Parse("f", []byte(tt.in))
			if err == nil {
				t.Fatal("accepted")
			}
			if diff := cmp.Diff(tt.want, err.Error()); diff != "" {
				t.Errorf("error (-want +got):\n%s", diff)
			}
		})
	}
}
