package importer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// hostConfig holds the parts of a keepalived configuration that tend to differ between the hosts of a pair.
type hostConfig struct {
	check, notify    string // empty if absent
	weight, interval int
}

func (h hostConfig) String() string {
	var script, directives string
	if h.check != "" {
		script = fmt.Sprintf("vrrp_script chk {\nscript %q\nweight %d\ninterval %d\n}\n", h.check, h.weight, h.interval)
		directives = "track_script {\nchk\n}\n"
	}
	if h.notify != "" {
		directives += fmt.Sprintf("notify_master %q\n", h.notify)
	}
	return script + "vrrp_instance VI {\ninterface eth0\nvirtual_router_id 1\nvirtual_ipaddress {\n10.0.0.9/24\n}\n" +
		directives + "}\n"
}

// commandOn returns the command that a node ends up running for a script, looking inside generated wrappers.
func commandOn(r Result, node string, script *state.ScriptCheck) string {
	if script == nil {
		return ""
	}
	for _, f := range r.Scripts {
		if f.Name == filepath.Base(script.Path) && (f.Node == "" || f.Node == node) {
			command := strings.TrimSuffix(strings.TrimPrefix(f.Text, "#!/bin/sh\nexec "), " \"$@\"\n")
			return strings.TrimSuffix(command, "true")
		}
	}
	return strings.Join(append([]string{script.Path}, script.Args...), " ")
}

// After a merge, every node runs what its own file said, or a warning names the difference.
func TestMergePreservesEachNode(t *testing.T) {
	dir := t.TempDir()
	command := rapid.SampledFrom([]string{
		"", "/usr/bin/curl http://10.0.0.1", "/usr/bin/curl http://10.0.0.2", "/opt/a", "/opt/a x",
	})
	rapid.Check(t, func(t *rapid.T) {
		hosts := map[string]hostConfig{}
		var sources []Source
		for _, node := range []string{"a", "b", "c"}[:rapid.IntRange(2, 3).Draw(t, "nodes")] {
			hosts[node] = hostConfig{
				check:    command.Draw(t, "check"),
				notify:   command.Draw(t, "notify"),
				weight:   rapid.SampledFrom([]int{0, -20, 30}).Draw(t, "weight"),
				interval: rapid.IntRange(1, 2).Draw(t, "interval"),
			}
			file := filepath.Join(dir, node+".conf")
			if err := os.WriteFile(file, []byte(hosts[node].String()), 0o600); err != nil {
				t.Fatal(err)
			}
			sources = append(sources, Source{Node: node, ID: node, File: file})
		}
		r, err := Import(sources...)
		if err != nil {
			t.Fatal(err)
		}
		unlessWarned := func(differs bool, warning string) {
			if differs && !strings.Contains(r.Warnings.Error(), warning) {
				t.Fatalf("no warning contains %q:\n%v", warning, r.Warnings)
			}
		}
		g := r.Groups[0]
		for node, h := range hosts {
			if got := commandOn(r, node, g.Notify.Scripts()["master"]); got != h.notify {
				t.Fatalf("node %s notifies with %q, want %q", node, got, h.notify)
			}
			if h.check == "" {
				unlessWarned(len(g.Checks) > 0, "node "+node+" does not track chk")
				continue
			}
			if got := commandOn(r, node, r.Checks[0].Script); got != h.check {
				t.Fatalf("node %s checks with %q, want %q", node, got, h.check)
			}
			unlessWarned(g.Checks[0].Weight != h.weight, "weigh chk differently")
			unlessWarned(int(r.Checks[0].Interval.Seconds()) != h.interval, "timing of chk differs")
		}
	})
}

func TestImportKeepsVirtualMACName(t *testing.T) {
	expect(t, importText(t, withInstance("use_vmac inside")), "virtual_mac_name: inside")
}

func TestImportWarnsOfShorterTimeout(t *testing.T) {
	expect(t, importText(t, withInstance("")), "run `vipctl profile wan`")
	expect(t, importText(t, withInstance("advert_int 2")), "run `vipctl profile --lease 6s`")
}

func TestImportRejectsEndlessInclude(t *testing.T) {
	expect(t, importText(t, "include /dev/zero"), "too large")
}
