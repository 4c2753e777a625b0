package bonds

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/probe"
	"vipd/vip"
)

var webVIP = netip.MustParseAddr("192.168.1.100")

const (
	// unplugLimit bounds the median downtime after the active member of a bond with miimon 20 ms loses its link. That
	// downtime is about 20 ms, but the probe measures it in steps of 40 ms.
	unplugLimit = 100 * time.Millisecond
	// moveLimit bounds the downtime of a planned move. It is less than a failover takes with the wan profile.
	moveLimit = 2 * time.Second
	// failoverLimit bounds the downtime after the holder loses all links: the wan profile's lease plus a margin.
	failoverLimit = 3*time.Second + 3*time.Second
)

// tutorial gives a host two NICs without addresses, and returns its node file.
func tutorial(h *lab.Host) (string, error) {
	if _, err := h.AddPort("eth1"); err != nil {
		return "", err
	}
	if err := ipBatch(h.Namespace, "address flush dev eth0", "link set eth0 down"); err != nil {
		return "", err
	}
	own := netip.PrefixFrom(netip.AddrFrom4([4]byte{192, 168, 1, 9 + h.MAC[5]}), 24) // node1 has .10
	h.IPv4 = own
	return fmt.Sprintf(`
bonds:
- name: bond0
  mode: active-backup
  members: [eth0, eth1]
  miimon: 20ms
  addresses: [%s]
  gateway: 192.168.1.1
`, own), nil
}

// formTutorial creates a cluster whose hosts have bonds. Its scripts are in scriptDir.
func formTutorial(t *testing.T, nodes int) *scenario {
	config := "script_dirs: [" + scriptDir + "]\n"
	s := formCluster(t, harness.Options{Nodes: nodes, Profile: "wan", Config: config, Prepare: tutorial})
	s.Must(ipBatch(s.Lab.Client.Namespace, "address add 192.168.1.1/24 dev eth0", "address add 192.168.1.200/24 dev eth0"))
	return s
}

// scriptDir is in the virtual machine, which all hosts share.
const scriptDir = "/scripts"

// This is keepalived's tutorial. Starting from two NICs per host, vipd creates the bonds, forms a cluster over them, and
// serves a VIP on them. The VIP stays where it is when a cable fails, and moves when the check script fails.
func TestHostsTutorial(t *testing.T) {
	s := formTutorial(t, 2)
	node1, node2 := s.Nodes[0], s.Nodes[1]
	b := s.awaitBond(node1, "bond0", "two usable links", usable(2))
	if !b.Ours || !b.InFile || b.Mode != "active-backup" || b.Active == "" || b.Interval != 20 || len(b.Findings) > 0 {
		t.Errorf("bond0 of node1: %+v", b)
	}
	s.checkContains(s.ip(node1.Host.Namespace, "route"), "default via 192.168.1.1 dev bond0")

	// The script fails on a host that has a link named "broken".
	s.Must(errors.Join(os.Chmod("/", 0o755), os.MkdirAll(scriptDir, 0o755)))
	script := "#!/bin/sh\nwhile read -r link _; do [ \"$link\" != broken: ] || exit 1; done </proc/net/dev\n"
	s.Must(os.WriteFile(scriptDir+"/check", []byte(script), 0o755))
	s.serve(state.Check{
		Name: "service", Script: &state.ScriptCheck{Path: scriptDir + "/check"},
		Interval: 2 * time.Second, Timeout: 2 * time.Second, Fall: 2, Rise: 1, Weight: -20,
	})
	s.checkContains(s.ip(node1.Host.Namespace, "address show dev bond0"), "inet 192.168.1.10/24",
		"inet 192.168.1.100/24", "bond0:0")
	s.checkContains(s.vipctl(node1, "bond"), "bond active-backup", "2 of 2", "web")

	w := s.watch()
	s.unplugOneByOne(w, node1)
	brokenAt := time.Now()
	s.ip(node1.Host.Namespace, "link add broken type dummy")
	s.Must(w.Await(s.Wait(), webVIP, node2.Name))
	s.ip(node1.Host.Namespace, "link delete broken")
	s.Must(w.Await(s.Wait(), webVIP, node1.Name))
	if downtime := longestOutage(w, brokenAt); downtime > moveLimit {
		s.Errorf("downtime of the moves after the check script = %v, want at most %v", downtime, moveLimit)
	}
	s.checkNoSplitBrain(w)
}

