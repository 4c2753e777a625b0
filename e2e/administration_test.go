package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// nft runs nft(8) on a node's host.
func (s *scenario) nft(n *harness.Node, rules string) string {
	s.Helper()
	cmd := n.Host.Command(s.Context(), "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.Fatalf("%s: nft %s: %v: %s", n, rules, err, out)
	}
	return string(out)
}

// awaitReachable waits until a node's host gets a response from an address, like any client.
func (s *scenario) awaitReachable(n *harness.Node, addr netip.Addr) {
	s.Helper()
	s.Await(fmt.Sprintf("%s reaches %s", n, addr), func(context.Context) error {
		return n.Host.Do(func() error {
			c, err := net.Dial("udp", netip.AddrPortFrom(addr, 9).String())
			if err != nil {
				return err
			}
			defer c.Close()
			c.SetDeadline(time.Now().Add(100 * time.Millisecond))
			if _, err = c.Write([]byte("x")); err == nil {
				_, err = c.Read(make([]byte, 1))
			}
			if errors.Is(err, unix.ECONNREFUSED) {
				return nil // The holder sent an ICMP port unreachable.
			}
			return err
		})
	})
}

// Routine administration on the hosts never interrupts the holder, and never lets another host serve the VIP.
func TestRoutineAdministration(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	n := s.Nodes[0]
	next := s.Nodes[1]
	third := s.Nodes[2]
	addToLoopback := func(n *harness.Node) {
		s.ip(n, "addr", "add", web4.String()+"/32", "dev", "lo")
		s.ip(n, "addr", "add", web6.String()+"/128", "dev", "lo")
	}
	s.ip(next, "addr", "add", web4.String()+"/24", "dev", "eth0")
	s.ip(next, "addr", "add", web6.String()+"/64", "dev", "eth0", "nodad")
	w := s.watch(web4, web6)
	w.step("apply a group whose addresses are already configured on %s", next)
	preferred := web
	preferred.Priorities = map[string]int{n.Name: 200}
	preferred.Preempt = false
	s.apply(preferred)
	w.awaitHeld("web", n, web4, web6)

	undisturbedBy := func(what string, do func()) {
		t.Helper()
		w.step("%s", what)
		at := time.Now()
		do()
		w.observe(50 * time.Millisecond)
		w.awaitHeld("web", s.holder("web"), web4, web6)
		w.checkUninterrupted(web4, at)
		w.checkUninterrupted(web6, at)
	}
	undisturbedBy("another program replaces the holder's addresses", func() {
		s.ip(n, "addr", "replace", web4.String()+"/24", "dev", "eth0")
		s.ip(n, "addr", "replace", web6.String()+"/64", "dev", "eth0")
	})
	undisturbedBy("another host adds a local route for the VIP", func() {
		s.ip(third, "route", "add", "local", web4.String(), "dev", "lo")
	})
	s.ip(third, "route", "delete", "local", web4.String(), "dev", "lo")
	undisturbedBy("all hosts get the addresses on loopback", func() {
		for _, n := range s.Nodes {
			addToLoopback(n)
		}
	})
	undisturbedBy("the holder gets the VIP with another prefix length", func() {
		s.ip(n, "addr", "add", web4.String()+"/32", "dev", "eth0")
	})
	for _, to := range []*harness.Node{next, third, n} {
		w.step("the group moves to %s", to)
		at := time.Now()
		s.move("web", to)
		w.awaitHeld("web", to, web4, web6)
		w.checkDowntime(web4, at, failoverLimit)
		w.settle()
	}
	for _, n := range s.Nodes {
		s.ip(n, "addr", "del", web4.String()+"/32", "dev", "lo")
		s.ip(n, "addr", "del", web6.String()+"/128", "dev", "lo")
	}
	s.ip(next, "addr", "del", web4.String()+"/24", "dev", "eth0")
	s.ip(next, "addr", "del", web6.String()+"/64", "dev", "eth0")
	undisturbedBy("firewalls are flushed everywhere", func() {
		for _, n := range s.Nodes {
			s.nft(n, "flush ruleset")
		}
	})
	undisturbedBy("a saved firewall is loaded", func() {
		saved, err := n.Host.Command(s.Context(), "nft", "list", "ruleset").CombinedOutput()
		s.Must(err)
		s.nft(n, "flush ruleset\n"+string(saved))
	})
	s.Await("the history has one fence event for each host", func(context.Context) error {
		removed := map[string]int{}
		for _, e := range s.history(third) {
			if e.Kind == state.EventFailing && e.Subject == "fence" {
				removed[e.Node]++
			}
		}
		if want := map[string]int{n.Name: 1, next.Name: 1, third.Name: 1}; !maps.Equal(removed, want) {
			return fmt.Errorf("events per host = %v", removed)
		}
		return nil
	})
	w.step("%s reaches the VIPs on any holder", third)
	for _, to := range []*harness.Node{next, n} {
		s.awaitReachable(third, web4)
		s.awaitReachable(third, web6)
		s.move("web", to)
		w.awaitHeld("web", to, web4, web6)
		s.awaitReachable(third, web4)
		s.awaitReachable(third, web6)
		w.settle()
	}

	w.step("the holder gets a firewall that blocks the cluster")
	s.nft(n, `flush ruleset
		table inet filter {
			chain input { type filter hook input priority 0; policy drop; iif lo accept; icmp type echo-request accept; meta l4proto icmpv6 accept; }
			chain output { type filter hook output priority 0; policy accept; meta l4proto { tcp, udp } drop; }
		}`)
	next = w.awaitTakeover("web", n, web4, web6)
	w.settle()
	s.nft(n, "delete table inet filter")
	s.awaitHealthy()
	w.awaitHeld("web", next, web4, web6)
}

// A daemon that is killed with its helper leaves its addresses behind, and a firewall reload then removes the fence. After the next boot, the
// host blocks these addresses, and the daemon removes them when it starts.
func TestStartRemovesUnfencedAddresses(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	w := s.watch(web4, web6)
	w.step("%s is killed, and its firewall is flushed while it is disconnected", n)
	s.Must(n.Host.Cut())
	s.Must(n.KillAll())
	next := w.awaitTakeover("web", n, web4, web6)
	s.nft(n, "flush ruleset")
	w.step("the host boots, and its network comes up before the daemon")
	s.Must(n.Guard(s.Wait()))
	s.Must(n.Host.Repair())
	w.observe(100 * time.Millisecond)
	w.awaitHeld("web", next, web4, web6)
	if !s.hasAddress(n, web4) {
		t.Fatal("the stale address expired before the daemon started")
	}
	w.step("the daemon starts")
	s.Must(n.Start(s.Wait()))
	s.Await("the stale addresses are gone", func(context.Context) error {
		if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
			return errors.New("the addresses are still configured")
		}
		return nil
	})
	s.awaitHealthy()
	w.awaitHeld("web", next, web4, web6)
}
