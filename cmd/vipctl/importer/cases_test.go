package importer

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// withInstance returns a vrrp_instance for 192.0.2.10 with additional lines.
func withInstance(more string) string {
	return "vrrp_instance VI_1 {\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {\n192.0.2.10/24\n}\n" + more +
		"\n}\n"
}

// script returns a vrrp_script block and the directive that tracks it.
func script(more string) (definition, track string) {
	return "vrrp_script chk {\nscript /etc/vipd/scripts/chk\n" + more + "\n}\n", "track_script {\nchk\n}"
}

// importText imports one configuration per node, or a single one for all nodes. It returns the specification, a line
// "---", and the report.
func importText(t *testing.T, texts ...string) string {
	t.Helper()
	files := map[string]string{}
	for i, text := range texts {
		files[string(rune('a'+i))] = text
	}
	dir := write(t, files)
	var sources []Source
	for _, name := range slices.Sorted(maps.Keys(files)) {
		s := Source{File: dir + "/" + name, ID: name}
		if len(texts) > 1 {
			s.Node = name
		}
		sources = append(sources, s)
	}
	r, err := Import(sources...)
	if err != nil {
		return strings.ReplaceAll("refused: "+err.Error(), dir, "")
	}
	return strings.ReplaceAll(render(t, r), dir, "")
}

// expect checks that got contains each of the strings. A string that starts with "!" must be absent.
func expect(t *testing.T, got string, want ...string) {
	t.Helper()
	// Nearly every import warns about the failover timeout. Relabel that, so that cases can require no other warning.
	got = strings.Replace(got, "warning: keepalived fails over", "note: keepalived fails over", 1)
	for _, s := range want {
		part, absent := strings.CutPrefix(s, "!")
		if strings.Contains(got, part) == absent {
			t.Errorf("output contains %q = %t, want %t:\n%s", part, absent, !absent, got)
		}
	}
}

// The importer reproduces keepalived 2.2's handling of misleading lines and tolerated mistakes. Each case was verified
// against keepalived's source or behaviour.
func TestReadsAsKeepalived(t *testing.T) {
	for _, tt := range keepalivedCases {
		t.Run(tt.name, func(t *testing.T) { expect(t, importText(t, tt.text), tt.want...) })
	}
}

// An instance that tracks a script with weight -50.
var chkBlock, trackChk = script("weight -50")

// Tracked processes and files, two of them with weights that keepalived ignores.
const (
	trackable = "vrrp_track_process p {\nprocess p\nweight 300\nquorum 3\nquorum_max 2\n}\nvrrp_track_process " +
		"process {\nprocess q\nweight 20\n}\n" +
		"track_file f {\nfile /run/f\nweight 300\n}\ntrack_file file {\nfile /run/g\nweight 254\n}\n"
	trackAll = "track_process {\np\nprocess\n}\ntrack_file {\nf\nfile\n}"
)

