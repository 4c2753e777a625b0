package spec

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/core/state"
)

// groupWith returns a specification with one group that includes the given lines.
func groupWith(lines string) string {
	return "groups:\n- name: web\n  interface: eth0\n  " + strings.ReplaceAll(lines, "\n", "\n  ") + "\n"
}

// vrrpWith returns a specification with one group whose vrrp section consists of the given lines.
func vrrpWith(lines string) string {
	if lines == "" {
		return groupWith(goodAddress + "vrrp: {}")
	}
	return groupWith(goodAddress + "vrrp:\n  " + strings.ReplaceAll(lines, "\n", "\n  "))
}

const goodAddress = "addresses: [10.0.0.1/24]\n"

const groupKeys = "known keys: name, interface, addresses, priority, priorities, preempt, preempt_delay, " +
	"link_weight, on_quorum_loss, guard, routed, probe, vrrp, checks, together, apart, nodes, selector, balance, " +
	"damping, routes, rules, notify, attach, prepare, release, wait_for_token, skip_late_release, service, failback, " +
	"keep_connections, on_shared_failure"

func TestParseRejects(t *testing.T) {
	tests := []struct{ name, in, want string }{
		{
			"empty", "",
			"f: groups: there are no groups: list them under `groups:`, or write `groups: []` to serve nothing",
		},
		{"service without a quorum", groupWith(goodAddress + "on_quorum_loss: vrrp\nservice: nginx"),
			"f:6: groups[0].service: without a quorum, the service could run on two hosts: " +
				"remove this key or `on_quorum_loss: vrrp`; two hosts need a witness instead"},
		{"service that is a socket", groupWith(goodAddress + "service: ssh.socket"),
			"f:5: groups[0].service: ssh.socket is not a service: name a unit that ends in .service, which may require other units"},
		{"only a comment", "# groups\n",
			"f: groups: there are no groups: list them under `groups:`, or write `groups: []` to serve nothing"},
		{"no groups key", "{}\n",
			"f:1: groups: there are no groups: list them under `groups:`, or write `groups: []` to serve nothing"},
		{"groups without a value", "groups:\n", "f:1: groups: has no value: give it one or remove the line"},
		{"groups is a mapping", "groups:\n  web:\n    priority: 1\n",
			"f:1: groups: a mapping is not a list: begin each element with `- ` on a line of its own, or write [a, b]"},
		{"group is a string", "groups:\n- web\n",
			"f:2: groups[0]: `web` is not a mapping: write it as `key: value`; " + groupKeys},
		{"unknown key at the top", "group: []\n",
			"f:1: group: unknown key: did you mean `groups`? known keys: revision, checks, groups"},
		{"unknown key", groupWith(goodAddress + "prempt: false"),
			"f:5: groups[0].prempt: unknown key: did you mean `preempt`? " + groupKeys},
		{"key twice", groupWith(goodAddress + "priority: 1\npriority: 2"),
			"f:6: groups[0].priority: is also on line 5: keep one of them"},

		{"revision below 0", "revision: -1\ngroups: []\n", "f:1: revision: -1 is out of range"},
		{
			"no name", "groups:\n- interface: eth0\n  addresses: [10.0.0.1/24]\n",
			"f:2: groups[0].name: is missing: add `name: web`",
		},
		{"name with a space", "groups:\n- name: a b\n  interface: eth0\n  addresses: [10.0.0.1/24]\n",
			"f:2: groups[0].name: \"a b\" is not a group name: " +
				"use at most 63 letters, digits, `_`, `.` and `-`, with a letter or digit first"},
		{"name twice", groupWith(goodAddress) + "- name: web\n  interface: eth0\n  addresses: [10.0.0.2/24]\n",
			"f:6: groups[1].name: group web is also on line 2: rename one of them"},

		{"route without a next hop", groupWith(goodAddress + "routes: [10.9.0.0/16]"),
			"f:5: groups[0].routes[0]: the route has no next hop: add `via ADDRESS` or `dev INTERFACE`"},
		{"route with host bits", groupWith(goodAddress + "routes: [10.9.0.1/16 dev eth0]"),
			"f:5: groups[0].routes[0]: 10.9.0.1/16 has host bits set; the network is 10.9.0.0/16: use `ip route add` " +
				"syntax: PREFIX|default [via ADDRESS] [dev INTERFACE] [src ADDRESS] [table N] [metric N] [onlink] " +
				"[nexthop [via ADDRESS] [dev INTERFACE] [weight N] [onlink]]...; for other options, use a `notify` script"},
		{"route in the local table", groupWith(goodAddress + "routes: [10.9.0.0/16 dev eth0 table 255]"),
			"f:5: groups[0].routes[0]: table 255 is reserved for the kernel: use another table"},
		{
			"route in two groups",
			groupWith(goodAddress+"routes: [10.9.0.0/16 dev eth0]") +
				"- {name: db, interface: eth0, addresses: [10.0.0.2], routes: [10.9.0.0/16 via 10.0.0.9]}\n",
			"f:6: groups[1].routes[0]: a route to 10.9.0.0/16 in table 0 with metric 0 is also on line 5: " +
				"keep one, or give one another metric or table",
		},
		{"rule without a priority", groupWith(goodAddress + "rules: [from 10.0.0.1 table 100]"),
			"f:5: groups[0].rules[0]: priority 0 is out of range: add `priority N`, 1 to 32765; " +
				"lower values are evaluated first"},
		{"rule without a table", groupWith(goodAddress + "rules: [from 10.0.0.1 priority 5]"),
			"f:5: groups[0].rules[0]: the rule has no table: add `table N`"},
		{
			"certificate without TLS",
			"checks:\n- name: a\n  http: {url: \"http://127.0.0.1/\", certificate: c.pem}\ngroups: []\n",
			"f:3: checks[0].http.certificate: \"c.pem\" is not a plain absolute path: write it like /etc/vipd/check.pem",
		},
		{
			"certificate without HTTPS",
			"checks:\n- name: a\n  http: {url: \"http://127.0.0.1/\", certificate: /c.pem}\ngroups: []\n",
			"f:3: checks[0].http.certificate: a client certificate requires HTTPS: " +
				"write https:// in `url`, or remove `certificate`",
		},
		{"routed with a network", "groups:\n- name: a\n  routed: true\n  addresses: [10.99.0.1/24]\n",
			"f:4: groups[0].addresses[0]: 10.99.0.1/24 is a subnet, but a routed group needs host routes: " +
				"write 10.99.0.1/32"},
		{"routed and probed", "groups:\n- name: a\n  routed: true\n  probe: true\n  addresses: [10.99.0.1/32]\n",
			"f:4: groups[0].probe: a routed address cannot be probed with ARP: remove `probe` or `routed`"},
		{"notify without a script", groupWith(goodAddress + "notify: {timeout: 5s}"),
			"f:5: groups[0].notify: no script is configured: " +
				"add one of `master`, `backup`, `fault`, `stop` and `any`, as in `any: /etc/vipd/scripts/notify`"},
		{"notify with a command line", groupWith(goodAddress + "notify:\n  master: /bin/up now"),
			"f:6: groups[0].notify.master: scripts are not run by a shell, so arguments need their own key: " +
				"write `{path: /bin/up, args: [now]}`"},
		{"notify with a relative path", groupWith(goodAddress + "notify:\n  any: notify.sh"),
			"f:6: groups[0].notify.any: \"notify.sh\" is not a plain absolute path: " +
				"write it like /etc/vipd/scripts/check-haproxy"},
		{"notify with a keepalived key", groupWith(goodAddress + "notify:\n  notify_master: /bin/up"),
			"f:6: groups[0].notify.notify_master: unknown key: known keys: master, backup, fault, stop, any, timeout"},
		{"notify timeout too long", groupWith(goodAddress + "notify: {any: /bin/n, timeout: 2h}"),
			"f:5: groups[0].notify.timeout: 2h is out of range: use 1ms to 1h; the default is 30s"},
		{"name of a set", groupWith(goodAddress + "together: a b"),
			"f:5: groups[0].together: \"a b\" is not the name of a set: " +
				"use at most 63 letters, digits, `_`, `.` and `-`, with a letter or digit first"},
		{"no addresses", groupWith("priority: 7"),
			"f:2: groups[0].addresses: is missing: list them under `addresses:`, or remove the group"},
		{"empty addresses", groupWith("addresses: []"),
			"f:4: groups[0].addresses: is missing: list them under `addresses:`, or remove the group"},
		{"octet too large", groupWith("addresses:\n- 10.0.0.1/24\n- 192.168.1.300/24"),
			"f:6: groups[0].addresses[1]: 192.168.1.300/24 is not an address: " +
				"write it as 192.168.1.100/24 or 2001:db8::100/64"},
		{"address is empty", groupWith(`addresses: [""]`),
			"f:4: groups[0].addresses[0]: \"\" is not an address: write it as 192.168.1.100/24 or 2001:db8::100/64"},
		{"address without address", groupWith("addresses: [{label: eth0}]"),
			"f:4: groups[0].addresses[0]: the address is missing: add `address: 192.168.1.100/24`"},
		{"address is a list", groupWith("addresses: [[10.0.0.1]]"),
			"f:4: groups[0].addresses[0]: a list is not a mapping: write it as `key: value`; " +
				"known keys: address, interface, label, peer, broadcast, scope, noprefixroute, preferred_lft"},
		{"prefix too long", groupWith("addresses: [10.0.0.1/33]"),
			"f:4: groups[0].addresses[0]: 10.0.0.1/33 is not an address: write it as 192.168.1.100/24 or 2001:db8::100/64"},
		{"prefix is empty", groupWith("addresses: ['2001:db8::1/']"),
			"f:4: groups[0].addresses[0]: 2001:db8::1/ is not an address: write it as 192.168.1.100/24 or 2001:db8::100/64"},
		{"prefix length 0", groupWith("addresses: [10.0.0.1/0]"),
			"f:4: groups[0].addresses[0]: 10.0.0.1/0 is not a host address: use a unicast address, such as 192.168.1.100/24"},
		{"netmask", groupWith("addresses: [10.0.0.1/255.255.240.0]"),
			"f:4: groups[0].addresses[0]: 10.0.0.1/255.255.240.0 is not an address: " +
				"write it as 192.168.1.100/24 or 2001:db8::100/64"},
		{"zone", groupWith("addresses: ['fe80::1%eth1/64']"),
			"f:4: groups[0].addresses[0]: fe80::1%eth1/64 is not an address: " +
				"write it as 192.168.1.100/24 or 2001:db8::100/64"},
		{"IPv4-mapped address", groupWith("addresses: ['::ffff:10.0.0.1']"),
			"f:4: groups[0].addresses[0]: ::ffff:10.0.0.1/128 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"network address", groupWith("addresses: [10.0.0.0/24]"),
			"f:4: groups[0].addresses[0]: 10.0.0.0/24 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"IPv6 network address", groupWith("addresses: ['2001:db8::/64']"),
			"f:4: groups[0].addresses[0]: 2001:db8::/64 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"broadcast", groupWith("addresses: [10.0.0.63/26]"),
			"f:4: groups[0].addresses[0]: 10.0.0.63/26 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"limited broadcast", groupWith("addresses: [255.255.255.255]"),
			"f:4: groups[0].addresses[0]: 255.255.255.255/32 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"multicast", groupWith("addresses: [224.0.0.18]"),
			"f:4: groups[0].addresses[0]: 224.0.0.18/32 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"IPv6 multicast", groupWith("addresses: ['ff02::12']"),
			"f:4: groups[0].addresses[0]: ff02::12/128 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"loopback", groupWith("addresses: [127.0.0.1/8]"),
			"f:4: groups[0].addresses[0]: 127.0.0.1/8 is not a host address: " +
				"use a unicast address, such as 192.168.1.100/24"},
		{"unspecified", groupWith("addresses: ['::']"),
			"f:4: groups[0].addresses[0]: ::/128 is not a host address: use a unicast address, such as 192.168.1.100/24"},
		{"address twice in a group", groupWith("addresses:\n- 10.0.0.1/24\n- {address: 10.0.0.1/32, label: eth0}"),
			"f:6: groups[0].addresses[1].address: 10.0.0.1 is also on line 5: remove one of them; " +
				"an address can be in one group only"},
		{"address in two groups", groupWith(goodAddress) + "- name: db\n  interface: eth0\n  addresses:\n  - 10.0.0.1\n",
			"f:9: groups[1].addresses[0]: 10.0.0.1 is also on line 4: remove one of them; " +
				"an address can be in one group only"},

		{"no interface", "groups:\n- name: web\n  addresses: [10.0.0.1/24, 10.0.0.2/24]\n",
			"f:2: groups[0].interface: no interface is named for 10.0.0.1/24: add `interface: " +
				"eth0` to the group or to the address"},
		{"interface too long", strings.Replace(groupWith(goodAddress), "eth0", "abcdefghijklmnop", 1),
			"f:3: groups[0].interface: \"abcdefghijklmnop\" is not an interface name: " +
				"use 1 to 15 characters without space, `/` and `:`, as in eth0 or bond0.100"},
		{"interface of an address", groupWith("addresses:\n- address: 10.0.0.1/24\n  interface: eth/0"),
			"f:6: groups[0].addresses[0].interface: \"eth/0\" is not an interface name: " +
				"use 1 to 15 characters without space, `/` and `:`, as in eth0 or bond0.100"},

		{"label of another interface", groupWith("addresses: [{address: 10.0.0.1/24, label: 'eth1:0'}]"),
			"f:4: groups[0].addresses[0].label: eth1:0 is not a label of an address on eth0: " +
				"write eth0 or eth0:x, with at most 15 bytes"},
		{"label continues the name", groupWith("addresses: [{address: 10.0.0.1/24, label: eth00}]"),
			"f:4: groups[0].addresses[0].label: eth00 is not a label of an address on eth0: " +
				"write eth0 or eth0:x, with at most 15 bytes"},
		{"label ends with the colon", groupWith("addresses: [{address: 10.0.0.1/24, label: 'eth0:'}]"),
			"f:4: groups[0].addresses[0].label: eth0: is not a label of an address on eth0: " +
				"write eth0 or eth0:x, with at most 15 bytes"},
		{"label too long", groupWith("addresses: [{address: 10.0.0.1/24, label: 'eth0:abcdefghijk'}]"),
			"f:4: groups[0].addresses[0].label: eth0:abcdefghijk is not a label of an address on eth0: " +
				"write eth0 or eth0:x, with at most 15 bytes"},
		{"label on IPv6", groupWith("addresses: [{address: '2001:db8::1', label: eth0}]"),
			"f:4: groups[0].addresses[0].label: IPv6 addresses have no labels: remove it"},

		{"scope on IPv6", groupWith("addresses: [{address: '2001:db8::1', scope: link}]"),
			"f:4: groups[0].addresses[0].scope: an IPv6 address has an implicit scope: remove it"},
		{"scope unknown", groupWith("addresses: [{address: 10.0.0.1, scope: lan}]"),
			"f:4: groups[0].addresses[0].scope: lan is not a scope: use global, site, link, host or a number, 0 to 254"},
		{"scope nowhere", groupWith("addresses: [{address: 10.0.0.1, scope: 255}]"),
			"f:4: groups[0].addresses[0].scope: 255 is not a scope: use global, site, link, host or a number, 0 to 254"},
		{"broadcast on IPv6", groupWith("addresses: [{address: '2001:db8::1', broadcast: +}]"),
			"f:4: groups[0].addresses[0].broadcast: 2001:db8::1/128 cannot have this broadcast address: " +
				"remove it, or write `broadcast: +` for the last address of an IPv4 network"},
		{"broadcast is the address", groupWith("addresses: [{address: 10.0.0.1, broadcast: +}]"),
			"f:4: groups[0].addresses[0].broadcast: 10.0.0.1/32 cannot have this broadcast address: " +
				"remove it, or write `broadcast: +` for the last address of an IPv4 network"},
		{"peer of the other family", groupWith("addresses: [{address: 10.0.0.1, peer: 'fd00::1'}]"),
			"f:4: groups[0].addresses[0].peer: fd00::1 cannot be the peer of 10.0.0.1: " +
				"write the address of the other end of the link, of the same family"},
		{"peer with a prefix", groupWith("addresses: [{address: 10.0.0.1, peer: 10.0.0.2/32}]"),
			"f:4: groups[0].addresses[0].peer: 10.0.0.2/32 is not an address: " +
				"write it as 192.168.1.2 or 2001:db8::2, without a prefix length or port"},
		{"peer is the address", groupWith("addresses: [{address: 10.0.0.1, peer: 10.0.0.1}]"),
			"f:4: groups[0].addresses[0].peer: 10.0.0.1 cannot be the peer of 10.0.0.1: " +
				"write the address of the other end of the link, of the same family"},
		{"finite preferred_lft", groupWith("addresses: [{address: 10.0.0.1, preferred_lft: 300}]"),
			"f:4: groups[0].addresses[0].preferred_lft: 300 is not a valid choice: write `preferred_lft: " +
				"0` to keep the address from being used as a source, or `forever`; vipd renews lifetimes itself"},

		{"priority 0", groupWith(goodAddress + "priority: 0"),
			"f:5: groups[0].priority: 0 is out of range: use 1 to 254; " +
				"to keep a node from holding the group, give it 0 under `priorities`"},
		{"priority 255", groupWith(goodAddress + "priority: 255"),
			"f:5: groups[0].priority: 255 is out of range: use 1 to 254; " +
				"to keep a node from holding the group, give it 0 under `priorities`"},
		{"priority is a string", groupWith(goodAddress + "priority: high"),
			"f:5: groups[0].priority: `high` is not an integer: write decimal digits"},
		{"fractional priority", groupWith(goodAddress + "priority: 1.5"),
			"f:5: groups[0].priority: `1.5` is not an integer: write decimal digits"},
		{"priority of a node", groupWith(goodAddress + "priorities:\n  n1: 254\n  n2: -1"),
			"f:7: groups[0].priorities.n2: -1 is out of range: use 1 to 254, or 0 for a node that never holds the group"},
		{"node name", groupWith(goodAddress + "priorities: {node_1: 5}"),
			"f:5: groups[0].priorities.node_1: \"node_1\" is not a node name: " +
				"use at most 63 letters, digits, `-` and `.`, as in node1 or db-2.example"},
		{"node twice", groupWith(goodAddress + "priorities: {n1: 5, n1: 6}"),
			"f:5: groups[0].priorities.n1: is also on line 5: keep one of them"},
		{"priorities is a list", groupWith(goodAddress + "priorities: [n1]"),
			"f:5: groups[0].priorities: a list is not a mapping: write it as `key: value`"},

		{"preempt", groupWith(goodAddress + "preempt: maybe"),
			"f:5: groups[0].preempt: `maybe` is not true or false: write true or false"},
		{"delay without a unit", groupWith(goodAddress + "preempt_delay: 30"),
			"f:5: groups[0].preempt_delay: 30 has no unit: write 30s or 30ms"},
		{"delay is a string", groupWith(goodAddress + "preempt_delay: soon"),
			"f:5: groups[0].preempt_delay: \"soon\" is not a duration: write it as 50ms, 3s or 1m30s"},
		{"delay too long", groupWith(goodAddress + "preempt_delay: 1h"),
			"f:5: groups[0].preempt_delay: 1h is out of range: use 0s to 1000s"},
		{"weight negative", groupWith(goodAddress + "link_weight: -10"),
			"f:5: groups[0].link_weight: -10 is out of range: use 0 to 253; 0 ignores missing links as long as one works"},
		{"apart without a name", groupWith(goodAddress + "apart: {strict: true}"),
			"f:5: groups[0].apart: \"\" is not the name of a set: " +
				"use at most 63 letters, digits, `_`, `.` and `-`, with a letter or digit first"},
		{"apart is a list", groupWith(goodAddress + "apart: [db]"),
			"f:5: groups[0].apart: a list is not a mapping: write it as `key: value`; known keys: set, strict"},
		{"apart, strict in one",
			groupWith(goodAddress+"apart: s") +
				"- {name: db, interface: eth0, addresses: [10.0.0.2], apart: {set: s, strict: true}}\n",
			"f:6: groups[1].apart: set s is strict in one group and not in another: write the same in all groups of the set"},
		{
			"apart and together",
			groupWith(goodAddress+"apart: s\ntogether: t") +
				"- {name: db, interface: eth0, addresses: [10.0.0.2], apart: s, together: t}\n",
			"f:7: groups[1].apart: a group with `apart: s` and `together: t` is also on line 5: " +
				"two groups cannot be both apart and together",
		},
		{"empty nodes", groupWith(goodAddress + "nodes: []"),
			"f:5: groups[0].nodes: the list is empty, so no node could hold the group: " +
				"list at least one node, or remove the key"},
		{"nodes with an invalid name", groupWith(goodAddress + "nodes: [n1, n_2]"),
			"f:5: groups[0].nodes[1]: \"n_2\" is not a node name: " +
				"use at most 63 letters, digits, `-` and `.`, as in node1 or db-2.example"},
		{"priority for an excluded node", groupWith(goodAddress + "nodes: [n1]\npriorities: {n1: 5, n2: 6, n3: 0}"),
			"f:6: groups[0].priorities.n2: n2 is not under `nodes`, so it never holds the group: " +
				"add it there, or remove it here"},
		{"selector", groupWith(goodAddress + "selector: {rack: ''}"),
			"f:5: groups[0].selector.rack: \"\" is not a label: " +
				"use at most 63 letters, digits, `_`, `.` and `-`, with a letter or digit first"},
		{"selector is a string", groupWith(goodAddress + "selector: rack=a"),
			"f:5: groups[0].selector: `rack=a` is not a mapping: write it as `key: value`"},
		{"balance without preemption", groupWith(goodAddress + "balance: true\npreempt: false"),
			"f:5: groups[0].balance: balancing requires preemption, but `preempt` is false: remove one of the two"},
		{"damping too long", groupWith(goodAddress + "damping: 2h"),
			"f:5: groups[0].damping: 2h is out of range: use 0s to 1h; 0s disables damping"},
		{"delay negative", groupWith(goodAddress + "preempt_delay: -1s"),
			"f:5: groups[0].preempt_delay: -1s is out of range: use 0s to 1000s"},

		{"vrrp without a router ID", vrrpWith(""),
			"f:5: groups[0].vrrp.virtual_router_id: is missing: add `virtual_router_id: " +
				"51`, with the same ID as on the peers"},
		{"router ID 0", vrrpWith("virtual_router_id: 0"),
			"f:6: groups[0].vrrp.virtual_router_id: is missing: add `virtual_router_id: " +
				"51`, with the same ID as on the peers"},
		{
			"router ID 256", vrrpWith("virtual_router_id: 256"),
			"f:6: groups[0].vrrp.virtual_router_id: 256 is out of range: use 1 to 255",
		},
		{
			"router ID twice",
			vrrpWith("virtual_router_id: 51") +
				"- {name: db, interface: eth0, addresses: [10.0.0.2], vrrp: {virtual_router_id: 51}}\n",
			"f:7: groups[1].vrrp.virtual_router_id: 51 for IPv4 on eth0 is also on line 6: " +
				"groups on one interface need distinct IDs within an address family",
		},
		{"version 4", vrrpWith("virtual_router_id: 51\nversion: 4"),
			"f:7: groups[0].vrrp.version: 4 is not a valid choice: use 2 (RFC 3768) or 3 (RFC 9568)"},
		{"version 2 with IPv6", groupWith("addresses: ['2001:db8::1/64']\nvrrp: {virtual_router_id: 51, version: 2}"),
			"f:5: groups[0].vrrp.version: version 2 is for IPv4: use 3"},
		{"fraction of a second in version 2", vrrpWith("virtual_router_id: 51\nadvert_int: 1500ms"),
			"f:7: groups[0].vrrp.advert_int: version 2 cannot advertise every 1.5s: use a multiple of 1s from 1s to 4m15s"},
		{"interval 0", vrrpWith("virtual_router_id: 51\nversion: 3\nadvert_int: 0s"),
			"f:8: groups[0].vrrp.advert_int: version 3 cannot advertise every 0s: " +
				"use a multiple of 10ms from 10ms to 40.95s"},
		{"interval too long for version 3", vrrpWith("virtual_router_id: 51\nversion: 3\nadvert_int: 41s"),
			"f:8: groups[0].vrrp.advert_int: version 3 cannot advertise every 41s: " +
				"use a multiple of 10ms from 10ms to 40.95s"},
		{"password too long", vrrpWith("virtual_router_id: 51\nauth_pass: secretary"),
			"f:7: groups[0].vrrp.auth_pass: the password has 9 bytes: shorten it to 8, which is all that keepalived sends"},
		{"password in version 3", vrrpWith("virtual_router_id: 51\nversion: 3\nauth_pass: secret"),
			"f:8: groups[0].vrrp.auth_pass: version 3 has no authentication: remove it; keepalived ignores it too"},
		{"checksum in version 2", vrrpWith("virtual_router_id: 51\nv3_checksum_as_v2: true"),
			"f:7: groups[0].vrrp.v3_checksum_as_v2: it applies only to version 3 over IPv4: remove it"},
		{"min_ttl 256", vrrpWith("virtual_router_id: 51\nunicast_peers: [10.0.0.9]\nmin_ttl: 256"),
			"f:8: groups[0].vrrp.min_ttl: 256 is out of range: use 1 to 255; 255 accepts only peers on the same link"},
		{"min_ttl with multicast", vrrpWith("virtual_router_id: 51\nmin_ttl: 255"),
			"f:7: groups[0].vrrp.min_ttl: it applies only with `unicast_peers`: remove it; " +
				"multicast adverts must have 255 anyway"},
		{"vrrp priority 0", vrrpWith("virtual_router_id: 51\npriority: 0"),
			"f:7: groups[0].vrrp.priority: 0 is out of range: use 1 to 254, or 255 for the owner of the addresses; " +
				"the default is the group's highest priority"},
		{"label on a virtual MAC",
			groupWith(
				"addresses: [{address: 10.0.0.1, label: 'eth0:1'}]\nvrrp: {virtual_router_id: 51, virtual_mac: true}"),
			"f:4: groups[0].addresses[0].label: with virtual_mac the address is on a macvlan interface, not on eth0: " +
				"remove the label, or `virtual_mac`"},
		{
			"guard", groupWith(goodAddress + "guard: none"),
			"f:5: groups[0].guard: none is not a valid choice: write one of all, arp",
		},
		{"on_quorum_loss", groupWith(goodAddress + "on_quorum_loss: keep"),
			"f:5: groups[0].on_quorum_loss: keep is not a valid choice: write one of release, vrrp"},
		{"two families", groupWith("addresses: [10.0.0.1/24, '2001:db8::1/64']\nvrrp: {virtual_router_id: 51}"),
			"f:5: groups[0].vrrp: the group has both IPv4 and IPv6 addresses (10.0.0.1, 2001:db8::1), " +
				"but an advert carries only one family: make a second group for the others, or name them under `excluded`"},
		{"vrrp without an interface",
			"groups:\n- name: web\n  addresses: [{address: 10.0.0.1, interface: eth0}]\n  vrrp: {virtual_router_id: 51}\n",
			"f:4: groups[0].vrrp: the group names no interface to send adverts on: add `interface: eth0` to the group"},
		{"excluded address is not in the group", vrrpWith("virtual_router_id: 51\nexcluded: [10.0.0.9]"),
			"f:7: groups[0].vrrp.excluded[0]: 10.0.0.9 is not an address of the group: " +
				"list it under the group's `addresses` too"},
		{"all excluded", vrrpWith("virtual_router_id: 51\nexcluded: [10.0.0.1]"),
			"f:5: groups[0].vrrp: no address is left to advertise: remove one from `excluded`"},
		{"unicast peer with a prefix", vrrpWith("virtual_router_id: 51\nunicast_peers: [10.0.0.7/24]"),
			"f:7: groups[0].vrrp.unicast_peers[0]: 10.0.0.7/24 is not an address: " +
				"write it as 192.168.1.2 or 2001:db8::2, without a prefix length or port"},
		{"peer of the other family", vrrpWith("virtual_router_id: 51\nunicast_peers: ['fe80::1']"),
			"f:7: groups[0].vrrp.unicast_peers[0]: fe80::1 is not in the address family of the group: " +
				"use the peer's address in that family"},
		{"unicast peer is multicast", vrrpWith("virtual_router_id: 51\nunicast_peers: [224.0.0.18]"),
			"f:7: groups[0].vrrp.unicast_peers[0]: 224.0.0.18 is not a host's address: " +
				"name the peer's own address on the segment; for multicast leave `unicast_peers` out"},
		{"unicast peer is a virtual IP", vrrpWith("virtual_router_id: 51\nunicast_peers: [10.0.0.7, 10.0.0.1]"),
			"f:7: groups[0].vrrp.unicast_peers[1]: 10.0.0.1 is an address of the group: name the peer's own address"},

		{
			"several errors, sorted by line",
			"groups:\n- interface: eth0\n  priority: 0\n  addresses: [10.0.0.1/99]\n  preempt: 1\n", "" +
				"f:2: groups[0].name: is missing: add `name: web`\n" +
				"f:3: groups[0].priority: 0 is out of range: use 1 to 254; " +
				"to keep a node from holding the group, give it 0 under `priorities`\n" +
				"f:4: groups[0].addresses[0]: 10.0.0.1/99 is not an address: " +
				"write it as 192.168.1.100/24 or 2001:db8::100/64\n" +
				"f:5: groups[0].preempt: `1` is not true or false: write true or false",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s, err := Parse("f", []byte(tt.in))
			if err == nil {
				t.Fatalf("accepted as %+v:\n%s", s, tt.in)
			}
			if diff := cmp.Diff(tt.want, err.Error()); diff != "" {
				t.Errorf("error (-want +got):\n%s", diff)
			}
			if s.Groups != nil {
				t.Errorf("Parse returned groups along with the error: %+v", s)
			}
		})
	}
}

