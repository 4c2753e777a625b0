package spec

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/core/state"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func group(name, address, password string) state.Group {
	g := state.Group{
		Name: name, Interface: "eth0", Priority: 100, Preempt: true,
		Addresses: []state.Address{{Prefix: netip.MustParsePrefix(address), Interface: "eth0"}},
	}
	if password != "" {
		g.VRRP = &state.VRRP{RouterID: 51, Version: 2, AdvertInt: time.Second, AuthPass: password}
	}
	return g
}

// cluster returns a state with two members and the given groups.
func cluster(t testing.TB, groups ...state.Group) *state.State {
	t.Helper()
	s := state.New()
	for i, cmd := range []state.Command{
		{Init: &state.Init{Cluster: "c1", Profile: state.WAN,
			Node: state.Node{Name: "a", DataDirID: "i-a", Gossip: "a:1", Address: "a:2"}}},
		{Join: &state.Join{Node: state.Node{Name: "b", DataDirID: "i-b", Gossip: "b:1", Address: "b:2"}}},
		{Started: &state.Started{Process: state.Process{Node: "a", Incarnation: "r"}, DataDirID: "i-a"}},
		{SetGroups: &state.SetGroups{Groups: groups}},
	} {
		cmd.At = noon
		next, result := s.Apply(uint64(i+1), cmd)
		if result.Err != nil {
			t.Fatal(result.Err)
		}
		s = next
	}
	return s.WithVoters(9, []string{"a"})
}

func exampleBackup(t testing.TB) Backup {
	b := BackupOf(cluster(t, group("web", "192.0.2.10/24", "secret"), group("db", "192.0.2.11/24", "")), false)
	b.Made = noon
	b.By = "a"
	b.Vipd = "1.2.3"
	return b
}

func marshal(t testing.TB, b Backup) []byte {
	t.Helper()
	text, err := b.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func parseBackup(file string, data []byte) (b Backup, err error) {
	err = DecodeBackup(file, data, &b)
	return b, err
}

func TestBackupRoundTrip(t *testing.T) {
	b := exampleBackup(t)
	got, err := parseBackup("f", marshal(t, b))
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(b, got, equateAddresses); d != "" {
		t.Errorf("(-written +read)\n%s", d)
	}
	if b.LastGeneration != 2 || b.Index != 9 || b.Profile != state.WAN {
		t.Errorf("got %+v, want generation 2, index 9 and the wan profile", b)
	}
	d := cmp.Diff([]BackupMember{
		{Name: "a", Address: "a:2", Role: state.Voter}, {Name: "b", Address: "b:2", Role: state.Learner},
	}, b.Members)
	if d != "" {
		t.Errorf("members\n%s", d)
	}
}

// A backup is rejected if any byte is changed or if it is truncated anywhere.
func TestDamagedFileIsRejected(t *testing.T) {
	good := marshal(t, exampleBackup(t))
	for i := range good {
		bad := append([]byte(nil), good...)
		bad[i] ^= 4
		if _, err := parseBackup("f", bad); err == nil {
			t.Errorf("accepted a backup whose byte %d is %q instead of %q", i, bad[i], good[i])
		}
		_, err := parseBackup("f", good[:i])
		if !errors.Is(err, ErrInvalidBackup) || !strings.HasPrefix(err.Error(), "f: ") {
			t.Errorf("truncated at byte %d: %v", i, err)
		}
	}
	if _, err := parseBackup("f", append(good, '\n')); !errors.Is(err, ErrInvalidBackup) {
		t.Errorf("with a trailing byte: %v", err)
	}
}

func TestUnknownBackupContentIsRejected(t *testing.T) {
	b := exampleBackup(t)
	newer := strings.Replace(string(marshal(t, b)), "backup 4", "backup 5", 1)
	_, err := parseBackup("f", []byte(newer))
	if err == nil || !strings.Contains(err.Error(), "format 5, but this vipctl supports up to 4") {
		t.Errorf("a newer format: %v", err)
	}
	unknown := strings.Replace(string(marshal(t, b)), `"made"`, `"make"`, 1)
	text := unknown[strings.Index(unknown, "\n")+1:]
	_, err = parseBackup("f", fmt.Appendf(nil, backupHeader+"%s", BackupFormat, sha256.Sum256([]byte(text)), text))
	if !errors.Is(err, ErrInvalidBackup) {
		t.Errorf("an unknown field: %v", err)
	}
}

func TestPasswords(t *testing.T) {
	web := group("web", "192.0.2.10/24", "secret")
	redactedBackup := BackupOf(cluster(t, web), false)
	fullBackup := BackupOf(cluster(t, web), true)
	if text := string(marshal(t, redactedBackup)); strings.Contains(text, "secret") {
		t.Errorf("the backup contains a password: %s", text)
	}
	if fullBackup.Groups[0].VRRP.AuthPass != "secret" || fullBackup.Withheld != nil {
		t.Errorf("the backup lacks the requested password: %+v", fullBackup)
	}
	other := cluster(t, group("web", "192.0.2.99/24", "changed"))
	served := redactedBackup.Restore(Of(other)).Spec
	if served.Groups[0].VRRP.AuthPass != "changed" || served.Groups[0].Addresses[0].Prefix.Addr().String() != "192.0.2.10" {
		t.Errorf("the cluster's password is not kept: %+v", served)
	}
	if redactedBackup.Groups[0].VRRP.AuthPass != NotShown {
		t.Error("the backup was changed")
	}
	served = redactedBackup.Restore(Spec{}, Spec{}, Of(other), Of(cluster(t, web))).Spec
	if served.Groups[0].VRRP.AuthPass != "changed" {
		t.Errorf("the password is not the newest one that the cluster had: %+v", served.Groups[0].VRRP)
	}
	if r := fullBackup.Restore(Spec{}); r.Missing != nil || r.Spec.Groups[0].VRRP.AuthPass != "secret" {
		t.Errorf("with its password: %+v", r)
	}
}

// A redacted backup restores every group that needs no missing password, and deletes none of the others.
func TestIncompleteRestore(t *testing.T) {
	script := func(name, path string, args ...string) state.Check {
		return state.Check{Name: name, Script: &state.ScriptCheck{Path: path, Args: args}}
	}
	checked := func(name, address string, checks ...string) state.Group {
		g := group(name, address, "")
		for _, check := range checks {
			g.Checks = append(g.Checks, state.CheckUse{Name: check})
		}
		return g
	}
	saved, _ := Spec{
		Groups: []state.Group{
			checked("db", "192.0.2.1/24", "login", "plain"), checked("mail", "192.0.2.2/24", "login"),
			group("router", "192.0.2.3/24", "secret"), checked("web", "192.0.2.4/24", "plain"),
		},
		Checks: []state.Check{script("login", "/login", "secret"), script("plain", "/plain")},
	}.WithoutSecrets()
	current := Spec{
		Groups: []state.Group{checked("mail", "192.0.2.22/24", "login"), checked("other", "192.0.2.5/24")},
		Checks: []state.Check{script("login", "/another", "kept")},
	}
	want := Restoration{
		Spec: Spec{
			Groups: []state.Group{current.Groups[0], saved.Groups[3]}, Checks: []state.Check{current.Checks[0], saved.Checks[1]},
		},
		Incomplete: Spec{Groups: saved.Groups[:3], Checks: saved.Checks},
		Missing:    []string{"the VRRP password of group router", "the arguments of check login (/login)"},
	}
	got := Backup{Groups: saved.Groups, Checks: saved.Checks}.Restore(current)
	if d := cmp.Diff(want, got, equateAddresses); d != "" {
		t.Errorf("(-want +got)\n%s", d)
	}
}

// Script arguments and URL queries may be passwords too. A restore takes them from the cluster's check of the same
// name.
func TestArgumentsAndQueries(t *testing.T) {
	s := cluster(t, group("web", "192.0.2.10/24", ""))
	script := state.Check{Name: "db", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1,
		Script: &state.ScriptCheck{Path: "/etc/vipd/scripts/db", Args: []string{"-p", "secret"}}}
	page := state.Check{Name: "page", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1,
		HTTP: &state.HTTPCheck{URL: "http://127.0.0.1/?key=secret", Status: 200}}
	s.Checks = map[string]*state.Check{"db": &script, "page": &page}
	b := BackupOf(s, false)
	text := marshal(t, b)
	if strings.Contains(string(text), "secret") {
		t.Errorf("the backup contains a password: %s", text)
	}
	read, err := parseBackup("f", text)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]state.Check{script, page}, read.Restore(Of(s)).Spec.Checks); d != "" {
		t.Errorf("(-backed up +restored)\n%s", d)
	}
	want := []string{"the arguments of check db (/etc/vipd/scripts/db)", "the query of check page (http://127.0.0.1/)"}
	if d := cmp.Diff(want, read.Restore(Spec{}).Missing); d != "" {
		t.Errorf("missing in an empty cluster (-want +got)\n%s", d)
	}
}

