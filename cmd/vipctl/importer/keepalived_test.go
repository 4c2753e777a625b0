package importer

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"vipd/cluster/core/state"
	"vipd/e2e/need"
	"vipd/vrrp"
)

// existing replaces script paths with an existing program, because keepalived drops scripts that are missing.
var existing = regexp.MustCompile(`/etc/vipd/scripts/\w+`)

// The real keepalived interprets the cases of TestReadsAsKeepalived in the same way as the importer.
func TestKeepalivedAgrees(t *testing.T) {
	need.Root(t)
	need.Tools(t, "keepalived", "unshare", "ip")
	for _, tt := range keepalivedCases {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			text := existing.ReplaceAllString(tt.text, "/usr/bin/true")
			r, err := Import(Source{File: write(t, map[string]string{"a": text}) + "/a"})
			if err != nil {
				t.Fatal(err)
			}
			read, log := runKeepalived(t, text)
			if read == nil {
				t.Fatalf("keepalived did not dump its configuration:\n%s", log)
			}
			if diff := gocmp.Diff(read, describeResult(r)); diff != "" {
				t.Errorf("-keepalived +specification:\n%s", diff)
			}
		})
	}
}

// runKeepalived runs keepalived in temporary namespaces with eth0 to eth3, and returns the instances from its
// configuration dump. If keepalived rejects the text, the result is empty and the log gives the reason.
func runKeepalived(t *testing.T, text string) (read map[string]string, log string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "keepalived.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	sandbox := "mount -t tmpfs none /run && ip link set lo up && "
	for i := range 4 {
		sandbox += fmt.Sprintf(
			"ip link add eth%d type veth peer name peer%d && ip link set eth%d up && ip link set peer%d up && ", i, i, i, i)
	}
	sandbox += "ip link add last type veth peer name peer && "
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := exec.CommandContext(ctx, "unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child", "sh",
		"-c", sandbox+"exec keepalived -P -n -l -d -f "+file)
	out, err := c.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	c.Stdout = c.Stderr
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	var lines []string
	complete := false
	for s := bufio.NewScanner(out); !complete && s.Scan(); {
		_, line, _ := strings.Cut(s.Text(), time.Now().Format(" 2006: "))
		lines = append(lines, line)
		complete = strings.Contains(line, "Name = last")
	}
	cancel()
	_ = c.Wait() // The error only says that the process was killed.
	if log = strings.Join(lines, "\n"); !complete {
		return nil, log
	}
	return parseDump(lines), log
}

// instanceSummary holds the properties of an instance that are compared.
type instanceSummary struct {
	id, version, priority, interval, password string
	addresses, excluded, peers, tracks, runs  []string
	links                                     []string // those of the instance and its routes, which it always tracks
}

func (r instanceSummary) String() string {
	for _, unordered := range [][]string{r.peers, r.tracks, r.runs} {
		slices.Sort(unordered)
	}
	return fmt.Sprintf("id %s, version %s, priority %s, every %s, password %q\naddresses %q\nexcluded "+
		"%q\npeers %q\ntracks %q\nruns %q",
		r.id, r.version, r.priority, r.interval, r.password, r.addresses, r.excluded, r.peers, r.tracks, r.runs)
}

// address holds the properties of an address that are compared.
func address(prefix, link string) string {
	return strings.TrimSuffix(strings.TrimSuffix(prefix, "/32"), "/128") + " dev " + link
}

// parseDump parses keepalived's configuration dump. It skips instances without addresses.
func parseDump(lines []string) map[string]string {
	instances := map[string]*instanceSummary{}
	in := &instanceSummary{}
	var section, list, item string // the position within the dump
	for _, line := range lines {
		if name, begins := strings.CutPrefix(line, "------< "); begins {
			section = strings.TrimSuffix(name, " >------")
		}
		if !strings.HasPrefix(line, " ") {
			continue // the parent process logs in between
		}
		key, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		if !strings.HasPrefix(line, "     ") {
			list = key
		}
		if !strings.HasPrefix(line, "  ") {
			if item = value; section == "VRRP Topology" {
				in = &instanceSummary{}
				instances[item] = in
			}
		}
		state, _, _ := strings.Cut(key, " ") // of the transition that runs a script
		switch {
		case key == "Name": // of an interface
			item = value
		case key == "Interface":
			in.links = append(in.links, value)
		case key == "Virtual Router ID":
			in.id = value
		case key == "VRRP Version":
			in.version = value
		case key == "Priority":
			in.priority = strings.Replace(value, "255", "254", 1) // The importer maps 255 to 254.
		case key == "Advert interval":
			in.interval = value
		case key == "Password":
			in.password = value
		case strings.HasSuffix(key, " script"):
			in.run(strings.ToLower(state), value)
		case key == list: // the heading of a list
		case strings.HasPrefix(list, "Virtual IP"):
			words := strings.Fields(key)
			link := words[slices.Index(words, "dev")+1]
			a := address(words[0], link[strings.IndexByte(link, '@')+1:])
			if list == "Virtual IP Excluded :" {
				in.excluded = append(in.excluded, a)
			} else {
				in.addresses = append(in.addresses, a)
			}
		case list == "Unicast Peer :":
			peer, _, _ := strings.Cut(key, " ")
			in.peers = append(in.peers, peer)
		case strings.HasPrefix(list, "Virtual Routes"):
			_, link, _ := strings.Cut(key, " dev ")
			in.links = append(in.links, strings.Fields(link + " -")[0])
		case list == "VRRP member instances :":
			in = instances[key] // The sync group's scripts count as its member's.
		case list == "Tracking instances :", list == "Tracking VRRP instances :":
			// These lists have the effective weight, unlike the instance's own.
			name, weight, _ := strings.Cut(key, ", weight ")
			instances[name].track(item, weight)
		}
	}
	out := map[string]string{}
	for name, in := range instances {
		in.peers = slices.Compact(slices.Sorted(slices.Values(in.peers)))
		held := map[string]bool{}
		again := func(a string) bool { // Duplicates among excluded addresses have no visible effect.
			ip, _, _ := strings.Cut(strings.Fields(a)[0], "/")
			was := held[ip]
			held[ip] = true
			return was
		}
		for _, a := range in.addresses {
			again(a)
		}
		in.excluded = slices.DeleteFunc(in.excluded, again)
		if len(in.addresses)+len(in.excluded) > 0 {
			out[name] = in.String()
		}
	}
	return out
}