var keepalivedCases = []struct {
	name, text string
	want       []string
}{
	{"strict mode sends no password",
		"global_defs {\nvrrp_strict\n}\n" + withInstance("authentication {\nauth_type PASS\nauth_pass 1111\n}"),
		[]string{
			"!auth_pass: ", "auth_pass ***: not needed: keepalived sends no password without an auth_type, in strict mode",
		}},
	{"strict mode of an instance", withInstance("strict_mode\nauthentication {\nauth_type PASS\nauth_pass 1111\n}"),
		[]string{"!auth_pass: "}},
	{"duplicate notify script",
		withInstance("notify_master \"/etc/vipd/scripts/n one\"\nnotify_master \"/etc/vipd/scripts/n two\""),
		[]string{"args: [one]", "n two\": not needed: keepalived uses only the first notify_master"}},
	{"an owner ignores weights", chkBlock + withInstance("priority 255\n"+trackChk),
		[]string{"!checks: [chk", "chk: not needed: keepalived ignores weights at priority 255"}},
	{"priority 255 becomes 254", withInstance("priority 255"),
		[]string{"priority: 254", "!vrrp: {virtual_router_id: 51, priority"}},
	{"state MASTER implies priority 255", chkBlock + withInstance("state MASTER\n"+trackChk), []string{"!checks: [chk"}},
	{"a sync group ignores weights", chkBlock + withInstance(trackChk) + "vrrp_sync_group G {\ngroup {\nVI_1\n}\n}\n",
		[]string{"!checks: [chk", "chk: not needed: keepalived ignores weights at priority 255, and in a sync group"}},
	{"sync_group_tracking_weight",
		chkBlock + withInstance(trackChk) + "vrrp_sync_group G {\ngroup {\nVI_1\n}\nsync_group_tracking_weight\n}\n",
		[]string{"checks: [chk"}},
	{"weight out of range", strings.Replace(chkBlock, "-50", "-300", 1) + withInstance(trackChk), []string{"weight: -254"}},
	{"weights of processes and files", trackable + withInstance(trackAll),
		[]string{"checks: [f, file, p, process]", "weight: 254", "weight 300: not needed"}},
	{"weights of processes and files in a sync group",
		trackable + withInstance(trackAll) + "vrrp_sync_group G {\ngroup {\nVI_1\n}\n}\n",
		[]string{"checks: [f, p, process]"}},
	{"a process that an owner and its sync group both track",
		"vrrp_track_process p {\nprocess p\n}\n" + withInstance("priority 255\ntrack_process {\np weight 5 reverse\n}") +
			"vrrp_sync_group G {\ngroup {\nVI_1\n}\ntrack_process {\np\n}\n}\n",
		[]string{"reverse: true", "!nothing happens if p fails"}},
	{"unknown notify user", withInstance("notify_master /etc/vipd/scripts/n nosuchuser"),
		[]string{"!notify:", "n nosuchuser: unsupported: keepalived treats nosuchuser as a user name and runs no script"}},
	{"known notify user", withInstance("notify_master /etc/vipd/scripts/n root"),
		[]string{"notify: {master: /etc/vipd/scripts/n}"}},
	{"a number with a unit", strings.Replace(chkBlock, "weight -50", "interval 2s", 1) + withInstance(trackChk),
		[]string{"interval: 2s"}},
	{"a line for another host", withInstance("@web1 priority 150"),
		[]string{"!150}", "/a:7: vrrp_instance VI_1 / @web1 priority 150: not needed: only on web1"}},
	{"lines for other hosts only", withInstance("@web1 priority 150\n@web2 priority 90"),
		[]string{
			"/a:7: warning: the file has @ lines for web1 and web2, but none for a; pass the right name with --config-id",
		}},
	{"lines for this host, too", withInstance("@web1 priority 150\n@a priority 90"), []string{"!warning"}},
	{"lines for all hosts but one", withInstance("@web1 priority 150\n@^web1 priority 90"), []string{"!warning"}},
	{"variable not followed by a space",
		"$DIR=/etc/vipd/scripts\nvrrp_script chk {\nscript $DIR/chk\n}\n" + withInstance(""),
		[]string{"/a:3: warning: script $DIR/chk: keepalived expands $DIR only before a space; write ${DIR}"}},
	{"untracked script", chkBlock + withInstance(""),
		[]string{
			"/a:1: warning: vrrp_script chk: nothing tracks it, so keepalived does not run it either; " +
				"if a group should depend on it, list it in a track_script block first",
		}},
	{"misspelled script name", chkBlock + withInstance("track_script {\nchkk\n}"),
		[]string{"/a:12: warning: chkk is tracked but not defined, so it never runs; did you mean `chk`?"}},
	{"nopreempt with state MASTER", withInstance("state MASTER\npriority 100\nnopreempt"),
		[]string{"!preempt: false}", "/a:9: warning: keepalived ignores nopreempt with state MASTER"}},
	{"the last brace is missing", strings.TrimSuffix(withInstance(""), "\n}\n"),
		[]string{"- name: VI_1", "vrrp_instance VI_1 is not closed"}},
	{"extra closing brace", withInstance("") + "}\n", []string{"- name: VI_1", "/a:9: warning: unmatched }"}},
	{"a virtual server without a brace",
		withInstance("") + "virtual_server 192.0.2.10 80\ndelay_loop 6\nreal_server 192.0.2.2 80 {\nweight 1\n}\n}\n",
		[]string{"- name: VI_1"}},
	{"unexpected nested block", withInstance("track_process {\np {\nprocess nginx\n}\n}"), []string{"- name: VI_1"}},
	{"duplicate definitions", chkBlock + withInstance(trackChk) + chkBlock + withInstance(trackChk),
		[]string{"- name: VI_1", "checks: [chk]", "VI_1: not needed: already defined at"}},
	{"escaped quotes", "vrrp_script chk {\nscript \\\"/etc/vipd/scripts/chk\\\"\n}\n" + withInstance(trackChk),
		[]string{"script: /etc/vipd/scripts/chk"}},
	{"a label of another interface", strings.Replace(withInstance(""), "/24", "/24 dev eth1 label eth0:1", 1),
		[]string{"interface: eth1}", "!label:", "translated: without its label"}},
	{"a dotted mask", strings.Replace(withInstance(""), "/24", "/255.255.255.0", 1),
		[]string{"192.0.2.10/32", "keepalived reads the prefix length as /32"}},
	{"a mask out of range", strings.Replace(withInstance(""), "/24", "/33", 1), []string{"192.0.2.10/32"}},
	{"a mask and a comma", strings.Replace(withInstance(""), "/24", "/24,", 1), []string{"192.0.2.10/24"}},
	{"password is truncated", withInstance("authentication {\nauth_type PASS\nauth_pass 123456789\n}"),
		[]string{`auth_pass: "12345678"`}},
	{"a password without a type", withInstance("authentication {\nauth_pass 1111\n}"), []string{"!auth_pass: "}},
	{
		"a type with a semicolon", withInstance("authentication {\nauth_type PASS;\nauth_pass 1111;\n}"),
		[]string{"!auth_pass: "},
	},
	{"version 3 sends no password",
		withInstance("version 3\nadvert_int 0.5\nauthentication {\nauth_type PASS\nauth_pass 1111\n}"),
		[]string{"!auth_pass: ", "advert_int: 500ms"}},
	{"a priority with a comma", withInstance("priority 150,"),
		[]string{"!150}", "priority 150,: not needed",
			"/a:7: warning: priority 150,: not an integer from 1 to 255, so keepalived ignores it"}},
	{"a pipe without a shell", "vrrp_script chk {\nscript \"/etc/vipd/scripts/chk | grep ok\"\n}\n" + withInstance(trackChk),
		[]string{"args: ['|', grep, ok]",
			"/a:2: warning: keepalived uses no shell, so it passes | as an argument to /etc/vipd/scripts/chk; " +
				"write a script for the whole command"}},
	{"a shell with a pipe", withInstance("notify_master \"/usr/bin/sh -c 'echo a | cat'\""), []string{"!uses no shell"}},
	{"a script without quotes", "vrrp_script chk {\nscript /etc/vipd/scripts/chk 80\n}\n" + withInstance(trackChk),
		[]string{"script: /etc/vipd/scripts/chk\n", "warning: keepalived runs /etc/vipd/scripts/chk without 80"}},
	{"route with its default scope", withInstance("virtual_routes {\n198.51.100.0/24 dev eth1 scope link\n}"),
		[]string{"- 198.51.100.0/24 dev eth1\n"}},
	{"weight without its keyword", chkBlock + withInstance("track_script {\nchk 5\n}"),
		[]string{"!checks: [chk",
			"warning: chk 5: keepalived ignores this line because of the text after the name, so chk is not tracked"}},
	{"a sync group without `group`", withInstance("") + "vrrp_sync_group G {\nVI_1\n}\n",
		[]string{
			"/a:9: warning: vrrp_sync_group G: keepalived ignores a sync group without members; list them in `group { }`",
		}},
	{"sync group with an unknown member", withInstance("") + "vrrp_sync_group G {\ngroup {\nVI_1\nVI_2\n}\n}\n",
		[]string{"/a:12: warning: VI_2: there is no vrrp_instance VI_2", "!together"}},
	{"non-breaking space", withInstance("\u00a0priority 150\nadvert_int\u00a02"),
		[]string{"!150}", "!advert_int: 2s",
			"/a:7: warning: the line contains a non-ASCII space or an invisible character, probably pasted " +
				"from a web page; retype it"}},
	{"unclosed quote", withInstance("\"\nvirtual_ipaddress {\n\"192.0.2.11\n}"),
		[]string{"/a:7: warning: \": keepalived ignores this line because of an unclosed quote", "!- 192.0.2.11"}},
	{"typographic quotes", "vrrp_script chk {\nscript “/etc/vipd/scripts/chk”\n}\n" + withInstance(""),
		[]string{
			"/a:2: warning: script “/etc/vipd/scripts/chk”: “ and ” are ordinary characters to " +
				"keepalived; write \" for a quote",
		}},
	{
		"weight override with reverse",
		chkBlock + withInstance("track_script {\nchk weight 20 reverse\n}"), []string{"weight: 20"},
	},
	{"excluded addresses",
		strings.Replace(withInstance("virtual_ipaddress_excluded {\n2001:db8::1/64\n192.0.2.12 dev eth1\n}"), "/24",
			"/24 brd + scope link", 1), []string{"excluded: ['2001:db8::1', 192.0.2.12]"}},
	{"IPv6", strings.Replace(withInstance("priority 20"), "192.0.2.10/24", "fe80::51\n2001:db8::51/64", 1),
		[]string{"2001:db8::51/64"}},
	{
		"a block on one line",
		"vrrp_instance VI_1 { interface eth0 \n virtual_router_id 51 \n virtual_ipaddress { 192.0.2.10/24 } }",
		[]string{"192.0.2.10/24"},
	},
	{"braces on lines of their own",
		"vrrp_instance VI_1\n{\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress\n{\n192.0.2.10/24\n}\n}",
		[]string{"192.0.2.10/24"}},
	{"comment without a marker", withInstance("virtual_ipaddress {\nour address\n}"),
		[]string{"warning: our address: not an IP address, so keepalived ignores it", "192.0.2.10/24"}},
	{"an address of the other family", withInstance("virtual_ipaddress {\nfe80::1\n}"),
		[]string{"warning: fe80::1: keepalived ignores this address, because an earlier one has a different family"}},
	{"a label that is too long", withInstance("virtual_ipaddress {\n192.0.2.11 label muchtoolonglabel:1\n}"),
		[]string{
			"warning: 192.0.2.11 label muchtoolonglabel:1: keepalived ignores the address because of " +
				"label muchtoolonglabel:1",
		}},
	{"an escaped comment marker", withInstance("authentication {\nauth_type PASS\nauth_pass a\\#b\\!c # d\n}"),
		[]string{"auth_pass: a}"}},
	{"a comment marker in quotes", withInstance("authentication {\nauth_type PASS\nauth_pass \"a#b !c\"\n}"),
		[]string{"auth_pass: a#b !c}"}},
	{
		"a comment marker in a password", withInstance("authentication {\nauth_type PASS\nauth_pass P@!1\n}"),
		[]string{"auth_pass: P@}"},
	},
	{"CRLF line endings", strings.ReplaceAll(withInstance("authentication {\nauth_type PASS\nauth_pass 1111\n}"), "\n",
		"\r\n"), []string{`auth_pass: "1111"}`}},
	{"mail settings", "global_defs {\nsmtp_server 192.0.2.1\n}\n" + withInstance("smtp_alert"),
		[]string{"smtp_alert: unsupported: vipd sends no mail", "smtp_server 192.0.2.1: not needed"}},
	{"single quotes belong to a password", withInstance("authentication {\nauth_type PASS\nauth_pass '1111'\n}"),
		[]string{`auth_pass: '''1111'''`}},
	{"unknown keyword", withInstance("lvs_sync_daemon_inteface eth0"), []string{"lvs_sync_daemon_inteface eth0: not needed: ",
		"/a:7: warning: keepalived ignores the unknown keyword lvs_sync_daemon_inteface; " +
			"did you mean `lvs_sync_daemon_interface`?"}},
	{"keywords internal to keepalived",
		"global_defs {\nenable_script_security\nvrrp_iptables\nlvs_flush\n}\n" + withInstance("debug 1"),
		[]string{"!warning"}},
	{"virtual server is reported once",
		withInstance("") + "virtual_server 192.0.2.10 80 {\ndelay_loop 6\nreal_server 192.0.2.2 80 {\nweight 1\n}\n}\n",
		[]string{"virtual_server 192.0.2.10 80: translated", "!delay_loop", "!real_server"}},
	{"no addresses", "vrrp_instance VI_1 {\ninterface eth0\nvirtual_router_id 51\n}\n",
		[]string{"groups: []", "warning: no virtual IPs were found",
			"interface eth0: not needed: part of an instance that is omitted"}},
}

