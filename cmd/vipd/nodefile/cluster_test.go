package nodefile

import (
	"context"
	"encoding/base64"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/core/trust"
)

func TestInvalidClusterSection(t *testing.T) {
	for in, want := range map[string]string{
		"members: [10.0.0.1:7957]": `f:2: cluster.members[0]: "10.0.0.1:7957" is not an IP address or a DNS name: ` +
			"write it as 10.9.0.1, 2001:db8::1 or vipd.example.com, without a port",
		"members: [vipd.example.com]": "f:2: cluster.members: a DNS name requires `expect`: " +
			"set `expect` to the number of hosts",
		"members: [10.0.0.1, vipd.example.com]": "f:2: cluster.members: a DNS name must be the only entry: " +
			"list the addresses of all hosts, or one DNS name that resolves to all of them",
		"members: [10.0.0.1]\n  expect: 3": "f:3: cluster.expect: applies only to a DNS name: remove it",
		"secret_file: /etc/vipd/secret": "f:1: cluster: `members` is missing: " +
			"list the addresses of the cluster's initial hosts",
		"members: [10.0.0.1]\n  specification: vip.yaml": `f:3: cluster.specification: "vip.yaml" is not a plain absolute path: ` +
			"write it like /etc/vipd/vips.yaml",
	} {
		_, err := Parse("f", []byte("cluster:\n  "+in+"\n"))
		if err == nil {
			t.Errorf("%q is accepted", in)
		} else if diff := cmp.Diff(want, err.Error()); diff != "" {
			t.Errorf("%q (-want +got):\n%s", in, diff)
		}
	}
}

func TestClusterHosts(t *testing.T) {
	a := netip.MustParseAddr("10.0.0.1")
	b := netip.MustParseAddr("10.0.0.2")
	found := []netip.Addr{b, a, a}
	lookup := func(context.Context, string, string) ([]netip.Addr, error) { return found, nil }
	named := Cluster{Members: []string{"vipd.example.com"}, Expect: 2}
	got, err := named.hosts(t.Context(), lookup)
	if diff := cmp.Diff([]netip.Addr{a, b}, got, byText); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	found = found[:1]
	if _, err := named.hosts(t.Context(), lookup); err == nil || !strings.Contains(err.Error(), "but `expect` is 2") {
		t.Errorf("with a host missing in DNS: %v", err)
	}
}

func TestClusterSecret(t *testing.T) {
	secret := trust.NewSecret()
	text := base64.StdEncoding.EncodeToString(secret.Bytes()) + "\n"
	dir := t.TempDir()
	path := filepath.Join(dir, secretCredential)
	_, err := (Cluster{SecretFile: path}).secret()
	if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "vipctl secret new") {
		t.Errorf("without the file: %v", err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := (Cluster{SecretFile: path}).secret(); err == nil || !strings.Contains(err.Error(), "chmod 400 "+path) {
		t.Errorf("with a world-readable file: %v", err)
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CREDENTIALS_DIRECTORY", dir)
	for _, c := range []Cluster{{SecretFile: path}, {}} {
		if got, err := c.secret(); err != nil || got != secret {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := (Cluster{}).secret(); err == nil || !strings.Contains(err.Error(), "does not contain a secret") {
		t.Errorf("with invalid content: %v", err)
	}
}