// run adds a notify script unless the state already has one. An instance's scripts precede those of its sync group.
func (r *instanceSummary) run(state, command string) {
	command, _, _ = strings.Cut(command, ", uid")
	if !slices.ContainsFunc(r.runs, func(s string) bool { return strings.HasPrefix(s, state+":") }) {
		r.runs = append(r.runs, state+": "+strings.ReplaceAll(command, "'", ""))
	}
}

// track adds a tracked item. The instance's own interfaces are always tracked, weights are clamped to 254, and an
// owner's priority is fixed.
func (r *instanceSummary) track(name, weight string) {
	carries := slices.ContainsFunc(slices.Concat(r.addresses, r.excluded),
		func(a string) bool { return strings.HasSuffix(a, " dev "+name) })
	if carries || slices.Contains(r.links, name) || r.priority == "254" && !strings.HasPrefix(weight, "0") {
		return
	}
	r.tracks = append(r.tracks, name+" weight "+strings.Replace(weight, "300", "254", 1))
}

// describeResult is the counterpart of parseDump for the importer's result.
func describeResult(r Result) map[string]string {
	out := map[string]string{}
	groups := slices.Clone(r.Spec.Groups)
	for _, d := range r.Drafts {
		groups = append(groups, d.Group)
	}
	for _, g := range groups {
		v := g.VRRP
		is := instanceSummary{id: fmt.Sprint(v.RouterID), version: fmt.Sprint(v.Version), password: v.AuthPass,
			priority: fmt.Sprint(g.Priority)}
		is.interval = fmt.Sprintf("%v sec", v.AdvertInt.Seconds())
		if v.Version == vrrp.V3 {
			is.interval = fmt.Sprintf("%d milli-sec", v.AdvertInt.Milliseconds())
		}
		for _, a := range g.Addresses {
			text := address(a.Prefix.String(), cmp.Or(a.Interface, g.Interface))
			if slices.Contains(v.Excluded, a.Prefix.Addr()) {
				is.excluded = append(is.excluded, text)
			} else {
				is.addresses = append(is.addresses, text)
			}
		}
		for _, p := range v.UnicastPeers {
			if p.String() != "192.0.2.1" { // the host itself
				is.peers = append(is.peers, p.String())
			}
		}
		for _, u := range g.Checks {
			i := slices.IndexFunc(r.Spec.Checks, func(c state.Check) bool { return c.Name == u.Name })
			text := cmp.Or(r.Spec.Checks[i].Interface, u.Name)
			text += fmt.Sprintf(" weight %d", u.Weight)
			if u.Reverse {
				text += " reverse"
			}
			is.tracks = append(is.tracks, text)
		}
		if g.Notify != nil {
			n := g.Notify
			for state, s := range map[string]*state.ScriptCheck{
				"master": n.Master, "backup": n.Backup, "fault": n.Fault, "stop": n.Stop, "generic": n.Any,
			} {
				if s != nil {
					is.runs = append(is.runs, state+": "+r.command(s))
				}
			}
		}
		out[g.Name] = is.String()
	}
	return out
}

// command returns what a script runs, looking inside generated wrappers.
func (r Result) command(s *state.ScriptCheck) string {
	for _, f := range r.Scripts {
		if s.Path == defaultScripts+"/"+f.Name {
			_, command, _ := strings.Cut(f.Text, "exec ")
			return strings.ReplaceAll(strings.TrimSuffix(command, " \"$@\"\n"), "'", "")
		}
	}
	return strings.Join(append([]string{s.Path}, s.Args...), " ")
}
