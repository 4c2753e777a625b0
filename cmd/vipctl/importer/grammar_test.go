package importer

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"vipd/e2e/need"
)

var (
	grammarFor = flag.Duration("grammar.for", 0,
		"how long to compare the importer with keepalived on random instances; 0 runs a fixed set of 250")
	grammarSeed = flag.Uint64("grammar.seed", 0, "random seed; 0 picks a new one if -grammar.for is set")
)

// grammar lists the ways to write each part of a configuration, including common mistakes. <x> expands to one of the
// alternatives for x, and # to the number of the instance.
var grammar = map[string][]string{
	"instance": {
		"vrrp_instance VI_# {\ninterface <link>\nvirtual_router_id <id>\n<line><line><line><held><line><line>}\n<sync>",
	},
	"id":   {"#", "#", "#", "#", "#", "#", "#", "#", "#", "#", "#", "#", "#", "#", "#", `"#"`},
	"link": {"eth0", "eth0", "eth1"},
	"line": {
		"", "", "state <state>\n", "priority <priority>\n", "advert_int <seconds>\n", "<authentication>",
		"<authentication>", "<peers>",
		"nopreempt\n", "preempt_delay <seconds>\n", "version <version>\n", "garp_master_delay 1\n", "smtp_alert\n",
		"strict_mode <flag>\n", "<word>\n", "virtual_ipaddress {\n<address>}\n",
		"track_script {\n<script>}\n", "track_script {\n<script><script>}\n", "track_process {\n<process>}\n",
		"track_file {\n<file>}\n", "track_interface {\n<interface>}\n",
		"track_interface {\n<interface><interface>}\n", "<notify> <program>\n", "debug 1\n",
		"mcast_src_ip 192.0.2.1\n", "native_ipv6\n",
	},
	"state":    {"MASTER", "BACKUP", "BACKUP", "backup", "EQUAL"},
	"priority": {"100", "150", "90", "255", "256", "0", "-1", "1", "150,", "150;", `"120"`, "+7", "0x10", "1.5", "010"},
	"seconds":  {"1", "2", "5", "0.5", "1.4", "1.5", "0", "256", "3s", "0.001", "1,5", "-1", ".5", "2."},
	"version":  {"2", "2", "2", "3", "4", "2.0"},
	"flag":     {"", "on", "off", "no", "false", "true", "0", "OFF"},
	"word":     {"foo", "foo bar", "interfaces eth0", "prority 150", ";", "unicast_peers 192.0.2.1", "smtp_alert x"},

	"authentication": {"authentication {\nauth_type <type>\nauth_pass <password>\n}\n"},
	"type":           {"PASS", "PASS", "PASS", "PASS", "AH", "pass", "PASS;", `"PASS"`},
	"password": {"1111", "1111", "secret99", "ninechars", `"with space"`, `"p\"w"`, `p"w`, `"a" "b"`, `a\b`, `a\\b`,
		`'1111'`, `"#1!"`, `a#b`, `a;`, `"a'b"`, `$x`, `""`, `a\"b`, `"a"b`, `ä`, `%s`},

	"peers": {
		"unicast_src_ip 192.0.2.1\nunicast_peer {\n<peer>}\n", "unicast_src_ip 192.0.2.1/24\nunicast_peer {\n<peer><peer>}\n",
	},
	"peer": {"192.0.2.2\n", "192.0.2.2\n", "192.0.2.3\n", "192.0.2.4/24\n", "192.0.2.5 min_ttl 255\n", "192.0.2.2,\n",
		"192.0.2.6 192.0.2.7\n", "2001:db8::2\n", "peer\n"},

	"held": {
		"virtual_ipaddress {\n<address>}\n", "virtual_ipaddress {\n<address><address>}\n",
		"virtual_ipaddress {\n<address><address><address>}\n",
		"virtual_ipaddress {\n<address>}\nvirtual_ipaddress_excluded {\n<address>}\n",
		"virtual_ipaddress {\n<address>}\nvirtual_ipaddress_excluded {\n<address><address>}\n",
		"virtual_ipaddress {\n<address6><address6>}\n", "virtual_ipaddress { <ip4>/24 }\n",
		"virtual_ipaddress\n{\n<address>\n}\n", "virtual_ipaddress_excluded {\n<address>}\n",
	},
	"address": {"<ip4><length> <option>\n", "<ip4><length> <option> <option>\n", "<ip4><length>\n", "<ip4><length>\n",
		"<ip4>/24 <option> <option> <option>\n", "<ip4>/24 <option> <last>\n", "<address6>"},
	"address6": {"<ip6><length6>\n", "<ip6><length6> <option>\n"},
	"ip4": {"<host4>", "<host4>", "<host4>", "<host4>", "<host4>", "<host4>", "<host4>", "<host4>", "<host4>",
		"<host4>", "<wrong4>"},
	"host4": {"192.0.2.10", "192.0.2.11", "192.0.2.12", "192.0.2.13", "198.51.100.14", "198.51.100.15", "198.51.100.16",
		"198.51.100.17", "203.0.113.18", "203.0.113.19"},
	"wrong4": {"10.0.0", "192.0.2.300", "192.0.2.010", "a", "192.0.2.17-19", "192.0.2.0", "192.0.2.255"},
	"ip6": {"2001:db8::10", "2001:db8::11", "2001:db8::12", "fe80::1", "2001:DB8::13", "2001:db8:0:0::14",
		"fe80::1%eth0", "::ffff:192.0.2.1"},
	"length": {"/24", "/24", "/24", "/24", "/24", "/24", "/24", "/24", "/32", "", "/33", "/255.255.255.0", "/24,",
		"/024", "/-1", "<wrong>"},
	"wrong":   {"/0", "/", "/ 24"},
	"length6": {"/64", "/64", "/128", "", "/129"},
	"option": {
		"dev <link>", "dev <link>", "dev <link>", "label <link>:1", "label web", "label muchtoolonglabel:1",
		"brd <broadcast>", "broadcast <broadcast>", "scope <scope>", "peer 192.0.2.99", "peer 2001:db8::99",
		"noprefixroute", "-nodad", "nodad", "home", "no_track", "use_vmac", "preferred_lft <lifetime>", "valid_lft 5",
		"<link>", "<link>", "secondary", ";", "192.0.2.18", "netmask 255.255.255.0", "#1", "metric 5",
	},
	"last":      {"dev", "label", "brd", "peer", "scope", "preferred_lft"},
	"broadcast": {"192.0.2.255", "+", "-", "x", "0.0.0.0"},
	"scope":     {"global", "link", "host", "site", "nowhere", "5", "nowhere"},
	"lifetime":  {"0", "forever", "60", "x"},

	"script":    {"<chk><weight>\n"},
	"chk":       {"chk", "chk", "chk50", "chk300", "chk_reverse", "nobody"},
	"process":   {"<proc><weight>\n"},
	"proc":      {"proc", "proc20", "proc300", "nobody"},
	"file":      {"<path><weight>\n"},
	"path":      {"file", "file0", "file20", "file300", "nobody"},
	"interface": {"<other><weight>\n"},
	"other":     {"eth0", "eth1", "eth2", "eth3"},
	"weight": {"", "", "", " weight 20", " weight -20", " weight 0", " weight 254", " weight -300", " weight 5 reverse",
		" weight 5 noreverse", " weight 0 reverse", " weight", " 20", " weight 7 x", " weight 5,", " weight x"},

	"notify": {"notify", "notify_master", "notify_backup", "notify_fault", "notify_stop"},
	"program": {"/usr/bin/true", `"/usr/bin/true a b"`, `"/usr/bin/true 'a b'"`, "/usr/bin/true root",
		"/usr/bin/true nosuchuser", `"/usr/bin/true \"a b\" c"`, `'/usr/bin/true a'`, `"/usr/bin/true a\\ b"`},

	"sync": {"", "", "", "vrrp_sync_group G_# {\ngroup {\nVI_#\n}\n<member>}\n",
		"vrrp_sync_group G_# {\ngroup {\nVI_# nobody\n}\n<member><member>}\n"},
	"member": {"", "global_tracking\n", "sync_group_tracking_weight\n", "<notify> <program>\n", "track_script {\n<script>}\n",
		"track_process {\n<process>}\n", "track_file {\n<file>}\n", "track_interface {\n<interface>}\n"},
}

