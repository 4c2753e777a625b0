package e2e

import (
	"context"
	"errors"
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

// The holder's interface fails while its lease remains valid: netlink rejects changes, or the addresses disappear. The
// holder releases the remaining addresses and another node takes over, without split brain.
func TestInterfaceLost(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Backbone: true}))
	s.awaitHealthy()
	s.apply(web)
	for _, fault := range []struct {
		name, why  string
		fail, undo func(*scenario, *harness.Node)
	}{
		{"cable pulled", "no carrier",
			func(s *scenario, n *harness.Node) { s.Must(n.Host.CutCarrier()) }, repairCable},
		{"set down", "is down",
			func(s *scenario, n *harness.Node) { s.ip(n, "link", "set", "eth0", "down") },
			func(s *scenario, n *harness.Node) {
				s.ip(n, "link", "set", "eth0", "up")
				s.ip(n, "addr", "replace", n.Host.IPv6.String(), "dev", "eth0", "nodad")
			}},
		{"renamed", "no interface eth0",
			func(s *scenario, n *harness.Node) { s.ip(n, "link", "set", "eth0", "name", "lan0") },
			func(s *scenario, n *harness.Node) { s.ip(n, "link", "set", "lan0", "name", "eth0") }},
		{"renamed and flushed", "no interface eth0",
			func(s *scenario, n *harness.Node) {
				s.ip(n, "link", "set", "eth0", "name", "lan0")
				s.ip(n, "addr", "flush", "dev", "lan0")
			},
			func(s *scenario, n *harness.Node) {
				s.ip(n, "link", "set", "lan0", "name", "eth0")
				s.ip(n, "addr", "replace", n.Host.IPv4.String(), "dev", "eth0")
				s.ip(n, "addr", "replace", n.Host.IPv6.String(), "dev", "eth0", "nodad")
			}},
		{"added to a bridge", "is a port of br9",
			func(s *scenario, n *harness.Node) {
				s.ip(n, "link", "add", "br9", "type", "bridge")
				s.ip(n, "link", "set", "br9", "up")
				s.ip(n, "link", "set", "eth0", "master", "br9")
				s.ip(n, "addr", "del", n.Host.IPv4.String(), "dev", "eth0")
				s.ip(n, "addr", "add", n.Host.IPv4.String(), "dev", "br9")
			},
			func(s *scenario, n *harness.Node) {
				s.ip(n, "link", "del", "br9")
				s.ip(n, "addr", "add", n.Host.IPv4.String(), "dev", "eth0")
			}},
	} {
		s.step(fault.name, func(s *scenario) {
			n := s.holder("web")
			w := s.watch(web4, web6)
			w.awaitHeld("web", n, web4, web6)
			at := time.Now()
			w.step("the interface of %s: %s", n, fault.name)
			fault.fail(s, n)
			next := w.awaitTakeover("web", n, web4, web6)
			w.checkDowntime(web4, at, failoverLimit)
			w.checkDowntime(web6, at, failoverLimit)
			if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
				s.Errorf("%s still has addresses:\n%s", n, s.ip(n, "-o", "addr"))
			}
			s.Await("the status gives the reason", func(context.Context) error {
				if c := s.candidate("web", n); !strings.Contains(c.Why+c.Damped, fault.why) {
					return fmt.Errorf("why = %q, damped = %q", c.Why, c.Damped)
				}
				return nil
			})
			w.step("the interface is restored")
			fault.undo(s, n)
			s.move("web", n)
			w.awaitHeld("web", n, web4, web6)
			w.step("web moves to %s", next)
			s.move("web", next)
			w.awaitHeld("web", next, web4, web6)
		})
	}
}

// The holder's switch port on the service network stops forwarding but keeps its carrier, and the cluster has a separate
// network. The failover is faster than that of keepalived with its default interval.
func TestSwitchPortStopsForwarding(t *testing.T) {
	t.Parallel()
	s, w, n := watchProbedHolder(t)
	w.stopForwarding(n)
	warned := func(want bool) func(context.Context) error {
		return func(ctx context.Context) error {
			status, err := api.Call(ctx, s.Nodes[0].Client, api.StatusRequest{})
			if err != nil {
				return err
			}
			text := status.Conditions.String()
			if status.Conditions.Has(condition.SegmentIsolated, n.Name) != want {
				return fmt.Errorf("conditions = %q", text)
			}
			return nil
		}
	}
	s.Await("the status reports the isolated node", warned(true))
	repairCable(s, n)
	s.Await("the warning clears", warned(false))
	s.move("web", n)
	w.awaitHeld("web", n, web4, web6)
}

// Hosts that share a hypervisor stall together now and then. One such stall is no overload, and must not slow the next failover.
// Nor must the client's IPv6 addresses that never reply, which the holder's kernel is probing by then.
func TestLongSwitchPortFailsAfterAStall(t *testing.T) {
	s, w, n := watchProbedHolder(t)
	w.step("all daemons stall for longer than the interval of their hellos")
	for _, each := range s.Nodes {
		s.Must(each.Stop())
	}
	w.observe(370 * time.Millisecond)
	for _, each := range s.Nodes {
		s.Must(each.Cont())
	}
	w.observe(time.Second)
	w.stopForwarding(n)
}

// watchProbedHolder forms a cluster on a separate network, and watches the holder of a group that the other hosts probe.
func watchProbedHolder(t *testing.T) (*scenario, *watch, *harness.Node) {
	t.Helper()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Backbone: true}))
	s.awaitHealthy()
	s.apply(probed(web))
	holder := s.holder("web")
	w := s.watch(web4, web6)
	w.awaitHeld("web", holder, web4, web6)
	w.observe(4 * time.Second) // The other hosts probe the holder, and so become its most recent neighbours.
	return s, w, holder
}