// A cluster on bonds survives a restart, a bad change of a bond, the loss of all links of a host, and a clock step.
func TestHostsFaults(t *testing.T) {
	s := formTutorial(t, 3)
	node1 := s.Nodes[0]
	s.serve()
	w := s.watch()
	s.Run("restart", func(t *testing.T) { newScenario(t, s.Cluster).restartChangesNothing(s.Nodes[2]) })
	s.Run("rollback", func(t *testing.T) { newScenario(t, s.Cluster).checkRollback(s.Nodes[2]) })
	s.Run("all links", func(t *testing.T) { newScenario(t, s.Cluster).unplugAll(w, node1) })
	s.checkNoSplitBrain(w)
	s.Run("clock step", func(t *testing.T) { newScenario(t, s.Cluster).stepClock() })
}

// checkNoSplitBrain stops a probe and checks its report.
func (s *scenario) checkNoSplitBrain(w *probe.Probe) {
	r, err := w.Stop()
	s.Must(err)
	for _, d := range r.SplitBrains() {
		s.Errorf("split brain between %s and %s for %v", d.Hosts[0], d.Hosts[1], d.Until.Sub(d.At))
	}
}

// serve applies the group web, which uses checks, and waits until node1 holds it.
func (s *scenario) serve(checks ...state.Check) {
	s.Helper()
	group := harness.Group("web")
	group.Interface = "bond0"
	group.Addresses = []state.Address{{Prefix: netip.PrefixFrom(webVIP, 24), Interface: "bond0", Label: "bond0:0"}}
	group.Priorities = map[string]int{"node1": 110}
	for _, check := range checks {
		group.Checks = append(group.Checks, state.CheckUse{Name: check.Name, Weight: check.Weight})
	}
	result, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: []state.Group{group}, Checks: checks})
	s.Must(err)
	if len(result.Unheld) > 0 {
		s.Fatalf("not held: %q", result.Unheld)
	}
	s.Must(s.AwaitHolder(s.Wait(), "web", s.Nodes[0]))
}

// watch starts a client that probes the VIP continuously.
func (s *scenario) watch() *probe.Probe {
	s.Helper()
	o := s.ProbeOptions(webVIP)
	o.Source4 = netip.MustParseAddr("192.168.1.200")
	o.Interval = 40 * time.Millisecond // Every request costs emulation time.
	o.Threshold = o.Interval           // Every lost request counts as an outage.
	o.CensusInterval = 100 * time.Millisecond
	p, err := probe.Start(o)
	s.Must(err)
	s.Cleanup(func() { p.Stop() })
	s.Must(p.Await(s.Wait(), webVIP, "node1"))
	return p
}

// longestOutage returns the longest outage that ended after since, excluding stalls of the prober.
func longestOutage(w *probe.Probe, since time.Time) time.Duration {
	r := w.Report()
	longest := time.Duration(0)
	for _, outage := range r.Address(webVIP).Echo.Outages {
		if outage.End.After(since) {
			longest = max(longest, outage.Duration-outage.Stalled)
		}
	}
	return longest
}

func port(h *lab.Host, name string) *lab.Port {
	if name == h.Port.Interface {
		return h.Port
	}
	return h.ExtraPorts[0]
}