// Checks that vipd cannot express are reported as unsupported.
func TestUnsupportedChecks(t *testing.T) {
	expect(t, importText(t, "vrrp_track_process p {\nprocess p\nquorum_max 0\n}\ntrack_file f {\nfile run/f\n}\n"+
		withInstance("track_process {\np\n}\ntrack_file {\nf\n}")),
		"!checks:", "p: unsupported: vipd cannot require a process to be absent", "f: unsupported: the path is not absolute")
}

// If vipd and the peers would drop each other's adverts, the group is commented out to prevent split brain.
func TestDraftsWaitForPeers(t *testing.T) {
	for _, tt := range []struct{ name, text, reason string }{
		{"AH", withInstance("authentication {\nauth_type AH\nauth_pass a\n}"), "remove `authentication`"},
		{"a password that is cut inside a character", withInstance("authentication {\nauth_type PASS\nauth_pass 1пароль\n}"),
			"shorten auth_pass to its first 4 characters"},
		{"signed adverts", withInstance("auth_hmac {\nkey 1 hex:00\nactive_key 1\n}"), "auth_hmac"},
		{"duplicate address", strings.Replace(withInstance(""), "192.0.2.10/24\n",
			"192.0.2.10/24\n192.0.2.10/24 label eth0:1\n", 1), "remove this line"},
		{
			"different multicast group", "global_defs {\nvrrp_mcast_group4 224.0.0.19\n}\n" + withInstance(""),
			"remove vrrp_mcast_group4",
		},
		{"different multicast group of one instance", withInstance("mcast_dst_ip 224.0.0.19"), "remove mcast_dst_ip"},
		{
			"an old checksum",
			withInstance("version 3\nold_unicast_checksum\nunicast_src_ip 192.0.2.1\nunicast_peer {\n192.0.2.2\n}"),
			"remove old_unicast_checksum",
		},
		{"invalid peers", withInstance("unicast_peer {\nPEER\n}"), ":8: PEER: not an address of the instance's family"},
		{"peers of other hosts", withInstance("unicast_peer {\n@web1 192.0.2.2\n@web2 192.0.2.3\n}"),
			":7: all peers are restricted to other hosts"},
		{"an address that vipd refuses",
			strings.Replace(withInstance(""), "192.0.2.10/24\n", "192.0.2.10/24\n192.0.2.0/24\n", 1),
			"a:6: 192.0.2.0/24 is not a host address"},
		{"an address on two interfaces", withInstance("virtual_ipaddress_excluded {\n192.0.2.10/24 dev eth1\n}"),
			"decide whether the address belongs on eth0 or on eth1"},
		{"no address in the adverts", strings.Replace(withInstance(""), "virtual_ipaddress", "virtual_ipaddress_excluded", 1),
			"a:5: move this address to virtual_ipaddress"},
		{"unicast in strict mode", withInstance("strict_mode\nunicast_src_ip 192.0.2.1\nunicast_peer {\n192.0.2.2\n}"),
			"remove vrrp_strict"},
		{"unicast from an unknown address", withInstance("unicast_peer {\n192.0.2.2\n}"),
			"add `unicast_src_ip` with this host's address"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			expect(t, importText(t, tt.text), "#- name: VI_1", "!\n- name: VI_1", "#  - 192.0.2.10/24",
				tt.reason, "!auth_pass: ")
		})
	}
}