func TestValidateNamesGroupsWithoutLines(t *testing.T) {
	address := func(s string) state.Address {
		return state.Address{Prefix: netip.MustParsePrefix(s), Interface: "eth0"}
	}
	s := Spec{Groups: []state.Group{
		{Name: "web", Priority: 100,
			Addresses: []state.Address{address("10.0.0.1/24"), {Prefix: netip.MustParsePrefix("::ffff:10.0.0.2/128")}}},
		{Name: "db", Priority: 100, Addresses: []state.Address{address("10.0.0.1/32")}},
		{Name: "db", Priority: 300, Addresses: []state.Address{{Interface: "eth0"}}},
	}}
	want := strings.Join([]string{
		"groups[db].addresses[0]: 10.0.0.1 is also at groups[web].addresses[0]: remove one of them; " +
			"an address can be in one group only",
		"groups[db].name: group db is also at groups[db].name: rename one of them",
		"groups[db].priority: 300 is out of range: use 1 to 254; " +
			"to keep a node from holding the group, give it 0 under `priorities`",
		"groups[web].addresses[1]: ::ffff:10.0.0.2/128 is not a host address: " +
			"use a unicast address, such as 192.168.1.100/24",
		"groups[web].interface: no interface is named for ::ffff:10.0.0.2/128: add `interface: " +
			"eth0` to the group or to the address",
	}, "\n")
	err := Validate(s)
	if err == nil {
		t.Fatal("accepted")
	}
	if diff := cmp.Diff(want, err.Error()); diff != "" {
		t.Errorf("error (-want +got):\n%s", diff)
	}
}

func TestValidateBoundsCounts(t *testing.T) {
	group := func(i, addresses int) state.Group {
		g := state.Group{Name: fmt.Sprintf("g%d", i), Priority: 1, Interface: "eth0"}
		for j := range addresses {
			ip := netip.AddrFrom4([4]byte{10, byte(i), byte(j >> 8), byte(j)})
			g.Addresses = append(g.Addresses, state.Address{Prefix: netip.PrefixFrom(ip, 32), Interface: "eth0"})
		}
		return g
	}
	full := Spec{Groups: []state.Group{group(0, MaxAddresses-1), group(1, 1)}}
	if err := Validate(full); err != nil {
		t.Errorf("%d addresses: %v", MaxAddresses, err)
	}
	full.Groups = append(full.Groups, group(2, 1))
	want := "groups: there are 4001 addresses: use at most 4000"
	if err := Validate(full); err == nil || err.Error() != want {
		t.Errorf("one address too many: %v, want %s", err, want)
	}
	want = "groups: there are 1001 groups: use at most 1000; addresses that move together can share a group"
	if err := Validate(Spec{Groups: make([]state.Group, MaxGroups+1)}); err == nil || err.Error() != want {
		t.Errorf("too many groups: %v, want %s", err, want)
	}
}