// stopForwarding cuts the holder's switch port without a loss of carrier, and checks the failover.
func (w *watch) stopForwarding(holder *harness.Node) {
	w.Helper()
	at := time.Now()
	w.step("the switch port of %s stops forwarding", holder)
	w.Must(holder.Host.Cut())
	w.awaitTakeover("web", holder, web4, web6)
	w.checkDowntime(web4, at, silentCutLimit)
}

// The switch uses the spanning tree protocol, so a port does not forward for seconds after its cable was reconnected.
// The group returns to its preferred node when frames pass, not earlier.
func TestSwitchPortForwardingDelay(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Backbone: true}))
	s.awaitHealthy()
	onSwitch := func(args ...string) string {
		t.Helper()
		var out []byte
		s.Must(s.Lab.Switch.Do(func() (err error) {
			out, err = exec.CommandContext(s.Context(), "ip", args...).CombinedOutput()
			return err
		}))
		return string(out)
	}
	s.Await("all ports forward", func(context.Context) error {
		onSwitch("link", "set", "br0", "type", "bridge", "stp_state", "1", "forward_delay", "400")
		if out := onSwitch("-d", "-o", "link", "show", "master",
			"br0"); strings.Count(out, "state forwarding") != len(s.Nodes)+1 {
			return errors.New(out)
		}
		return nil
	})
	n := s.Nodes[1]
	preferred := web
	preferred.Priorities = map[string]int{n.Name: 200}
	s.apply(preferred)
	s.Must(s.AwaitHolder(s.Wait(), "web", n))
	w := s.watch(web4, web6)
	w.step("the cable of %s is unplugged", n)
	s.Must(n.Host.CutCarrier())
	next := w.awaitTakeover("web", n, web4, web6)

	at := time.Now()
	w.step("the cable is plugged in again")
	repairCable(s, n)
	s.Must(s.AwaitGroup(s.Wait(), "web", "stays and reports why", func(g api.GroupStatus) bool {
		return g.Holder == next.Name && slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool {
			return c.Node == n.Name && strings.Contains(c.Damped, "its interface eth0 has had its carrier for ")
		})
	}))
	s.Must(s.AwaitHolder(s.Wait(), "web", n))
	w.awaitHeld("web", n, web4, web6)
	w.checkDowntime(web4, at, failoverLimit)
	w.checkDowntime(web6, at, failoverLimit)
}

// NetworkManager turns IPv6 off and on when it reapplies a connection. That is no reason to move a group.
func TestIPv6Blinks(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	const blink = `sysctl -qw net.ipv6.conf.eth0.disable_ipv6=1; sleep .2; sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0`
	for range 12 { // No successor claims a new address during its first lease.
		s.Must(n.Host.Command(s.Wait(), "sh", "-ec", blink).Run())
		s.Await(n.Name+" has the IPv6 address again", func(context.Context) error {
			if holder := s.holder("web"); holder != n {
				t.Fatalf("the group has moved to %s", holder)
			}
			if !s.hasAddress(n, web6) {
				return errors.New("it is missing")
			}
			return nil
		})
	}
}

// IPv6 is disabled for a while, first on the holder and then on all nodes, as by a VPN client. A node that can have
// all addresses of a group is preferred. If there is none, half of the group is better than nothing.
func TestIPv6Disabled(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	setDisableIPv6 := func(n *harness.Node, value string) {
		t.Helper()
		out, err := n.Host.Command(s.Wait(), "sysctl", "-qw", "net.ipv6.conf.eth0.disable_ipv6="+value).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	n := s.holder("web")
	w := s.watch(web4, web6)
	w.step("IPv6 is disabled on %s", n)
	setDisableIPv6(n, "1")
	next := w.awaitTakeover("web", n, web4, web6)

	at := time.Now()
	w.step("IPv6 is disabled on all nodes")
	// The holder comes last, because the group would move to a node that the leader still believes to have IPv6.
	for _, node := range append(s.Except(next), next) {
		setDisableIPv6(node, "1")
		s.Await(fmt.Sprintf("the leader knows why %s lacks the IPv6 address", node), func(context.Context) error {
			if damped := s.candidate("web", node).Damped; !strings.Contains(damped, "IPv6 is off on its interface eth0") {
				return fmt.Errorf("the reason is %q", damped)
			}
			return nil
		})
	}
	w.awaitHeld("web", next, web4)
	w.step("IPv6 is enabled again")
	for _, n := range s.Nodes {
		setDisableIPv6(n, "0")
		s.ip(n, "addr", "replace", n.Host.IPv6.String(), "dev", "eth0", "nodad")
	}
	s.Await("the holder has both addresses again", func(context.Context) error {
		if holder := s.holder("web"); !s.hasAddress(holder, web6) {
			return fmt.Errorf("%s has\n%s", holder, s.ip(holder, "-o", "addr"))
		}
		return nil
	})
	w.awaitHeld("web", s.holder("web"), web4, web6)
	w.checkDowntime(web4, at, plannedLimit)
}

// candidate returns the leader's assessment of a node as a candidate for a group.
func (s *scenario) candidate(group string, n *harness.Node) (found api.Candidate) {
	s.Helper()
	s.Must(s.AwaitGroup(s.Wait(), group, "is known", func(g api.GroupStatus) bool {
		for _, c := range g.Nodes {
			if c.Node == n.Name {
				found = c
			}
		}
		return true
	}))
	return found
}