// If one group of a `together` set is a draft, so are the others.
func TestDraftsOfASet(t *testing.T) {
	other := strings.NewReplacer("VI_1", "VI_2", "51", "52", "192.0.2.10",
		"192.0.2.11").Replace(withInstance("authentication {\nauth_type AH\nauth_pass a\n}"))
	pair := withInstance("") + other
	expect(t, importText(t, pair), "\n- name: VI_1", "#- name: VI_2")
	expect(t, importText(t, pair+"vrrp_sync_group G {\ngroup {\nVI_1\nVI_2\n}\n}\n"), "#- name: VI_1", "#- name: VI_2")
}

// A router may use fe80::1 on each of its links.
func TestLinkLocalOnTwoNetworks(t *testing.T) {
	one := strings.Replace(withInstance(""), "192.0.2.10/24", "fe80::1/64\n2001:db8::1/64", 1)
	two := strings.NewReplacer("VI_1", "VI_2", "eth0", "eth1", "db8::1", "db8:1::1").Replace(one)
	expect(t, importText(t, one+two), "\n- name: VI_1", "\n- name: VI_2", "together: VI_1", "!#")
}

// Settings that differ between the nodes' files are merged, reported or rejected.
func TestNodesDiffer(t *testing.T) {
	check, track := script("interval 2")
	const notify = "notify_fault /etc/vipd/scripts/f"
	second := strings.NewReplacer("VI_1", "VI_2", "51", "52", "192.0.2.10", "192.0.2.11")
	crossed := strings.NewReplacer("VI_1", "VI_2", "VI_2", "VI_1")
	for _, tt := range []struct {
		name, a, b string
		want       []string
	}{
		{"a notify script only on the second node", withInstance(""), withInstance(notify),
			[]string{"notify: {fault: /etc/vipd/scripts/VI_1-notify_fault}",
				"needs the script /etc/vipd/scripts/VI_1-notify_fault, which runs `exec true"}},
		{"a notify script only on the first node", withInstance(notify), withInstance(""),
			[]string{"notify: {fault: /etc/vipd/scripts/VI_1-notify_fault}",
				"needs the script /etc/vipd/scripts/VI_1-notify_fault, which runs `exec true"}},
		{"different interface", withInstance(""), strings.Replace(withInstance(""), "eth0", "ens18", 1),
			[]string{"interface: eth0", "`ip link property add dev ens18 altname eth0`", "!differs"}},
		{"priorities 255 and 254", withInstance("priority 255"), withInstance("priority 254"),
			[]string{"priorities: {a: 254, b: 253}",
				"/b:7: vrrp_instance VI_1 / priority 254: translated: 253, so that the node with 255 is preferred"}},
		{"swapped instance names", withInstance("priority 150") + second.Replace(withInstance("priority 90")),
			crossed.Replace(withInstance("priority 91") + second.Replace(withInstance("priority 160"))),
			[]string{"- name: VI_1", "priorities: {a: 150, b: 91}", "- name: VI_2", "priorities: {a: 90, b: 160}"}},
		{"different router of the same name", withInstance(""),
			second.Replace(strings.Replace(withInstance(""), "VI_1", "VI_0", 1)) + crossed.Replace(withInstance("")),
			[]string{"- name: VI_1", "priorities: {a: 100, b: 100}", "- name: VI_0", "priorities: {a: 0, b: 100}"}},
		{"the same name, and nothing else in common", withInstance(""),
			strings.Replace(second.Replace(withInstance("")), "VI_2", "VI_1", 1),
			[]string{"- name: VI_1\n", "- name: VI_1-52\n"}},
		{"the same name and address", withInstance(""), strings.Replace(withInstance(""), "51", "52", 1),
			[]string{"refused: /b:1: vrrp_instance VI_1 does not match the one at /a:1: vrrp.virtual_router_id 51 → 52"}},
		{"different prefix length", withInstance(""), strings.Replace(withInstance(""), "/24", "", 1),
			[]string{"- 192.0.2.10/24",
				"/b:1: warning: vrrp_instance VI_1 differs from /a:1: + 192.0.2.10/32, - 192.0.2.10/24. A group has " +
					"the same settings on all nodes"}},
		{"different interval", check + withInstance(track),
			strings.Replace(check, "interval 2", "interval 5", 1) + withInstance(track),
			[]string{"interval: 2s", "all nodes use the timing of node a"}},
		{"different script", check + withInstance(track),
			strings.Replace(check, "scripts/chk", "scripts/other", 1) + withInstance(track),
			[]string{"script: /etc/vipd/scripts/chk.node\n",
				"node a needs the script /etc/vipd/scripts/chk.node, which runs `exec /etc/vipd/scripts/chk ",
				"node b needs the script /etc/vipd/scripts/chk.node, which runs `exec /etc/vipd/scripts/other "}},
		{"different notify script", withInstance(notify), withInstance("notify_fault \"/etc/vipd/scripts/f 2\""),
			[]string{"notify: {fault: /etc/vipd/scripts/VI_1-notify_fault}",
				"node b needs the script /etc/vipd/scripts/VI_1-notify_fault, which runs `exec /etc/vipd/scripts/f 2 "}},
		{"different weight", check + withInstance("track_script {\nchk weight -20\n}"),
			check + withInstance("track_script {\nchk weight -60\n}"),
			[]string{"weight: -60", "chk weight -60: kept: all nodes use the strongest weight, -60"}},
		{"a weight and a fault", check + withInstance("track_script {\nchk weight -20\n}"), check + withInstance(track),
			[]string{"weight: -254"}},
		{"conditional lines", withInstance("@a priority 150\n@b priority 90"),
			withInstance("@a priority 150\n@b priority 90"), []string{"priorities: {a: 150, b: 90}"}},
		{"different password", withInstance("authentication {\nauth_type PASS\nauth_pass a\n}"),
			withInstance("authentication {\nauth_type PASS\nauth_pass b\n}"),
			[]string{
				"refused: /b:1: vrrp_instance VI_1 does not match the one at /a:1: vrrp.auth_pass (not shown) → (another)",
			}},
	} {
		t.Run(tt.name, func(t *testing.T) { expect(t, importText(t, tt.a, tt.b), tt.want...) })
	}
}