// unplugOneByOne unplugs one bond member at a time, which must not move the group.
func (s *scenario) unplugOneByOne(w *probe.Probe, n *harness.Node) {
	before := s.assignment()
	const rounds = 3
	var downtimes, noticed []time.Duration
	for range rounds {
		active := s.bond(n, "bond0").Active
		p := port(n.Host, active)
		s.Must(w.Await(s.Wait(), webVIP, n.Name))
		unplugged := time.Now()
		s.Must(p.CutCarrier())
		// Polling the daemon keeps a CPU busy at real-time priority, so the test polls only after the outage.
		s.Must(w.Await(s.Wait(), webVIP, n.Name))
		b := s.awaitBond(n, "bond0", "another active member",
			func(b api.BondStatus) bool { return b.Active != "" && b.Active != active && b.Usable == 1 })
		s.Must(w.Await(s.Wait(), webVIP, n.Name))
		downtimes = append(downtimes, longestOutage(w, unplugged))
		for _, e := range b.Events {
			if e.At.After(unplugged) && strings.HasPrefix(e.Text, "active member: "+b.Active) {
				noticed = append(noticed, e.At.Sub(unplugged))
				break
			}
		}
		s.Must(p.Repair())
		s.awaitBond(n, "bond0", "two usable links", usable(2))
		s.awaitForwarding(p.String())
	}
	median, text := summarize(downtimes)
	s.Logf("downtime after unplugging a member, miimon 20 ms: %s", text)
	if median > unplugLimit {
		s.Errorf("median downtime = %v, want at most %v", median, unplugLimit)
	}
	if len(noticed) < rounds {
		s.Errorf("the history has %d failovers, want %d", len(noticed), rounds)
	} else {
		_, text := summarize(noticed)
		s.Logf("delay until the history shows the failover, including miimon: %s", text)
	}
	if after := s.assignment(); after != before {
		s.Errorf("the group moved: %+v, before %+v", after, before)
	}
}

// assignment describes the group's holder and generation.
func (s *scenario) assignment() string {
	s.Helper()
	var description string
	s.Must(s.AwaitGroup(s.Wait(), "web", "is held", func(g api.GroupStatus) bool {
		description = fmt.Sprintf("%s, generation %d", g.Holder, g.Generation)
		return g.Holder != ""
	}))
	return description
}

// restartChangesNothing checks that a restarted daemon leaves its bonds untouched.
func (s *scenario) restartChangesNothing(n *harness.Node) {
	snapshot := func() string {
		return s.ip(n.Host.Namespace, "-d -o link show bond0") + s.ip(n.Host.Namespace, "-o address show dev bond0") +
			s.ip(n.Host.Namespace, "route")
	}
	before := snapshot()
	s.Must(n.Terminate(s.Wait()))
	if after := snapshot(); after != before {
		s.Errorf("stopping changed the bond:\n%s\nbefore:\n%s", after, before)
	}
	s.Must(n.Restart(s.Wait()))
	if after := snapshot(); after != before {
		s.Errorf("starting changed the bond:\n%s\nbefore:\n%s", after, before)
	}
	plan, err := api.Call(s.Wait(), n.Client, api.BondPlanRequest{})
	s.Must(err)
	if len(plan.Bonds) != 1 || len(plan.Bonds[0].Changes) > 0 || plan.Bonds[0].Problem != "" {
		s.Errorf("plan after a restart = %+v, want no changes", plan)
	}
}