// trackedByGrammar defines the checks that the generated instances track.
const trackedByGrammar = `vrrp_script chk {
script /usr/bin/true
}
vrrp_script chk50 {
script /usr/bin/true
weight -50
}
vrrp_script chk300 {
script /usr/bin/true
weight 300
}
vrrp_script chk_reverse {
script /usr/bin/true
weight 10 reverse
}
vrrp_track_process proc {
process a
}
vrrp_track_process proc20 {
process a
weight 20 reverse
}
vrrp_track_process proc300 {
process a
weight 300
}
track_file file {
file /run/f
}
track_file file0 {
file /run/f
weight 0
}
track_file file20 {
file /run/f
weight 20 reverse
}
track_file file300 {
file /run/f
weight 300
}
`

var symbol = regexp.MustCompile(`<\w+>`)

// generate returns a random expansion of a part of the grammar.
func generate(r *rand.Rand, part string) string {
	alternatives := grammar[part]
	return symbol.ReplaceAllStringFunc(alternatives[r.IntN(len(alternatives))],
		func(s string) string { return generate(r, strings.Trim(s, "<>")) })
}

// For any instance generated from the grammar, the specification matches keepalived's own interpretation, or the group
// is a draft with a reason. The importer rejects only what keepalived rejects or leaves without addresses.
func TestGrammar(t *testing.T) {
	need.Root(t)
	need.Tools(t, "keepalived", "unshare", "ip")
	seed := *grammarSeed
	if seed == 0 && *grammarFor > 0 {
		seed = uint64(time.Now().UnixNano())
	}
	r := rand.New(rand.NewPCG(seed, 0))
	outcomes := map[string]int{}
	for end := time.Now().Add(*grammarFor); !t.Failed() && (len(outcomes) == 0 || time.Now().Before(end)); {
		global := []string{"", "", "", "global_defs {\nvrrp_strict\n}\n", "global_defs {\nvrrp_version 3\n}\n"}[r.IntN(5)]
		var instances []string
		for i := range 250 {
			instances = append(instances, strings.ReplaceAll(generate(r, "instance"), "#", fmt.Sprint(i+1)))
		}
		compare(t, global+trackedByGrammar, instances, outcomes)
	}
	t.Logf("-grammar.seed=%d: %v", seed, outcomes)
}

