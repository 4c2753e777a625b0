package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"vipd/cmd/vipctl/doctor"
	"vipd/e2e/harness"
)

// runDoctor runs `vipctl doctor` on a node's host.
func (s *scenario) runDoctor(n *harness.Node) (found []doctor.Finding, code int) {
	s.Helper()
	bin, err := harness.Binaries(s.Context())
	s.Must(err)
	cmd := n.Host.Command(s.Wait(), filepath.Join(bin, "vipctl"), "doctor", "--config", n.NodeFile, "-o", "json")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else {
		s.Must(err)
	}
	var result struct{ Findings []doctor.Finding }
	if err := json.Unmarshal(out, &result); err != nil {
		s.Fatalf("doctor on %s: %v\n%s%s", n, err, out, stderr.String())
	}
	return result.Findings, code
}

// The doctor finds each problem that the test creates on the hosts, and none before that or after its remedies.
func TestDoctor(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	n, other := s.Nodes[0], s.Nodes[1]
	found, code := s.runDoctor(n)
	for _, f := range found {
		if f.Severity == doctor.Problem {
			t.Errorf("healthy host: unexpected problem %+v", f)
		}
	}
	if code != 0 {
		t.Errorf("healthy host: exit code = %d, want 0", code)
	}

	// A group without a holder is itself a problem, so it is applied only after the check of the healthy host.
	unheld := probed(harness.Group("unheld", web4.String()+"/24", web6.String()+"/64"))
	unheld.Priorities = map[string]int{}
	for _, n := range s.Nodes {
		unheld.Priorities[n.Name] = 0
	}
	_, err := s.Apply(s.Wait(), unheld)
	s.Must(err)

	for _, args := range [][]string{
		{"sysctl", "-qw", "net.ipv4.conf.eth0.arp_ignore=8", "net.ipv6.conf.eth0.disable_ipv6=1"},
		{
			"nft", "add table inet trap; add chain inet trap out { type filter hook output priority 0; }; " +
				"add rule inet trap out ip daddr " + other.Host.IPv4.Addr().String() + " tcp dport 7956 drop",
		},
	} {
		out, err := n.Host.Command(s.Wait(), args[0], args[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v: %s", args, err, out)
		}
	}
	// Reject connections the way that firewalld does.
	out, err := other.Host.Command(s.Wait(), "nft",
		"add table inet trap; add chain inet trap in { type filter hook input priority 0; }; "+
			"add rule inet trap in tcp dport 7957 reject with icmpx admin-prohibited").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	out, err = s.Lab.Client.Command(s.Wait(), "ip", "addr", "add", web4.String()+"/24", "dev", "eth0").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.ip(other, "link", "set", "eth0", "mtu", "1400")
	s.Must(s.Nodes[2].Kill())
	found, code = s.runDoctor(n)
	if code != 1 {
		t.Errorf("exit code = %d, want 1", code)
	}
	for _, want := range []struct {
		severity     doctor.Severity
		text, remedy string
	}{
		{doctor.Problem, "arp_ignore is 8 on eth0", "net.ipv4.conf.eth0.arp_ignore=1 >>/etc/sysctl.d/"},
		{doctor.Problem, "IPv6 is disabled on eth0", "disable_ipv6=0"},
		{
			doctor.Problem, other.Name + " cannot be reached at " + other.Host.IPv4.Addr().String() +
				":7956: it is down, or a firewall", "vipctl doctor",
		},
		{
			doctor.Problem, other.Name + " cannot be reached at " + other.Host.IPv4.Addr().String() +
				":7957: it is down, or a firewall", "vipctl doctor",
		},
		{doctor.Problem, "packets of 1500 bytes, the MTU of eth0, do not reach " + other.Name, "ip link set eth0 mtu"},
		{doctor.Problem, s.Nodes[2].Name + " refuses connections", "systemctl start vipd"},
		{doctor.Problem, fmt.Sprintf("no node holds %s of group unheld, but", web4), "remove the address"},
	} {
		seen := false
		for _, f := range found {
			seen = seen || f.Severity == want.severity && strings.Contains(f.Text, want.text) &&
				strings.Contains(f.Remedy, want.remedy)
		}
		if !seen {
			t.Errorf("missing finding %+v; got %+v", want, found)
		}
	}

	s.Must(n.Host.Command(s.Wait(), "nft", "insert rule inet trap out tcp dport 7956 accept").Run())
	s.Must(other.Host.Command(s.Wait(), "nft", "insert rule inet trap in tcp dport 7957 accept").Run())
	s.Must(s.Lab.Client.Command(s.Wait(), "ip", "addr", "delete", web4.String()+"/24", "dev", "eth0").Run())
	s.ip(other, "link", "set", "eth0", "mtu", "1500")
	s.Must(s.Nodes[2].Start(s.Wait()))
	s.Await("the findings about other hosts go away", func(context.Context) error {
		found, _ := s.runDoctor(n)
		if slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.About == "peer" || f.About == "address" }) {
			return fmt.Errorf("findings = %+v", found)
		}
		return nil
	})
}

// A host without a quorum cannot tell the holder from a stranger, and must not advise taking the address away from it.
func TestDoctorWithoutQuorum(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	g := web
	g.Probe = true
	s.apply(g)
	n := s.Except(s.holder("web"))[0]
	s.Must(n.Terminate(s.Wait()))
	s.Must(n.Host.Command(s.Wait(), "nft", "table inet f { chain c { type filter hook input priority 0; policy drop; }; }").Run())
	s.Must(n.Start(s.Wait()))
	found, _ := s.runDoctor(n)
	isAbout := func(topic string) bool {
		return slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.About == topic && f.Severity == doctor.Problem })
	}
	if !isAbout("firewall") || isAbout("address") {
		t.Errorf("findings = %+v, want a problem with the firewall, and none with an address", found)
	}
}
