package importer

import (
	"strings"
	"testing"
)

// pairDifferences are the ways in which the files of two hosts can differ. Each template has one placeholder, which is
// a on the first host and b on the second. If perNode is set, both values must survive the import. Otherwise a warning
// has to name the difference.
var pairDifferences = []struct {
	name, template, a, b string
	perNode              bool
}{
	{"priority", withInstance("priority %s"), "151", "152", true},
	{"notify_backup", withInstance("notify_backup /opt/%s"), "one", "two", true},
	{"arguments of notify", withInstance(`notify "/opt/n %s"`), "one", "two", true},
	{"notify of a sync group", withInstance("") + syncGroupWith("notify_master /opt/%s"), "one", "two", true},
	{"script of a sync group", tracking("/opt/%s", "") + withInstance("") + syncGroupWith(trackChk), "one", "two", true},
	{
		"port of a built-in check", tracking("/usr/bin/nc -z 127.0.0.1 %s", "") + withInstance(trackChk), "8081",
		"8082", true,
	},
	{"process of a built-in check", tracking("/usr/bin/pidof %s", "") + withInstance(trackChk), "one", "two", true},
	{"fall", tracking("/opt/c", "fall %s") + withInstance(trackChk), "2", "3", false},
	{"init_fail", tracking("/opt/c", "%s") + withInstance(trackChk), "init_fail", "", false},
	{"reverse", tracking("/opt/c", "weight 10 %s") + withInstance(trackChk), "reverse", "", false},
	{"weight in track_script", chkBlock + withInstance("track_script {\nchk weight %s\n}"), "10", "20", false},
	{"script_user", "global_defs {\nscript_user %s\n}\n" + withInstance("notify /opt/n"), "nobody", "root", false},
	{"track_interface", withInstance("track_interface {\n%s\n}"), "eth1", "eth2", false},
	{"track_file", "track_file f {\nfile /run/%s\n}\n" + withInstance("track_file {\nf\n}"), "one", "two", false},
	{
		"track_process", "vrrp_track_process p {\nprocess %s\n}\n" + withInstance("track_process {\np\n}"), "one",
		"two", false,
	},
	{"nopreempt", withInstance("%s"), "nopreempt", "", false},
	{"preempt_delay", withInstance("preempt_delay %s"), "10", "20", false},
	{"use_vmac", withInstance("%s"), "use_vmac", "", false},
	{"name of the virtual MAC interface", withInstance("use_vmac %s"), "one", "two", false},
	{"route", withInstance("virtual_routes {\ndefault via 192.0.2.%s\n}"), "1", "2", false},
	{"rule", withInstance("virtual_rules {\nfrom 192.0.2.10 table %s priority 9\n}"), "1", "2", false},
	{"excluded address", withInstance("virtual_ipaddress_excluded {\n192.0.2.%s\n}"), "7", "8", false},
	{"advert_int in version 3", withInstance("version 3\nadvert_int %s"), "1", "2", false},
	{"name that notify receives", strings.Replace(withInstance("notify /opt/n"), "VI_1", "%s", 1), "one", "two", false},
	{"prefix length", strings.Replace(withInstance(""), "/24", "/%s", 1), "24", "25", false},
	{"label", strings.Replace(withInstance(""), "/24", "/24 label eth0:%s", 1), "1", "2", false},
	{"interface of an address", strings.Replace(withInstance(""), "/24", "/24 dev %s", 1), "eth1", "eth2", false},
	{
		"members of a sync group",
		withInstance("") + secondInstance + "vrrp_sync_group G {\ngroup {\nVI_1\n%s\n}\n}\n", "VI_2", "", false,
	},
}

var secondInstance = strings.NewReplacer("VI_1", "VI_2", "51", "52", ".10/", ".11/").Replace(withInstance(""))

func tracking(command, more string) string {
	return "vrrp_script chk {\nscript \"" + command + "\"\n" + more + "\n}\n"
}

func syncGroupWith(more string) string {
	return secondInstance + "vrrp_sync_group G {\ngroup {\nVI_1\nVI_2\n}\n" + more + "\n}\n"
}

// Whatever differs between the files of a pair is either kept for each node or reported, in both orders of the files.
func TestDifferenceIsKeptOrReported(t *testing.T) {
	for _, tt := range pairDifferences {
		t.Run(tt.name, func(t *testing.T) {
			a := strings.Replace(tt.template, "%s", tt.a, 1)
			b := strings.Replace(tt.template, "%s", tt.b, 1)
			identical := importText(t, a, a) + importText(t, b, b)
			for _, got := range []string{importText(t, a, b), importText(t, b, a)} {
				if tt.perNode {
					expect(t, withoutReport(got), tt.a, tt.b)
				} else if !hasNewWarning(got, identical) {
					t.Errorf("no warning names the difference:\n%s", got)
				}
			}
		})
	}
}