// The advice on script_dirs appears once, and never names a system directory or one that other users can write to.
func TestAdviceForScripts(t *testing.T) {
	for dir, advice := range map[string]string{
		"/etc/keepalived": "`script_dirs: [/etc/vipd/scripts, /etc/keepalived]`, and `script_user: root`",
		"/opt/ha":         "`script_dirs: [/etc/vipd/scripts, /opt/ha]`",
		"/":               "each node needs the script /etc/vipd/scripts/chk, which runs `exec /chk.sh ",
		"/root":           "runs `exec /root/chk.sh ", "/usr/bin": "runs `exec /usr/bin/chk.sh ",
		"/tmp": "able to change /tmp/chk.sh", "/home/admin/bin": "able to change /home/admin/bin/chk.sh",
		"/etc/vipd/scripts": "`script_dirs: [/etc/vipd/scripts]`",
	} {
		text := "vrrp_script chk {\nscript " + strings.TrimSuffix(dir, "/") + "/chk.sh\n}\n" +
			withInstance("track_script {\nchk\n}")
		expect(t, importText(t, text), advice)
	}
	expect(t, importText(t, withInstance("")), "!script")
	check, track := script("")
	expect(t, importText(t, "global_defs {\nscript_user admin\n}\n"+check+withInstance(track)),
		"`script_dirs: [/etc/vipd/scripts]`, and `script_user: admin`, as in keepalived; scripts and")
	expect(t, importText(t, "vrrp_script chk {\nscript \"/usr/bin/curl -o /dev/null http://localhost\"\n}\n"+
		withInstance("track_script {\nchk\n}")), "!users other than root")
}

