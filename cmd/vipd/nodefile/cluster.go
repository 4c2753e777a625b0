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

	"vipd/cluster/core/membership"
	"vipd/cluster/core/trust"
	"vipd/cluster/spec"
)

// Cluster lets hosts form a cluster without `vipctl init` and `vipctl join`. It is the same on all of them, and has no
// effect on a host that is already a member.
type Cluster struct {
	// Members lists the hosts' addresses, or one DNS name that resolves to all of them. If it is empty, the daemon
	// waits for vipctl.
	Members []string `yaml:"members"`
	// Expect is the number of addresses that the DNS name must resolve to.
	Expect     int    `yaml:"expect"`
	SecretFile string `yaml:"secret_file"`
	// Specification is the path of the initial specification. It may be empty.
	Specification string `yaml:"specification"`
}

// secretCredential is the name of the systemd credential (LoadCredential=) that may hold the secret.
const secretCredential = "vipd-secret"

const lookupTimeout = 5 * time.Second

func (c Cluster) check(doc *spec.Document) {
	hasDNSName := false
	for i, member := range c.Members {
		key := fmt.Sprintf("cluster.members[%d]", i)
		ip, err := netip.ParseAddr(member)
		switch {
		case err == nil:
			doc.AddError(key, checkUnicast(ip))
		case !strings.Contains(member, ".") || strings.ContainsAny(member, ":/ "):
			doc.Add(key, fmt.Sprintf("%q is not an IP address or a DNS name", spec.Short(member)),
				"write it as 10.9.0.1, 2001:db8::1 or vipd.example.com, without a port")
		default:
			hasDNSName = true
		}
	}
	switch {
	case hasDNSName && len(c.Members) > 1:
		doc.Add("cluster.members", "a DNS name must be the only entry",
			"list the addresses of all hosts, or one DNS name that resolves to all of them")
	case hasDNSName && c.Expect == 0:
		doc.Add("cluster.members", "a DNS name requires `expect`", "set `expect` to the number of hosts")
	case !hasDNSName && c.Expect != 0:
		doc.Add("cluster.expect", "applies only to a DNS name", "remove it")
	case len(c.Members) == 0 && (c.SecretFile != "" || c.Specification != ""):
		doc.Add("cluster", "`members` is missing", "list the addresses of the cluster's initial hosts")
	}
	if c.SecretFile != "" {
		doc.AddError("cluster.secret_file", spec.CheckPath(c.SecretFile, "/etc/vipd/secret"))
	}
	if c.Specification != "" {
		doc.AddError("cluster.specification", spec.CheckPath(c.Specification, "/etc/vipd/vips.yaml"))
	}
}

// Bootstrap reads the secret and resolves the members. It returns the zero value if no members are listed.
func (c Cluster) Bootstrap(ctx context.Context) (membership.BootstrapConfig, error) {
	if len(c.Members) == 0 {
		return membership.BootstrapConfig{}, nil
	}
	secret, err := c.secret()
	if err != nil {
		return membership.BootstrapConfig{}, err
	}
	hosts, err := c.hosts(ctx, net.DefaultResolver.LookupNetIP)
	if err != nil {
		return membership.BootstrapConfig{}, err
	}
	config := membership.BootstrapConfig{Secret: secret, Hosts: hosts}
	if c.Specification != "" {
		config.Specification = c.readSpecification
	}
	return config, nil
}

func (c Cluster) readSpecification() (spec.Spec, error) {
	data, err := spec.ReadFile(c.Specification, spec.MaxFileSize)
	if err != nil {
		return spec.Spec{}, fmt.Errorf("read the initial specification: %w", err)
	}
	return spec.Parse(c.Specification, data)
}

// lookupFunc has the signature of net.Resolver.LookupNetIP.
type lookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// hosts returns the members' addresses, sorted and without duplicates.
func (c Cluster) hosts(ctx context.Context, lookup lookupFunc) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var hosts []netip.Addr
	for _, member := range c.Members {
		if ip, err := netip.ParseAddr(member); err == nil {
			hosts = append(hosts, ip)
			continue
		}
		found, err := lookup(ctx, "ip", member)
		if err != nil {
			return nil, fmt.Errorf("look up the members of the cluster: %w", err)
		}
		for _, ip := range found {
			hosts = append(hosts, ip.Unmap())
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	hosts = slices.Compact(hosts)
	if c.Expect != 0 && len(hosts) != c.Expect {
		return nil, fmt.Errorf("%s resolves to %v, but `expect` is %d", c.Members[0], hosts, c.Expect)
	}
	return hosts, nil
}

// secret reads the cluster secret from SecretFile or, if that is not set, from systemd's credential.
func (c Cluster) secret() (trust.Secret, error) {
	path := c.SecretFile
	if dir := os.Getenv("CREDENTIALS_DIRECTORY"); path == "" && dir != "" {
		path = filepath.Join(dir, secretCredential)
	}
	if path == "" {
		return trust.Secret{}, errors.New("`secret_file` is not set; generate a secret with `vipctl secret new`")
	}
	data, err := spec.ReadFile(path, spec.MaxFileSize)
	if err != nil {
		remedy := "generate it once with `vipctl secret new`, and copy it to all hosts"
		if errors.Is(err, fs.ErrPermission) {
			remedy = "run `chown vipd " + path + "`"
		}
		return trust.Secret{}, fmt.Errorf("read the cluster secret: %w; %s", err, remedy)
	}
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o004 != 0 {
		return trust.Secret{}, fmt.Errorf("%s is world-readable, so any user could control the cluster; "+
			"run `chown vipd %[1]s && chmod 400 %[1]s`", path)
	}
	key, decodeErr := base64.StdEncoding.DecodeString(strings.TrimSpace(string(data)))
	secret, err := trust.SecretFromBytes(key)
	if decodeErr != nil || err != nil {
		return trust.Secret{}, fmt.Errorf("%s does not contain a secret; generate one with `vipctl secret new`", path)
	}
	return secret, nil
}
