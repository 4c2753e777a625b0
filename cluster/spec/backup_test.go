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

func TestBackupRoundTrip(t *testing.T) {
	b := exampleBackup(t)
	got, err := ParseBackup("f", marshal(t, b))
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
		if _, err := ParseBackup("f", bad); err == nil {
			t.Errorf("accepted a backup whose byte %d is %q instead of %q", i, bad[i], good[i])
		}
		_, err := ParseBackup("f", good[:i])
		if !errors.Is(err, ErrInvalidBackup) || !strings.HasPrefix(err.Error(), "f: ") {
			t.Errorf("truncated at byte %d: %v", i, err)
		}
	}
	if _, err := ParseBackup("f", append(good, '\n')); !errors.Is(err, ErrInvalidBackup) {
		t.Errorf("with a trailing byte: %v", err)
	}
}

func TestUnknownBackupContentIsRejected(t *testing.T) {
	b := exampleBackup(t)
	newer := strings.Replace(string(marshal(t, b)), "backup 1", "backup 2", 1)
	_, err := ParseBackup("f", []byte(newer))
	if err == nil || !strings.Contains(err.Error(), "format 2, but this vipctl supports up to 1") {
		t.Errorf("a newer format: %v", err)
	}
	unknown := strings.Replace(string(marshal(t, b)), `"made"`, `"make"`, 1)
	text := unknown[strings.Index(unknown, "\n")+1:]
	_, err = ParseBackup("f", fmt.Appendf(nil, backupHeader+"%s", BackupFormat, sha256.Sum256([]byte(text)), text))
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
	served, err := redactedBackup.Served(other)
	if err != nil || served.Groups[0].VRRP.AuthPass != "changed" ||
		served.Groups[0].Addresses[0].Prefix.Addr().String() != "192.0.2.10" {
		t.Errorf("the cluster's password is not kept: %+v, %v", served, err)
	}
	if redactedBackup.Groups[0].VRRP.AuthPass != NotShown {
		t.Error("the backup was changed")
	}
	if _, err := redactedBackup.Served(cluster(t)); err == nil || !strings.Contains(err.Error(), "--secrets") {
		t.Errorf("a group without its password: %v", err)
	}
	if served, err := fullBackup.Served(cluster(t)); err != nil || served.Groups[0].VRRP.AuthPass != "secret" {
		t.Errorf("with its password: %+v, %v", served, err)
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
	read, err := ParseBackup("f", text)
	if err != nil {
		t.Fatal(err)
	}
	served, err := read.Served(s)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]state.Check{script, page}, served.Checks); d != "" {
		t.Errorf("(-backed up +restored)\n%s", d)
	}
	_, err = read.Served(state.New())
	for _, want := range []string{
		"the arguments of check db (/etc/vipd/scripts/db)", "the query of check page (http://127.0.0.1/)", "--secrets",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("restore into an empty cluster: want %q in the error: %v", want, err)
		}
	}
}

func FuzzParseBackup(f *testing.F) {
	f.Add([]byte(""))
	f.Add(marshal(f, exampleBackup(f)))
	f.Add([]byte("vipd backup 1 sha256 44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a\n{}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if b, err := ParseBackup("f", data); err == nil {
			again, err := ParseBackup("f", marshal(t, b))
			if d := cmp.Diff(b, again, equateAddresses); err != nil || d != "" {
				t.Fatalf("%v\n%s", err, d)
			}
		}
		// The checksum stops nearly all fuzzed input, so exercise the code behind it directly.
		var b Backup
		if err := json.Unmarshal(data, &b); err == nil {
			_, _ = b.Served(state.New())
		}
	})
}