// A check that stops keepalived instead of failing would leave the address on a dead service.
func TestScriptsThatStopKeepalived(t *testing.T) {
	definition, track := script("")
	for line, stops := range map[string]bool{
		"if [ $n -eq 0 ]; then systemctl stop keepalived; fi": true, "killall keepalived": true,
		"/etc/init.d/keepalived stop": true,
		"service keepalived stop":     true, "if ! pidof nginx; then pkill -9 keepalived; fi": true,
		"ps -e | grep keepalived | xargs kill":                  true,
		"# systemctl stop keepalived":                           false,
		"kill -0 $(cat /run/nginx.pid) 2>> /etc/keepalived/log": false, "exit 1": false,
	} {
		dir := write(t, map[string]string{"chk": "#!/bin/sh\n" + line + "\n"})
		file := filepath.Join(write(t,
			map[string]string{"a": strings.ReplaceAll(definition, "/etc/vipd/scripts", dir) + withInstance(track)}), "a")
		r, err := Import(Source{File: file})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(r.Text(), dir+"/chk:2: warning: this stops keepalived"); got != stops {
			t.Errorf("%s: warned = %t, want %t", line, got, stops)
		}
	}
}

// Many database pairs fail over only because the load balancer's notify_down script stops keepalived.
func TestServerHookThatStopsKeepalived(t *testing.T) {
	down := write(t, map[string]string{"down.sh": "#!/bin/sh\npkill keepalived\n"}) + "/down.sh"
	got := importText(t, `vrrp_instance db {
interface eth0
virtual_router_id 5
virtual_ipaddress {
10.0.0.100
}
}
virtual_server 10.0.0.100 3306 {
real_server 10.0.0.1 3306 {
notify_down `+down+`
}
}`)
	expect(t, got, "warning: notify_down stays with keepalived's load balancer", "down.sh:2: warning: this stops keepalived")
}
