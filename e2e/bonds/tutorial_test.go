package bonds

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

var virtual = netip.MustParseAddr("192.168.1.100")

const (
	// pullLimit bounds the median downtime after the active member of a bond with miimon 20 ms loses its link. On hardware
	// that is about 20 ms, but this machine is emulated and shares its CPUs.
	pullLimit = 200 * time.Millisecond
	// failoverLimit bounds the downtime after the holder loses all links: the wan profile's lease plus a margin.
	failoverLimit = 3*time.Second + 3*time.Second
)

// tutorial gives a host two NICs without addresses, and returns its node file.
func tutorial(h *lab.Host) (string, error) {
	if _, err := h.AddPort("eth1"); err != nil {
		return "", err
	}
	if err := ips(h.Namespace, "address flush dev eth0", "link set eth0 down"); err != nil {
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

// Starting from two NICs per host, vipd creates the bonds, forms a cluster over them, and serves a VIP on them.
func TestHostsTutorial(t *testing.T) {
	s := form(t, harness.Options{Nodes: 3, Profile: "wan", Prepare: tutorial})
	s.Must(ips(s.Lab.Client.Namespace, "address add 192.168.1.1/24 dev eth0", "address add 192.168.1.200/24 dev eth0"))
	node1 := s.Nodes[0]
	b := s.becomes(node1, "bond0", "two usable links", usable(2))
	if !b.Ours || !b.InFile || b.Mode != "active-backup" || b.Active == "" || b.Interval != 20 || len(b.Findings) > 0 {
		t.Errorf("bond0 of node1: %+v", b)
	}
	s.says(s.ip(node1.Host.Namespace, "route"), "default via 192.168.1.1 dev bond0")

	s.serve()
	s.says(s.ip(node1.Host.Namespace, "address show dev bond0"), "inet 192.168.1.10/24", "inet 192.168.1.100/24", "bond0:0")
	s.says(s.vipctl(node1, "bond"), "bond active-backup", "2 of 2", "web")

	w := s.watch()
	s.Run("one by one", func(t *testing.T) { on(t, s.Cluster).pullOneByOne(w, node1) })
	s.Run("restart", func(t *testing.T) { on(t, s.Cluster).restartChangesNothing(s.Nodes[2]) })
	s.Run("taken back", func(t *testing.T) { on(t, s.Cluster).takesBack(s.Nodes[2]) })
	s.Run("all links", func(t *testing.T) { on(t, s.Cluster).pullAll(w, node1) })
	r, err := w.Stop()
	s.Must(err)
	for _, d := range r.SplitBrains() {
		t.Errorf("%s and %s both answered, for %v", d.Hosts[0], d.Hosts[1], d.Until.Sub(d.At))
	}
	t.Logf("the prober: sent %d, longest gap %v", r.Prober.Sent, r.Prober.Gap)
	s.Run("the clock is set", func(t *testing.T) { on(t, s.Cluster).setsClock() })
}

func (s *scenario) serve() {
	s.Helper()
	group := harness.Group("web")
	group.Interface = "bond0"
	group.Addresses = []state.Address{{Prefix: netip.PrefixFrom(virtual, 24), Interface: "bond0", Label: "bond0:0"}}
	group.Priorities = map[string]int{"node1": 110}
	result, err := s.Apply(s.Wait(), group)
	s.Must(err)
	if len(result.Unheld) > 0 {
		s.Fatalf("not held: %q", result.Unheld)
	}
	s.Must(s.AwaitHolder(s.Wait(), "web", s.Nodes[0]))
}

// watch starts a client that probes the VIP continuously.
func (s *scenario) watch() *probe.Probe {
	s.Helper()
	o := s.ProbeOptions(virtual)
	o.Source4 = netip.MustParseAddr("192.168.1.200")
	o.Interval, o.CensusInterval, o.MaxRate = 10*time.Millisecond, 100*time.Millisecond, 400
	p, err := probe.Start(o)
	s.Must(err)
	s.Cleanup(func() { p.Stop() })
	s.Must(p.Await(s.Wait(), virtual, "node1"))
	return p
}

// silence returns the longest outage that ended after since, excluding stalls of the prober.
func silence(w *probe.Probe, since time.Time) time.Duration {
	r := w.Report()
	longest := time.Duration(0)
	for _, quiet := range r.Address(virtual).Echo.Outages {
		if quiet.End.After(since) {
			longest = max(longest, quiet.Duration-quiet.Stalled)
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

// pullOneByOne unplugs one bond member at a time, which must not move the group.
func (s *scenario) pullOneByOne(w *probe.Probe, n *harness.Node) {
	before := s.assignment()
	const pulls = 3
	var silences, noticed []time.Duration
	for range pulls {
		active := s.bond(n, "bond0").Active
		p := port(n.Host, active)
		s.Must(w.Await(s.Wait(), virtual, n.Name))
		pulled := time.Now()
		s.Must(p.CutCarrier())
		b := s.becomes(n, "bond0", "another active member", func(b api.BondStatus) bool { return b.Active != "" && b.Active != active && b.Usable == 1 })
		s.Must(w.Await(s.Wait(), virtual, n.Name))
		silences = append(silences, silence(w, pulled))
		for _, e := range b.Events {
			if e.At.After(pulled) && strings.HasPrefix(e.Text, "active member: "+b.Active) {
				noticed = append(noticed, e.At.Sub(pulled))
				break
			}
		}
		s.Must(p.Repair())
		s.becomes(n, "bond0", "two usable links", usable(2))
		s.forwards(p.String())
	}
	median, text := spread(silences)
	s.Logf("silence after a member was pulled, miimon 20 ms: %s", text)
	if median > pullLimit {
		s.Errorf("the median is more than %v", pullLimit)
	}
	if len(noticed) < pulls {
		s.Errorf("%d failovers of %d are in the history", len(noticed), pulls)
	} else {
		_, text := spread(noticed)
		s.Logf("in the history after the pull, with the driver's own 20 ms: %s", text)
	}
	if after := s.assignment(); after != before {
		s.Errorf("the group moved: %+v, before %+v", after, before)
	}
}

// assignment says who holds the group, by the number of its last change.
func (s *scenario) assignment() string {
	s.Helper()
	var said string
	s.Must(s.AwaitGroup(s.Wait(), "web", "is held", func(g api.GroupStatus) bool {
		said = fmt.Sprintf("%s, serial %d", g.Holder, g.Generation)
		return g.Holder != ""
	}))
	return said
}

// restartChangesNothing checks that a restarted daemon leaves its bonds untouched.
func (s *scenario) restartChangesNothing(n *harness.Node) {
	look := func() string {
		return s.ip(n.Host.Namespace, "-d -o link show bond0") + s.ip(n.Host.Namespace, "-o address show dev bond0") + s.ip(n.Host.Namespace, "route")
	}
	before := look()
	s.Must(n.Terminate(s.Wait()))
	if after := look(); after != before {
		s.Errorf("stopping changed the bond:\n%s\nbefore:\n%s", after, before)
	}
	s.Must(n.Restart(s.Wait()))
	if after := look(); after != before {
		s.Errorf("starting changed the bond:\n%s\nbefore:\n%s", after, before)
	}
	plan, err := api.Call(s.Wait(), n.Client, api.BondPlanRequest{})
	s.Must(err)
	if len(plan.Bonds) != 1 || len(plan.Bonds[0].Changes) > 0 || plan.Bonds[0].Problem != "" {
		s.Errorf("there is something to change: %+v", plan)
	}
}

// takesBack checks that a change that disconnects the host is rolled back, and that an invalid one is never applied.
func (s *scenario) takesBack(n *harness.Node) {
	look := func() string {
		return s.ip(n.Host.Namespace, "-o link show master bond0") + s.ip(n.Host.Namespace, "route")
	}
	s.rewrite(n, "mode: active-backup", "mode: active-backup\n  lacp_rate: fast")
	before := look()
	_, err := api.Call(s.Wait(), n.Client, api.BondApplyRequest{})
	if err == nil || !strings.Contains(err.Error(), "bonds[0].lacp_rate: mode active-backup does not take it") || !strings.Contains(err.Error(), n.NodeFile+":") {
		s.Errorf("nonsense: %v", err)
	}
	s.rewrite(n, "\n  lacp_rate: fast", "")

	s.Must(n.Host.ExtraPorts[0].Cut()) // the network behind eth1 is dead, and its carrier says nothing
	s.rewrite(n, "members: [eth0, eth1]", "members: [eth1]")
	plan, err := api.Call(s.Wait(), n.Client, api.BondPlanRequest{})
	s.Must(err)
	if want := "remove member eth0 from bond0"; len(plan.Bonds) != 1 || strings.Join(plan.Bonds[0].Changes, "; ") != want {
		s.Errorf("plan %+v, want %s", plan, want)
	}
	if after := look(); after != before {
		s.Errorf("planning changed something:\n%s\nbefore:\n%s", after, before)
	}
	_, err = api.Call(s.Wait(), n.Client, api.BondApplyRequest{ConfirmWithin: 8 * time.Second})
	if err == nil || !strings.Contains(err.Error(), "the change was undone") {
		s.Errorf("a change that cuts the host off: %v", err)
	}
	if b := s.bond(n, "bond0"); len(b.Members) != 2 {
		s.Errorf("eth0 is not back: %+v", b.Members)
	}
	s.Must(n.AwaitLease(s.Wait()))
	s.Must(n.Host.ExtraPorts[0].Repair())
	s.forwards(n.Host.ExtraPorts[0].String())
	s.rewrite(n, "members: [eth1]", "members: [eth0, eth1]")
	s.becomes(n, "bond0", "two usable links", usable(2))
}

// pullAll unplugs all links. The node must release the group, and another node must take over.
func (s *scenario) pullAll(w *probe.Probe, n *harness.Node) {
	s.Must(w.Await(s.Wait(), virtual, n.Name))
	pulled := time.Now()
	s.Must(errors.Join(n.Host.Port.CutCarrier(), n.Host.ExtraPorts[0].CutCarrier()))
	s.Await(n.Name+" let go", func(context.Context) error {
		out, err := ip(n.Host.Namespace, "address show dev bond0")
		if err == nil && strings.Contains(out, virtual.String()) {
			err = errors.New("it has the address")
		}
		return err
	})
	alone := time.Since(pulled)
	s.Await("another node answers", func(ctx context.Context) error {
		return errors.Join(w.Await(ctx, virtual, ""))
	})
	quiet := silence(w, pulled)
	s.Logf("%s let go %v after its last link was pulled; the client missed %v", n, alone.Round(time.Millisecond), quiet.Round(time.Millisecond))
	if alone > state.WAN.Lease-state.WAN.Renew {
		s.Errorf("it waited for its lease to end")
	}
	if quiet > failoverLimit {
		s.Errorf("that is more than %v", failoverLimit)
	}
	b := s.bond(n, "bond0")
	if !strings.Contains(b.Ineligible, "no usable link of 2") || len(b.Findings) == 0 {
		s.Errorf("%s says of its bond: %+v", n, b)
	}
	s.Must(errors.Join(n.Host.Port.Repair(), n.Host.ExtraPorts[0].Repair()))
	s.becomes(n, "bond0", "two usable links", usable(2))
	s.Must(s.AwaitHealthy(s.Wait()))
	s.Must(s.AwaitHolder(s.Wait(), "web", n)) // it is preferred
	s.Must(w.Await(s.Wait(), virtual, n.Name))
}
