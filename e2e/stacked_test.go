package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// hypervisors are two hosts and a third voter that holds nothing. The group web uses vmbr0, which is stacked on eth0 and shared
// with a guest. The cluster has a network of its own.
type hypervisors struct {
	*watch
	first, second *harness.Node
}

// formHypervisors runs the shell commands in stack on both hosts. They create vmbr0, and the interface guest for the guest.
func formHypervisors(t *testing.T, stack string) hypervisors {
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Backbone: true}))
	s.awaitHealthy()
	hosts := s.Nodes[:2]
	for i, n := range hosts {
		guest, err := s.Lab.AddHost(guestName(i))
		s.Must(err)
		s.Must(guest.Command(s.Wait(), "ip", "link", "delete", "eth0").Run())
		run := func(script string, args ...any) {
			if out, err := n.Host.Command(s.Wait(), "sh", "-ec", fmt.Sprintf(script, args...)).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", script, err, out)
			}
		}
		run("ip address flush dev eth0; ip link set eth0 address 02:00:00:77:00:0%d; %s", i, stack)
		run("ip link set vmbr0 address %s up; ip address add %s dev vmbr0; ip address add %s dev vmbr0",
			n.Host.MAC, n.Host.IPv4, n.Host.IPv6)
		run("ip link set guest netns %s", guest.Namespace.Name)
		s.Must(guest.Command(s.Wait(), "sh", "-ec", "ip link set guest up; ip address add "+guest.IPv4.String()+" dev guest").Run())
	}
	s.ip(s.Nodes[2], "link", "delete", "eth0")

	group := probed(harness.Group("web", web4.String()))
	group.Interface = "vmbr0"
	group.Addresses[0].Interface = "vmbr0"
	group.Nodes = []string{hosts[0].Name, hosts[1].Name}
	group.Priorities = map[string]int{hosts[0].Name: 110}
	group.Damping = new(time.Duration(0)) // The preferred host fails several times.
	s.apply(group)
	w := s.watch(web4)
	w.awaitHeld("web", hosts[0], web4)
	w.observe(3 * time.Second) // The hosts exchange hellos, and the standby registers its claim.
	return hypervisors{w, hosts[0], hosts[1]}
}

func guestName(i int) string { return fmt.Sprintf("guest%d", i+1) }

// cut breaks the uplink of the preferred host, and repairs it after the failover.
func (h hypervisors) cut(fault func() error, limit time.Duration, reason string) {
	for i, n := range []*harness.Node{h.first, h.second} {
		// The guest becomes the neighbour that its host has talked to most recently.
		guest := h.Lab.Host(guestName(i)).IPv4.Addr().String()
		h.ip(n, "neighbour", "flush", "to", guest)
		h.Must(n.Host.Command(h.Wait(), "ping", "-c1", guest).Run())
	}
	at := time.Now()
	h.Must(fault())
	h.awaitHeld("web", h.second, web4)
	h.checkDowntime(web4, at, limit)
	h.awaitIsolated(h.first, reason)

	at = time.Now()
	h.Must(h.first.Host.Repair())
	h.awaitHeld("web", h.first, web4)
	h.checkDowntime(web4, at, plannedLimit)
	h.observe(2 * time.Second) // The standby claims the group again.
}

func (h hypervisors) awaitIsolated(n *harness.Node, reason string) {
	h.Await("status says that "+n.Name+" is cut off", func(context.Context) error {
		all := h.status(h.Nodes[2]).Conditions
		if !all.Has(condition.SegmentIsolated, n.Name) || !strings.Contains(all.String(), reason) {
			return fmt.Errorf("conditions = %q, want %q", all, reason)
		}
		return nil
	})
}

// silentCutLimit bounds the downtime when a port keeps its carrier and the holder keeps its lease.
const silentCutLimit = 1500 * time.Millisecond

// A bridge keeps its carrier for as long as it has a guest, and that guest keeps replying. Neither helps the clients.
func TestBridgeLosesItsUplink(t *testing.T) {
	t.Parallel()
	h := formHypervisors(t, `ip link add vmbr0 type bridge; ip link set eth0 master vmbr0
		ip link add guest type veth peer name tap0; ip link set tap0 master vmbr0 up`)
	h.step("the uplink is pulled")
	h.cut(h.first.Host.CutCarrier, failoverLimit, "eth0 has no carrier")
	h.step("the uplink is cut silently")
	h.cut(h.first.Host.Cut, silentCutLimit, "on vmbr0")

	h.step("the switch loses power")
	h.Must(h.second.Host.CutCarrier())
	h.awaitIsolated(h.second, "eth0 has no carrier")
	h.Must(h.first.Host.CutCarrier())
	h.awaitIsolated(h.first, "eth0 has no carrier")
	for range 10 {
		if !h.hasAddress(h.first, web4) {
			t.Fatal("the holder has taken the address from its guest, although no host could serve anyone else")
		}
		h.observe(200 * time.Millisecond)
	}

	h.step("the port of the standby returns, and then that of the preferred host, which does not forward yet")
	h.Must(h.second.Host.Repair())
	h.awaitHeld("web", h.second, web4)
	at := time.Now()
	h.Must(h.first.Host.CutInbound())
	h.Must(h.first.Host.CutOutbound())
	h.Must(h.Lab.Switch.Do(func() error { return exec.Command("ip", "link", "set", h.first.Host.Port.String(), "up").Run() }))
	h.Must(h.AwaitGroup(h.Wait(), "web", "waits for frames", func(g api.GroupStatus) bool {
		return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return c.Node == h.first.Name && c.Damped != "" })
	}))
	h.observe(2 * time.Second)
	h.checkUninterrupted(web4, at)
}

// A macvlan loses its carrier with its parent, but its siblings reply whatever happens to the cable.
func TestMacvlanLosesItsUplink(t *testing.T) {
	t.Parallel()
	h := formHypervisors(t, `ip link add vmbr0 link eth0 type macvlan mode bridge
		ip link add guest link eth0 type macvlan mode bridge`)
	h.cut(h.first.Host.Cut, silentCutLimit, "on vmbr0")
}