// compare compares the importer's reading of instances with keepalived's, and counts the outcomes.
func compare(t *testing.T, preamble string, instances []string, outcomes map[string]int) {
	specifications := map[string]string{}
	var accepted, rejected []string
	for _, text := range instances {
		r, err := Import(Source{File: write(t, map[string]string{"k.conf": preamble + text}) + "/k.conf"})
		switch {
		case err != nil:
			rejected = append(rejected, text+err.Error())
		case len(r.Drafts) > 0:
			outcomes["draft"]++
		default:
			accepted = append(accepted, text)
			maps.Copy(specifications, describeResult(r))
		}
	}
	dumped, log := runKeepalived(t, preamble+strings.Join(accepted, ""))
	if dumped == nil {
		t.Fatalf("keepalived rejects instances that the importer accepts:\n%s", log[max(0, len(log)-500):])
	}
	for _, text := range accepted {
		name := strings.Fields(text)[1]
		if diff := gocmp.Diff(dumped[name], specifications[name]); diff != "" {
			t.Errorf("%s\n-keepalived +specification:\n%s", text, diff)
		}
		outcomes["equal"]++
	}
	// One bad instance makes keepalived reject the whole file, so each needs a run of its own. A sample is enough.
	for _, text := range rejected[:min(len(rejected), 5)] {
		dumped, _ := runKeepalived(t, preamble+text)
		if held := dumped[strings.Fields(text)[1]]; held != "" {
			t.Errorf("refused: %s\nkeepalived: %s", text, held)
		}
		outcomes["refused"]++
	}
}