// Names are local to a host, so the same name may mean different things in the two files, and vice versa.
func TestNamesAreLocalToAHost(t *testing.T) {
	t.Run("members of a sync group in another order", func(t *testing.T) {
		a := withInstance("") + syncGroupWith("notify_master /opt/n")
		r := importPair(t, a, strings.Replace(a, "VI_1\nVI_2", "VI_2\nVI_1", 1))
		for _, node := range []string{"a", "b"} {
			var got string
			for _, g := range r.Groups {
				got += commandOn(r, node, g.Notify.Scripts()["master"])
			}
			if got != "/opt/n" {
				t.Errorf("node %s runs %q, want /opt/n once", node, got)
			}
		}
	})
	t.Run("each host has its own check", func(t *testing.T) {
		a := tracking("/opt/a", "") + withInstance(trackChk)
		r := importPair(t, a, strings.NewReplacer("chk", "other", "/opt/a", "/opt/b").Replace(a))
		for _, node := range []string{"a", "b"} {
			var got string
			for _, c := range r.Checks {
				got += commandOn(r, node, c.Script)
			}
			if got != "/opt/"+node {
				t.Errorf("node %s runs %q, want only its own check", node, got)
			}
		}
	})
	t.Run("a script and a process with one name", func(t *testing.T) {
		process := "vrrp_track_process chk {\nprocess nginx\n}\n" + withInstance("track_process {\nchk\n}")
		expect(t, importText(t, chkBlock+withInstance(trackChk), process), "name: chk\n", "name: chk-2\n")
	})
	t.Run("swapped interfaces with one router ID", func(t *testing.T) {
		a := withInstance("") + strings.NewReplacer("52", "51", "eth0", "eth1").Replace(secondInstance)
		b := strings.NewReplacer("eth0", "eth1", "eth1", "eth0").Replace(a)
		expect(t, importText(t, a, b), "the interface is eth1 here, but eth0")
	})
	t.Run("a route names the interface", func(t *testing.T) {
		a := withInstance("virtual_routes {\ndefault via 192.0.2.1 dev eth0\n}")
		expect(t, importText(t, a, strings.ReplaceAll(a, "eth0", "ens3")), "altname", "!differs from")
	})
}

func TestPreferredNodeDecidesOnPreemption(t *testing.T) {
	expect(t, importText(t, withInstance("priority 110"), withInstance("nopreempt")), "!preempt: false")
	expect(t, importText(t, withInstance(""), withInstance("priority 110\nnopreempt")), "preempt: false")
}

func TestSyncGroupOfOneHostIsKept(t *testing.T) {
	expect(t, importText(t, withInstance("")+secondInstance, withInstance("")+syncGroupWith("")), "together: G")
}

func TestNotifyScriptWarnings(t *testing.T) {
	expect(t, importText(t, withInstance("")+syncGroupWith("notify /opt/n")), "`INSTANCE VI_1` instead of `GROUP G`")
	expect(t, importText(t, withInstance("notify_master /etc/conntrackd/primary")), "the group's `prepare` hook")
	expect(t, importText(t, withInstance("notify /opt/n"), withInstance("notify /tmp/n")), "able to change /tmp/n")
}

// importPair imports the configurations of the nodes a and b.
func importPair(t *testing.T, a, b string) Result {
	t.Helper()
	dir := write(t, map[string]string{"a": a, "b": b})
	r, err := Import(Source{Node: "a", ID: "a", File: dir + "/a"}, Source{Node: "b", ID: "b", File: dir + "/b"})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestScriptWithItsOwnUserIsReported(t *testing.T) {
	const warning = "warning: keepalived runs this script as root, but vipd"
	expect(t, importText(t, tracking("/opt/c", "user root")+withInstance(trackChk)), warning)
	expect(t, importText(t, withInstance("notify /opt/n root")), warning)
	expect(t, importText(t, "global_defs {\nscript_user root\n}\n"+withInstance("notify /opt/n root")), "!"+warning)
}

// withoutReport returns the lines of an import's output that do not quote the source files /a and /b.
func withoutReport(output string) string {
	var kept strings.Builder
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "/a:") && !strings.HasPrefix(line, "/b:") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// hasNewWarning reports whether output has a warning or a refusal that baseline lacks.
func hasNewWarning(output, baseline string) bool {
	for line := range strings.Lines(output) {
		warns := strings.Contains(line, "warning: ") || strings.HasPrefix(line, "refused: ")
		if warns && !strings.Contains(baseline, line) {
			return true
		}
	}
	return false
}