func FuzzParseBackup(f *testing.F) {
	f.Add([]byte(""))
	f.Add(marshal(f, exampleBackup(f)))
	f.Add([]byte("vipd backup 1 sha256 44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a\n{}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if b, err := parseBackup("f", data); err == nil {
			again, err := parseBackup("f", marshal(t, b))
			if d := cmp.Diff(b, again, equateAddresses); err != nil || d != "" {
				t.Fatalf("%v\n%s", err, d)
			}
		}
		// The checksum stops nearly all fuzzed input, so exercise the code behind it directly.
		var b Backup
		if err := json.Unmarshal(data, &b); err == nil {
			b.Restore(Spec{})
		}
	})
}

// A group that cannot be restored must not keep an address that the backup gives to another one.
func TestIncompleteGroupGivesUpAnAddress(t *testing.T) {
	parse := func(text string) Spec {
		s, err := Parse("test", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	saved, withheld := parse(`groups:
- {name: dns, interface: eth0, addresses: [10.0.0.53/24]}
- {name: web, interface: eth0, addresses: [10.0.0.80/24], prepare: {path: /bin/up, args: [secret]}}
`).WithoutSecrets()
	backup := Backup{Groups: saved.Groups, Withheld: withheld}
	for current, want := range map[string]string{"10.0.0.53/24, 10.0.0.80/24": "dns web", "10.0.0.53/24": "dns"} {
		restored := backup.Restore(parse("groups: [{name: web, interface: eth0, addresses: [" + current + "]}]")).Spec
		var names []string
		for _, g := range restored.Groups {
			names = append(names, g.Name)
		}
		if err := Validate(restored); err != nil || strings.Join(names, " ") != want {
			t.Errorf("with web at %s: restored the groups %v with the error %v, want %s", current, names, err, want)
		}
	}
}
