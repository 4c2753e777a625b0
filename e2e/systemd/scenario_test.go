// Package systemd tests the vipd package and its documentation on Debian hosts that run systemd as PID 1.
package systemd

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
	"vipd/e2e/probe"
)

const (
	// waitTimeout bounds conditions that need not become true quickly. On a busy machine, installing the package
	// can take a minute.
	waitTimeout = 2 * time.Minute
	// maxPlannedDowntime is the longest acceptable downtime of the address in a planned move. It allows for a busy machine.
	maxPlannedDowntime = 100 * time.Millisecond
	// maxRequestDelay is the same for a client of nginx, which has no real-time priority. It is less than a lease.
	maxRequestDelay = 600 * time.Millisecond
	// maxFailoverDowntime is the longest acceptable downtime when a holder fails, with the default lease of one second.
	maxFailoverDowntime = 1500 * time.Millisecond
)

// The network is that of the README's example.
const gateway = "192.168.1.1"

var (
	virtual = netip.MustParseAddr("192.168.1.100")
	client  = netip.MustParseAddr("192.168.1.200")
)

// firewall is Debian's default nftables.conf with a drop policy.
const firewall = `#!/usr/sbin/nft -f

flush ruleset

table inet filter {
	chain input {
		type filter hook input priority filter; policy drop;
		ct state { established, related } accept
		iif lo accept
		meta l4proto { icmp, ipv6-icmp } accept
		tcp dport { 22, 80 } accept
	}
}
`

func TestMain(m *testing.M) {
	probe.Main()
	os.Exit(m.Run())
}

// scenario consists of three hosts and a client, which is also their gateway.
type scenario struct {
	*harness.Scenario
	hosts []*host
	base  string // the root file system that all hosts start from
	deb   string // the package that is copied to each host, or ""
}

// builtPackage returns the path of the Debian package that `make package` built.
func builtPackage(t *testing.T) string {
	t.Helper()
	packages, err := filepath.Glob(filepath.Join(os.Getenv("VIPD_BIN"), "vipd_*.deb"))
	if err != nil || len(packages) != 1 {
		need.OK(t, errors.New("no package found; `make package` builds it"))
	}
	return packages[0]
}

// newScenario creates the hosts, powered off.
func newScenario(t *testing.T, base, deb string) *scenario {
	t.Helper()
	lab.Require(t)
	need.Tools(t, "systemd-nspawn", "nsenter", "unshare")
	if _, err := os.Stat(base + ".packages"); err != nil {
		need.OK(t, fmt.Errorf("no root file system for the hosts; `.ci/setup long` creates it: %w", err))
	}
	t.Cleanup(func() {
		if out, err := exec.Command("unshare", "--mount", "sh", "-euc", removeGroups).CombinedOutput(); err != nil {
			t.Errorf("remove control groups: %v: %s", err, out)
		}
	})
	l := lab.New(t, lab.Options{SecondNetwork: base == debianForGuides}) // for the gateways' uplink
	s := &scenario{
		Scenario: &harness.Scenario{T: t, Cluster: &harness.Cluster{Lab: l}, Timeout: waitTimeout},
		base:     base,
		deb:      deb,
	}
	for _, own := range []string{gateway, client.String()} {
		s.Must(l.Client.Command(t.Context(), "ip", "address", "add", own+"/24", "dev", "eth0").Run())
	}
	for i := range 3 {
		h, err := l.AddHost(fmt.Sprintf("host%d", i+1))
		s.Must(err)
		s.hosts = append(s.hosts, &host{Host: h, scenario: s, own: fmt.Sprintf("192.168.1.%d", 11+i)})
		s.hosts[i].writeFiles()
	}
	t.Cleanup(func() {
		for _, h := range s.hosts {
			if t.Failed() {
				t.Logf("--- journal of vipd on %s\n%s", h, h.journal())
			}
		}
	})
	return s
}

// part runs one step as a subtest, and ends the whole test if the step fails.
func (s *scenario) part(name string, step func()) {
	s.Helper()
	parent := s.T
	parent.Run(name, func(t *testing.T) {
		s.T = t
		step()
	})
	s.T = parent
	if s.Failed() {
		s.FailNow()
	}
}

// each runs do on all hosts concurrently.
func (s *scenario) each(do func(*host)) {
	s.Helper()
	done := make(chan bool)
	for _, h := range s.hosts {
		go func() {
			defer func() { done <- true }()
			do(h)
		}()
	}
	for range s.hosts {
		<-done
	}
	if s.Failed() {
		s.FailNow()
	}
}

// watch is a client that probes the VIP continuously.
type watch struct {
	*scenario
	*probe.Probe
}

func (s *scenario) watch() *watch {
	s.Helper()
	o := s.ProbeOptions(virtual)
	o.Source4 = client
	o.MaxRate = 2000
	p, err := probe.Start(o)
	s.Must(err)
	w := &watch{s, p}
	s.Cleanup(w.stop)
	w.awaitHolder("")
	return w
}

// stop ends the probe, and fails the test if the probe saw a split brain.
func (w *watch) stop() {
	r, err := w.Stop()
	if err != nil {
		w.Errorf("probe: %v", err)
	}
	for _, d := range r.SplitBrains() {
		w.Errorf("split brain: %s and %s for %v (%d proofs)", d.Hosts[0], d.Hosts[1], d.Until.Sub(d.At), d.Proofs)
	}
	if w.Failed() {
		var b bytes.Buffer
		w.Must(r.Timeline(&b, virtual))
		w.Logf("timeline of the client:\n%s", &b)
	}
}

// awaitHolder waits until the named host serves the VIP. If host is empty, any host will do.
func (w *watch) awaitHolder(host string) {
	w.Helper()
	w.Must(w.Await(w.Wait(), virtual, host))
}

// checkDowntime checks that no outage that ended after since was longer than limit.
func (w *watch) checkDowntime(since time.Time, limit time.Duration) {
	w.Helper()
	var longest time.Duration
	for _, outage := range w.Outages(virtual, since) {
		longest = max(longest, outage.Duration-outage.Stalled)
	}
	w.Logf("longest outage: %v", longest.Round(100*time.Microsecond))
	if longest > limit {
		w.Errorf("longest outage = %v, want at most %v", longest, limit)
	}
}
