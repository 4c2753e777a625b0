package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// serveName serves a node's name on port 8080 of its host, once for each byte that it receives.
func (s *scenario) serveName(n *harness.Node) {
	s.Helper()
	var listener net.Listener
	s.Must(n.Host.Do(func() (err error) {
		listener, err = net.Listen("tcp", ":8080")
		return err
	}))
	s.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for _, err := conn.Read(make([]byte, 1)); err == nil; _, err = conn.Read(make([]byte, 1)) {
					io.WriteString(conn, n.Name)
				}
			}()
		}
	}()
}

func dialFrom(from *lab.Host, to netip.AddrPort, timeout time.Duration) (conn net.Conn, err error) {
	err = from.Do(func() error {
		conn, err = net.DialTimeout("tcp", to.String(), timeout)
		return err
	})
	return conn, err
}

// requestName returns the name of the node at the other end of a connection.
func requestName(conn net.Conn, timeout time.Duration) (string, error) {
	name := make([]byte, 64)
	conn.SetDeadline(time.Now().Add(timeout))
	if _, err := conn.Write([]byte("?")); err != nil {
		return "", err
	}
	n, err := conn.Read(name)
	return string(name[:n]), err
}

// A client that has missed the failover is not served by the old holder's port forwarding.
func TestPortForwardingEndsWithTheLease(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	client := s.Lab.Client
	for _, n := range s.Nodes {
		s.serveName(n)
		s.nft(n, fmt.Sprintf(`table inet site { chain forwarding { type nat hook prerouting priority dstnat
			ip daddr %s tcp dport 80 dnat ip to %s:8080; ip6 daddr %s tcp dport 80 dnat ip6 to [%s]:8080; }; }`,
			web4, n.Host.IPv4.Addr(), web6, n.Host.IPv6.Addr()))
	}
	for _, f := range []fault{
		{"partition",
			func(s *scenario, n *harness.Node) {
				s.Must(s.Lab.Partition(harness.HostsOf(n), harness.HostsOf(s.Except(n)...)))
			},
			func(s *scenario, _ *harness.Node) { s.Must(s.Lab.Heal()) }},
		{"clean stop",
			func(s *scenario, n *harness.Node) { s.Must(n.Terminate(s.Wait())) },
			func(s *scenario, n *harness.Node) { s.Must(n.Restart(s.Wait())) }},
	} {
		s.step(f.name, func(s *scenario) {
			old := s.holder("web")
			established := map[netip.Addr]net.Conn{}
			for _, ip := range []netip.Addr{web4, web6} {
				s.Must(client.Command(s.Context(), "ip", "neighbour", "replace", ip.String(), "dev", "eth0",
					"lladdr", old.Host.MAC.String()).Run())
				conn, err := dialFrom(client, netip.AddrPortFrom(ip, 80), waitTimeout)
				s.Must(err)
				defer conn.Close()
				_, err = requestName(conn, waitTimeout)
				s.Must(err)
				established[ip] = conn
			}

			f.fail(s, old)
			s.Await("another node has the addresses", func(context.Context) error {
				for _, n := range s.Except(old) {
					if s.hasAddress(n, web4) && s.hasAddress(n, web6) {
						return nil
					}
				}
				return errors.New("none has")
			})
			for ip, conn := range established {
				if name, err := requestName(conn, downAfter); err == nil {
					s.Errorf("%s still serves an established connection to %s", name, ip)
				}
				if conn, err := dialFrom(client, netip.AddrPortFrom(ip, 80), downAfter); err == nil {
					conn.Close()
					s.Errorf("%s still accepts connections to %s", old, ip)
				}
			}
			f.undo(s, old)
			s.awaitHealthy()
		})
	}
}

// daemonFailures leave the host running without a working daemon.
var daemonFailures = []fault{faultNamed("kill -9"), faultNamed("suspended")}

