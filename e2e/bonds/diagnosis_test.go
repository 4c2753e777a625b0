package bonds

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// prepareBonds gives a host three extra bonds: one with LACP, one with ARP monitoring, and one that another program created.
func prepareBonds(h *lab.Host) (string, error) {
	for i := range 6 {
		if _, err := h.AddPort(fmt.Sprintf("eth%d", i+1)); err != nil {
			return "", err
		}
	}
	// These settings differ from those in the node file.
	err := ipBatch(h.Namespace, "link add old0 type bond mode active-backup miimon 70 num_grat_arp 2",
		"link set eth5 master old0", "link set eth6 master old0", "link set old0 up", "address add 10.7.0.1/24 dev old0")
	return `
bonds:
- name: lag0
  mode: 802.3ad
  members: [eth1, eth2]
  miimon: 20ms
  lacp_rate: fast
- name: arp0
  members: [eth3, eth4]
  primary: eth3
  arp_interval: 200ms
  arp_ip_targets: [10.8.0.100]
  addresses: [10.8.0.1/24]
- name: old0
  members: [eth5, eth6]
  miimon: 100ms
`, err
}

// vipd explains each problem of a bond, and takes it into account in placement.
func TestHostsDiagnoses(t *testing.T) {
	s := formCluster(t, harness.Options{Nodes: 1, Prepare: prepareBonds, Config: "http: {listen: '127.0.0.1:7948'}\n"})
	s.Must(ipBatch(s.Lab.Client.Namespace, "address add 10.8.0.100/24 dev eth0"))
	s.Must(ipBatch(s.Lab.Switch, "link add lag type bond mode 802.3ad miimon 20 lacp_rate fast",
		"link set node1-eth1 down", "link set node1-eth1 master lag", "link set node1-eth2 down",
		"link set node1-eth2 master lag", "link set lag up"))
	n := s.Nodes[0]
	s.Run("adopted", func(t *testing.T) { newScenario(t, s.Cluster).checkAdoption(n) })
	s.Run("LACP", func(t *testing.T) { newScenario(t, s.Cluster).checkLACPLoss(n) })
	s.Run("upstream", func(t *testing.T) { newScenario(t, s.Cluster).checkUpstreamLoss(n) })
	s.Run("failover", func(t *testing.T) { newScenario(t, s.Cluster).checkManualFailover(n) })
}

// checkAdoption checks that vipd only monitors a bond that it did not create, until the node file says manage.
func (s *scenario) checkAdoption(n *harness.Node) {
	b := s.awaitBond(n, "old0", "two usable links", usable(2))
	if b.Ours || b.Interval != 70 {
		s.Errorf("foreign bond = %+v, want it unchanged and not owned by vipd", b)
	}
	s.checkContains(s.ip(n.Host.Namespace, "-d link show old0"), "miimon 70", "num_grat_arp 2")
	s.checkContains(s.vipctl(n, "bond", "plan"), "old0 was not created by vipd; set `manage: true` to take it over",
		"lag0 matches the node file")
	s.rewrite(n, "- name: old0", "- name: old0\n  manage: true")
	s.checkContains(s.vipctl(n, "bond", "plan"), "set miimon of old0 from 70 to 100")
	s.checkContains(s.vipctl(n, "bond", "apply"), "old0 changed:", "set miimon of old0 from 70 to 100")
	s.checkContains(s.ip(n.Host.Namespace, "-d link show old0"), "miimon 100")
	s.checkContains(s.ip(n.Host.Namespace, "address show dev old0"), "10.7.0.1/24")
}

// checkLACPLoss disables LACP on one switch port.
func (s *scenario) checkLACPLoss(n *harness.Node) {
	s.awaitBond(n, "lag0", "both links in one aggregator", func(b api.BondStatus) bool {
		return b.LACP != nil && b.LACP.Ports == 2 && len(b.Findings) == 0
	})
	s.Must(ipBatch(s.Lab.Switch, "link set node1-eth2 nomaster", "link set node1-eth2 master br0", "link set node1-eth2 up"))
	s.awaitBond(n, "lag0", "a diagnosis", func(b api.BondStatus) bool {
		return b.Usable == 1 && len(b.Findings) > 0 && strings.Contains(fmt.Sprint(b.Findings), "does not respond to LACP")
	})
	text := s.vipctl(n, "bond", "show", "lag0")
	s.checkContains(text, "eth2: unused, because its switch port does not respond to LACP; add the port to the LACP group",
		"lacp: aggregator 2, partner 00:00:00:00:00:00", "1 of 2")
	s.Logf("vipctl bond show lag0:\n%s", text)
	metrics, err := api.Call(s.Wait(), n.Client, api.MetricsRequest{})
	s.Must(err)
	s.checkContains(string(metrics.Text), `vipd_bond_links{bond="lag0"} 2`, `vipd_bond_links_usable{bond="lag0"} 1`)
}

// checkUpstreamLoss cuts the network behind one link and then both, without loss of carrier. The group must then move.
func (s *scenario) checkUpstreamLoss(n *harness.Node) {
	s.awaitBond(n, "arp0", "both links get ARP replies", func(b api.BondStatus) bool {
		return b.Usable == 2 && b.Active == "eth3"
	})
	group := harness.Group("far", "10.8.0.50")
	group.Interface = "arp0"
	group.Addresses[0].Interface = "arp0"
	_, err := s.Apply(s.Wait(), group)
	s.Must(err)
	s.Must(s.AwaitHolder(s.Wait(), "far", n))
	s.Must(n.Host.ExtraPorts[2].Cut())
	b := s.awaitBond(n, "arp0", "eth3 gets no ARP replies", func(b api.BondStatus) bool {
		return b.Usable == 1 && b.Active == "eth4"
	})
	if !b.Members[0].Carrier {
		s.Error("eth3 lost its carrier")
	}
	s.checkContains(s.vipctl(n, "bond", "show", "arp0"), "eth3: has a carrier, but gets no ARP replies from 10.8.0.100")
	s.Must(s.AwaitHolder(s.Wait(), "far", n))
	s.Must(n.Host.ExtraPorts[3].Cut())
	s.Must(s.AwaitGroup(s.Wait(), "far", "has no holder", func(g api.GroupStatus) bool {
		return g.Holder == "" && strings.Contains(g.Nodes[0].Why, "arp0 has no")
	}))
	s.Await("the address is gone", func(context.Context) error {
		out, err := ip(n.Host.Namespace, "address show dev arp0")
		if err == nil && strings.Contains(out, "10.8.0.50") {
			err = errors.New(out)
		}
		return err
	})
	s.Must(errors.Join(n.Host.ExtraPorts[2].Repair(), n.Host.ExtraPorts[3].Repair()))
	s.Must(s.AwaitHolder(s.Wait(), "far", n))
}

// checkManualFailover switches the active member by command.
func (s *scenario) checkManualFailover(n *harness.Node) {
	b := s.awaitBond(n, "old0", "two usable links", usable(2))
	previous := b.Active
	other := map[string]string{"eth5": "eth6", "eth6": "eth5"}[previous]
	s.checkContains(s.vipctl(n, "bond", "failover", "old0", other), other+" is the active member of old0")
	b = s.bond(n, "old0")
	if b.Active != other || !strings.Contains(fmt.Sprint(b.Events), "manual failover from "+previous+" to "+other) {
		s.Errorf("after the failover: %+v", b)
	}
}