// checkRollback checks that a change that disconnects the host is rolled back, and that an invalid one is never applied.
func (s *scenario) checkRollback(n *harness.Node) {
	snapshot := func() string {
		return s.ip(n.Host.Namespace, "-o link show master bond0") + s.ip(n.Host.Namespace, "route")
	}
	s.rewrite(n, "mode: active-backup", "mode: active-backup\n  lacp_rate: fast")
	before := snapshot()
	_, err := api.Call(s.Wait(), n.Client, api.BondApplyRequest{})
	if err == nil || !strings.Contains(err.Error(), "bonds[0].lacp_rate: mode active-backup does not support it") ||
		!strings.Contains(err.Error(), n.NodeFile+":") {
		s.Errorf("applying an invalid option: error = %v, want the key and its position", err)
	}
	s.rewrite(n, "\n  lacp_rate: fast", "")

	s.Must(n.Host.ExtraPorts[0].Cut()) // eth1 keeps its carrier, but no longer reaches the network.
	s.rewrite(n, "members: [eth0, eth1]", "members: [eth1]")
	plan, err := api.Call(s.Wait(), n.Client, api.BondPlanRequest{})
	s.Must(err)
	if want := "remove member eth0 from bond0"; len(plan.Bonds) != 1 || strings.Join(plan.Bonds[0].Changes, "; ") != want {
		s.Errorf("plan %+v, want %s", plan, want)
	}
	if after := snapshot(); after != before {
		s.Errorf("planning changed something:\n%s\nbefore:\n%s", after, before)
	}
	_, err = api.Call(s.Wait(), n.Client, api.BondApplyRequest{ConfirmWithin: 8 * time.Second})
	if err == nil || !strings.Contains(err.Error(), "the change was undone") {
		s.Errorf("applying a change that disconnects the host: error = %v, want a rollback", err)
	}
	if b := s.bond(n, "bond0"); len(b.Members) != 2 {
		s.Errorf("eth0 is not back: %+v", b.Members)
	}
	s.Must(n.AwaitLease(s.Wait()))
	s.Must(n.Host.ExtraPorts[0].Repair())
	s.awaitForwarding(n.Host.ExtraPorts[0].String())
	s.rewrite(n, "members: [eth1]", "members: [eth0, eth1]")
	s.awaitBond(n, "bond0", "two usable links", usable(2))
}

// unplugAll unplugs all links. The node must release the group, and another node must take over.
func (s *scenario) unplugAll(w *probe.Probe, n *harness.Node) {
	s.Must(w.Await(s.Wait(), webVIP, n.Name))
	unplugged := time.Now()
	s.Must(errors.Join(n.Host.Port.CutCarrier(), n.Host.ExtraPorts[0].CutCarrier()))
	s.Await(n.Name+" releases the VIP", func(context.Context) error {
		// The time that ip(8) takes to start would count towards the delay.
		return n.Host.Do(func() error {
			if isConfigured, err := vip.HasAddress(webVIP); !isConfigured {
				return err
			}
			return errors.New("the address is still configured")
		})
	})
	releaseDelay := time.Since(unplugged)
	s.Await("another node serves the VIP", func(ctx context.Context) error {
		return errors.Join(w.Await(ctx, webVIP, ""))
	})
	downtime := longestOutage(w, unplugged)
	s.Logf("%s released the VIP %v after losing its last link; downtime %v",
		n, releaseDelay.Round(time.Millisecond), downtime.Round(time.Millisecond))
	if releaseDelay > state.WAN.Lease-state.WAN.Renew {
		s.Errorf("%s released the VIP after %v, want before its lease expires", n, releaseDelay)
	}
	if downtime > failoverLimit {
		s.Errorf("downtime = %v, want at most %v", downtime, failoverLimit)
	}
	b := s.bond(n, "bond0")
	if !strings.Contains(b.Ineligible, "no usable link of 2") || len(b.Findings) == 0 {
		s.Errorf("bond0 on %s = %+v, want it ineligible, with findings", n, b)
	}
	s.Must(errors.Join(n.Host.Port.Repair(), n.Host.ExtraPorts[0].Repair()))
	s.awaitBond(n, "bond0", "two usable links", usable(2))
	s.Must(s.AwaitHealthy(s.Wait()))
	s.Must(s.AwaitHolder(s.Wait(), "web", n)) // n has the highest priority.
	s.Must(w.Await(s.Wait(), webVIP, n.Name))
}
