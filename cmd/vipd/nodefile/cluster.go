package nodefile

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"vipd/cluster/membership"
	"vipd/cluster/spec"
	"vipd/cluster/trust"
)

// Cluster lists the hosts that found a cluster together. It is the same on all of them, and has no effect on a host that
// belongs to a cluster.
type Cluster struct {
	Members       []string `yaml:"members"` // addresses, or one DNS name; nil: the host waits for vipctl
	Expect        int      `yaml:"expect"`  // how many hosts the DNS name stands for
	SecretFile    string   `yaml:"secret_file"`
	Specification string   `yaml:"specification"` // empty: the cluster serves nothing at first
}

// credential is the name of the secret among systemd's credentials, for units with LoadCredential=.
const credential = "vipd-secret"

func (c Cluster) check(doc *spec.Document) {
	names := 0
	for i, m := range c.Members {
		key := fmt.Sprintf("cluster.members[%d]", i)
		ip, err := netip.ParseAddr(m)
		switch {
		case err == nil:
			doc.AddError(key, checkListen(ip))
		case !strings.Contains(m, ".") || strings.ContainsAny(m, ":/ "):
			doc.Add(key, fmt.Sprintf("%q is not an address", spec.Short(m)), "write that of a host, as 10.9.0.1 or 2001:db8::1, without a port; or one DNS name that stands for all hosts")
			continue
		default:
			names++
		}
	}
	switch {
	case names > 0 && len(c.Members) > 1:
		doc.Add("cluster.members", "a DNS name stands beside others", "write the addresses of all hosts, or one DNS name that stands for all of them")
	case names > 0 && c.Expect == 0:
		doc.Add("cluster.members", "a DNS name may stand for some of the hosts only", "say with `expect` how many there are")
	case names == 0 && c.Expect != 0:
		doc.Add("cluster.expect", "the members are listed by their addresses", "remove `expect`, which belongs to a DNS name")
	case len(c.Members) == 0 && (c.SecretFile != "" || c.Specification != ""):
		doc.Add("cluster", "there are no members", "list the addresses of the hosts that found the cluster under `members`")
	}
	for key, path := range map[string]string{"cluster.secret_file": c.SecretFile, "cluster.specification": c.Specification} {
		if path != "" {
			doc.AddError(key, spec.CheckPath(path, "/etc/vipd/secret"))
		}
	}
}

// Bootstrap returns the section's content, with the secret and the hosts' present addresses.
func (c Cluster) Bootstrap(ctx context.Context) (membership.BootstrapConfig, error) {
	if len(c.Members) == 0 {
		return membership.BootstrapConfig{}, nil
	}
	b := membership.BootstrapConfig{}
	var err error
	if b.Secret, err = c.secret(); err != nil {
		return membership.BootstrapConfig{}, err
	}
	if b.Hosts, err = c.hosts(ctx, net.DefaultResolver.LookupNetIP); err != nil {
		return membership.BootstrapConfig{}, err
	}
	if c.Specification != "" {
		b.Specification = func() (spec.Spec, error) {
			data, err := spec.ReadFile(c.Specification, spec.MaxFileSize)
			if err != nil {
				return spec.Spec{}, fmt.Errorf("read what the cluster should serve: %w", err)
			}
			return spec.Parse(c.Specification, data)
		}
	}
	return b, nil
}

func (c Cluster) hosts(ctx context.Context, lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var hosts []netip.Addr
	for _, m := range c.Members {
		if ip, err := netip.ParseAddr(m); err == nil {
			hosts = append(hosts, ip)
			continue
		}
		found, err := lookup(ctx, "ip", m)
		if err != nil {
			return nil, fmt.Errorf("look up the members of the cluster: %w", err)
		}
		for _, ip := range found {
			hosts = append(hosts, ip.Unmap())
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	if hosts = slices.Compact(hosts); c.Expect != 0 && len(hosts) != c.Expect {
		return nil, fmt.Errorf("%s stands for %d hosts, %v, and `expect` says %d", c.Members[0], len(hosts), hosts, c.Expect)
	}
	return hosts, nil
}

// secret reads the secret from the file of the section, or else from systemd's credential.
func (c Cluster) secret() (trust.Secret, error) {
	path := c.SecretFile
	if dir := os.Getenv("CREDENTIALS_DIRECTORY"); path == "" && dir != "" {
		path = filepath.Join(dir, credential)
	}
	if path == "" {
		return trust.Secret{}, errors.New("a secret: name a file with `secret_file`; `vipctl secret new` makes a secret")
	}
	data, err := spec.ReadFile(path, spec.MaxFileSize)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return trust.Secret{}, fmt.Errorf("read the cluster's secret: %w; let the daemon's user read the file: `chown vipd %s`", err, path)
	case err != nil:
		return trust.Secret{}, fmt.Errorf("read the cluster's secret: %w; all hosts have the same one, which `vipctl secret new` makes", err)
	}
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o004 != 0 {
		return trust.Secret{}, fmt.Errorf("every user of this host can read %s, and so control the cluster: `chown vipd %[1]s && chmod 400 %[1]s`", path)
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(data)))
	if err == nil {
		var s trust.Secret
		if s, err = trust.SecretFromBytes(key); err == nil {
			return s, nil
		}
	}
	return trust.Secret{}, fmt.Errorf("%s has no secret: write what `vipctl secret new` prints, on all hosts the same", path)
}
