package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/platform"
	"vipd/e2e/harness"
)

// drop makes the switch drop matching frames on the ports of some nodes, as port security does. An empty list of nodes
// removes the filter.
func (s *scenario) drop(nodes []*harness.Node, matches ...string) {
	s.Helper()
	rules := "table bridge ports\ndelete table bridge ports\n"
	if len(nodes) > 0 {
		rules += "table bridge ports {\nchain forward {\ntype filter hook forward priority 10\n"
		for _, n := range nodes {
			for _, match := range matches {
				rules += fmt.Sprintf("iifname %s %s drop\n", n.Name, match)
			}
		}
		rules += "}\n}\n"
	}
	s.Must(s.Lab.Switch.Do(func() error {
		nft := exec.CommandContext(s.Context(), "nft", "-f", "-")
		nft.Stdin = strings.NewReader(rules)
		if out, err := nft.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}))
}

// A VIP may be on an interface that has no address of its own. A probe must not use the address of another interface there,
// or its ARP request would make the peers send the cluster's traffic to the wrong interface.
func TestProbesDoNotDivertTheClusterTraffic(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	n := s.Nodes[0]
	s.ip(n, "link", "add", "svc", "link", "eth0", "up", "type", "macvlan", "mode", "bridge")
	ping := func(link string) error {
		kernel := platform.HostKernel(slog.New(slog.DiscardHandler))
		return n.Host.Do(func() error { return kernel.Ping(s.Context(), link, s.Lab.Client.IPv4.Addr(), time.Second) })
	}
	s.Must(ping("eth0"))
	err := ping("svc")
	if neighbours := s.ip(n, "-4", "neighbour", "show", "dev", "svc"); neighbours != "" || err == nil {
		t.Errorf("the ping (error: %v) has caused ARP requests on svc: %s", err, neighbours)
	}
}

// The switch forwards only the hosts' own addresses, first on the holder's port and then on all ports. The VIP has a holder
// throughout, but clients cannot reach it. The group moves to a reachable node if there is one, and every node reports
// the problem.
func TestSwitchDropsTheAddress(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(probed(web))
	n := s.holder("web")
	arp := "arp saddr ip " + web4.String()
	packets := "ip saddr " + web4.String()
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	w.step("the switch drops %s at the port of %s", web4, n)
	s.drop([]*harness.Node{n}, arp, packets)
	next := w.awaitTakeover("web", n, web4, web6)
	s.Await("the status reports the blackholed node", func(context.Context) error {
		if status := s.status(next); !harness.HasCondition(status, condition.Blackholed, n.Name) {
			return fmt.Errorf("the conditions are %v", status.Conditions)
		}
		return nil
	})

	w.step("the switch drops the address at all ports")
	s.drop(s.Nodes, arp, packets)
	awaitCondition := func(level api.Level, code condition.Code) {
		t.Helper()
		for _, by := range s.Nodes {
			s.Await(by.Name+" reports "+string(code), func(context.Context) error {
				if status := s.status(by); status.Health != level || !status.Conditions.Has(code, "web") {
					return fmt.Errorf("summary = %q, conditions = %v", status.Summary, status.Conditions)
				}
				return nil
			})
		}
	}
	awaitCondition(api.Critical, condition.GroupUnreachable)
	w.step("the switch forwards ARP again, but still drops IP")
	s.drop(s.Nodes, packets)
	awaitCondition(api.Warning, condition.PingsDropped)
	s.drop(nil)
	s.Must(s.AwaitGroup(s.Wait(), "web", "is reachable again", func(g api.GroupStatus) bool {
		return g.State == api.GroupServing &&
			slices.ContainsFunc(s.Nodes, func(n *harness.Node) bool { return n.Name == g.Holder })
	}))
	w.awaitServed("", web4, web6)
}
