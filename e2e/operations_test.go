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

	"vipd/cluster/state"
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

// reaches waits until a node's host can ping an address, like any client.
func (s *scenario) reaches(n *harness.Node, addr netip.Addr) {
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
				return nil // nothing listens there, and the holder says so
			}
			return err
		})
	})
}

// Routine administration on the hosts never interrupts the holder, and never lets another host serve the VIP.
func TestEverydayActions(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	n, next, third := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	copies := func(n *harness.Node) {
		s.ip(n, "addr", "add", web4.String()+"/32", "dev", "lo")
		s.ip(n, "addr", "add", web6.String()+"/128", "dev", "lo")
	}
	s.ip(next, "addr", "add", web4.String()+"/24", "dev", "eth0")
	s.ip(next, "addr", "add", web6.String()+"/64", "dev", "eth0", "nodad")
	w := s.watch(web4, web6)
	w.step("%s has had the addresses all along, and now the cluster gets them", next)
	preferred := web
	preferred.Priorities = map[string]int{n.Name: 200}
	preferred.Preempt = false
	s.apply(preferred)
	w.held("web", n, web4, web6)

	undisturbedBy := func(what string, do func()) {
		t.Helper()
		w.step("%s", what)
		at := time.Now()
		do()
		w.dwell(50 * time.Millisecond)
		w.held("web", s.holder("web"), web4, web6)
		w.shorter(web4, at, undisturbedLimit)
		w.shorter(web6, at, undisturbedLimit)
	}
	undisturbedBy("somebody replaces the holder's addresses", func() {
		s.ip(n, "addr", "replace", web4.String()+"/24", "dev", "eth0")
		s.ip(n, "addr", "replace", web6.String()+"/64", "dev", "eth0")
	})
	undisturbedBy("another host gets one by a route", func() {
		s.ip(third, "route", "add", "local", web4.String(), "dev", "lo")
	})
	s.ip(third, "route", "delete", "local", web4.String(), "dev", "lo")
	undisturbedBy("all hosts get the addresses on loopback", func() {
		for _, n := range s.Nodes {
			copies(n)
		}
	})
	undisturbedBy("the holder gets them with another prefix length", func() {
		s.ip(n, "addr", "add", web4.String()+"/32", "dev", "eth0")
	})
	for _, to := range []*harness.Node{next, third, n} {
		w.step("the group moves to %s", to)
		at := time.Now()
		s.move("web", to)
		w.held("web", to, web4, web6)
		w.shorter(web4, at, failoverLimit)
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
	s.Await("the history has one entry for that on each host", func(context.Context) error {
		removed := map[string]int{}
		for _, e := range s.history(third) {
			if e.Kind == state.EventFailing && e.Subject == "fence" {
				removed[e.Node]++
			}
		}
		if want := map[string]int{n.Name: 1, next.Name: 1, third.Name: 1}; !maps.Equal(removed, want) {
			return fmt.Errorf("it has %v", removed)
		}
		return nil
	})
	w.step("%s is a client of the addresses, wherever they are", third)
	for _, to := range []*harness.Node{next, n} {
		s.reaches(third, web4)
		s.reaches(third, web6)
		s.move("web", to)
		w.held("web", to, web4, web6)
		s.reaches(third, web4)
		s.reaches(third, web6)
		w.settle()
	}

	w.step("the holder gets a firewall that blocks the cluster")
	s.nft(n, `flush ruleset
		table inet filter {
			chain input { type filter hook input priority 0; policy drop; iif lo accept; icmp type echo-request accept; meta l4proto icmpv6 accept; }
			chain output { type filter hook output priority 0; policy accept; meta l4proto { tcp, udp } drop; }
		}`)
	next = w.taken("web", n, web4, web6)
	w.settle()
	s.nft(n, "delete table inet filter")
	s.awaitHealthy()
	w.held("web", next, web4, web6)
}

// A killed daemon leaves its addresses behind, and a firewall reload then removes the fence. After the next boot, the
// host blocks these addresses, and the daemon removes them when it starts.
func TestStartRemovesWhatNothingGuards(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	w := s.watch(web4, web6)
	w.step("%s is killed, and loses its firewall while nobody hears it", n)
	s.Must(n.Host.Cut())
	s.Must(n.Kill())
	next := w.taken("web", n, web4, web6)
	s.nft(n, "flush ruleset")
	w.step("the host boots, and has its network before its daemon runs")
	s.Must(n.Guard(s.Wait()))
	s.Must(n.Host.Repair())
	w.dwell(100 * time.Millisecond)
	w.held("web", next, web4, web6)
	if !s.hasAddress(n, web4) {
		t.Fatal("there is nothing left to remove")
	}
	w.step("the daemon starts")
	s.Must(n.Start(s.Wait()))
	s.Await("the leftovers are gone", func(context.Context) error {
		if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
			return errors.New("they are there")
		}
		return nil
	})
	s.awaitHealthy()
	w.held("web", next, web4, web6)
}