// A firewall reload costs a healthy holder nothing, and does not let a failed one keep its addresses.
//
// The second part assumes, as cluster/core/exceptions.md does, that the helper process gets a CPU within an eighth of a lease. The
// Makefile therefore lists this test in RUN_ALONE.
func TestFlushedFirewall(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	s.step("healthy holder", func(s *scenario) {
		holder := s.holder("web")
		s.watch(web4, web6)
		for range 5 {
			s.nft(holder, "flush ruleset")
			s.Await("the fence holds the addresses again", func(ctx context.Context) error {
				return holder.Host.Command(ctx, "nft", "get element inet vipd held4 {", web4.String(), "}").Run()
			})
			counters := s.nft(holder, "list counters")
			// Each new fence counts from zero, and the probe's requests arrive every millisecond.
			for _, name := range []string{"arp_out", "ipv4_in", "ipv4_out", "ipv6_in", "ipv6_out"} {
				if !strings.Contains(strings.Join(strings.Fields(counters), " "), "counter "+name+" { packets 0 ") {
					s.Fatalf("the new fence has dropped packets:\n%s", counters)
				}
			}
		}
	})
	for _, f := range daemonFailures {
		s.step(f.name, func(s *scenario) {
			old := s.holder("web")
			w := s.watch(web4, web6)
			f.fail(s, old)
			s.nft(old, "flush ruleset")
			w.awaitTakeover("web", old, web4, web6)
			if s.hasAddress(old, web4) || s.hasAddress(old, web6) {
				s.Errorf("%s still has an address", old)
			}
			f.undo(s, old)
			s.awaitHealthy()
		})
	}
}

// The prepare and release scripts of a node that loses its lease are dead before its successor prepares.
func TestScriptsEndWithTheLease(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\nscript_user: root\n"}))
	s.awaitHealthy()
	// Each script signs a log that all nodes share. A slow one has a child that ignores SIGTERM and keeps signing.
	script(t, dir, "hook", `cd `+dir+`
echo $VIPD_NODE >>log
if rm "slow-$VIPD_NODE-$VIPD_HOOK"; then
	(trap '' TERM; while sleep 0.01; do echo "$VIPD_NODE still" >>log; done)
fi`)
	g := web
	g.Prepare = &state.Hook{Path: dir + "/hook", Timeout: time.Hour}
	g.Release = g.Prepare
	// The fallback of another group must not keep the scripts alive.
	other := harness.Group("other", "10.9.0.51")
	other.OnQuorumLoss = state.QuorumLossVRRP
	other.VRRP = &state.VRRP{RouterID: 7, Version: 3, AdvertInt: time.Second}
	s.apply(g, other)
	for _, tt := range []struct {
		hook  string
		fault fault
	}{
		{"prepare", faultNamed("suspended")},
		{"prepare", faultNamed("upstream failure")},
		{"release", faultNamed("upstream failure")},
		{"release", faultNamed("kill -9")},
		{"release", faultNamed("cable pulled")},
	} {
		s.step(tt.fault.name+" during "+tt.hook, func(s *scenario) {
			victim := s.holder("web")
			next := s.Except(victim)[0]
			if tt.hook == "prepare" {
				victim = next
			}
			slow := filepath.Join(dir, "slow-"+victim.Name+"-"+tt.hook)
			s.Must(os.WriteFile(slow, nil, 0o644))
			s.awaitEligible("web", next)
			moving, stopWaiting := context.WithCancel(s.Context())
			defer stopWaiting()
			go api.Call(moving, next.Client, api.MoveRequest{Group: "web", Node: next.Name})
			s.Await("the slow script runs", func(context.Context) error {
				if _, err := os.Stat(slow); err == nil {
					return errors.New("it has not started")
				}
				return nil
			})

			tt.fault.fail(s, victim)
			s.Must(s.AwaitGroup(s.Wait(), "web", "is served by another node", func(g api.GroupStatus) bool {
				return g.Holder != "" && g.Holder != victim.Name && g.Settled()
			}))
			tt.fault.undo(s, victim)
			s.awaitHealthy()
			log, err := os.ReadFile(filepath.Join(dir, "log"))
			s.Must(err)
			lines := strings.Split(string(log), "\n")
			for i, line := range lines {
				if node, isLate := strings.CutSuffix(line, " still"); isLate && !strings.HasPrefix(lines[i-1], node) {
					s.Fatalf("a script was still running on %s after one had started on %s", node, lines[i-1])
				}
			}
		})
	}
}
