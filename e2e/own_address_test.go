package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// networkLimit bounds the time from the return of the hosts' network until the VIP is served.
const networkLimit = 10 * time.Second

// loseAddresses removes the host's own addresses, as if it had started before its network.
func (s *scenario) loseAddresses(n *harness.Node) {
	s.Helper()
	for _, own := range []netip.Prefix{n.Host.IPv4, n.Host.IPv6} {
		s.ip(n, "addr", "del", own.String(), "dev", "eth0")
	}
}

// address adds an address with this number in the lab's network to a host.
func (s *scenario) address(n *harness.Node, number int) netip.Addr {
	s.Helper()
	ip := netip.AddrFrom4([4]byte{10, 9, 0, byte(number)})
	s.ip(n, "addr", "add", ip.String()+"/24", "dev", "eth0")
	return ip
}

// byRoute makes a node use the address of the default route from its next start on.
func (s *scenario) byRoute(n *harness.Node) {
	s.Helper()
	text, err := os.ReadFile(n.NodeFile)
	s.Must(err)
	s.Must(os.WriteFile(n.NodeFile, regexp.MustCompile(`(?m)^listen:.*$`).ReplaceAll(text, nil), 0o644))
}

func (s *scenario) route(n *harness.Node) {
	s.Helper()
	s.ip(n, "route", "replace", "default", "via", s.Lab.Client.IPv4.Addr().String())
}

// says waits until a node's status shows that it is waiting for something with this text, or for nothing if the text is
// empty.
func (s *scenario) awaitStartupBlocked(n *harness.Node, text string) {
	s.Helper()
	s.Await(fmt.Sprintf("%s waits for %q", n, text), func(ctx context.Context) error {
		status, err := n.Status(ctx)
		if err == nil && harness.HasCondition(status, condition.StartupBlocked, text) != (text != "") {
			err = fmt.Errorf("it waits for %v", status.Conditions)
		}
		return err
	})
}

// After a power failure, the switch or the DHCP server may start later than the hosts. The daemons wait, report that,
// and continue when the network is available.
func TestNetworkComesLater(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	for _, n := range s.Nodes {
		s.Must(n.Kill())
	}
	for _, n := range s.Nodes {
		s.loseAddresses(n)
		s.Must(n.Host.Cut())
	}
	for _, n := range s.Nodes {
		s.Must(n.Start(s.Wait()))
		s.awaitStartupBlocked(n, n.Host.IPv4.Addr().String())
	}
	at := time.Now()
	for i, n := range s.Nodes {
		s.Must(n.Host.Repair())
		s.address(n, i+1)
	}
	s.watch(web4) // returns when it answers
	if took := time.Since(at); took > networkLimit {
		t.Errorf("web answers %v after the network is there", took)
	} else {
		t.Logf("web answers %v after the network is there", took)
	}
	s.awaitHealthy()
	for _, n := range s.Nodes {
		s.awaitStartupBlocked(n, "")
	}
}

// DHCP may assign another address to a running host. The node continues with that address.
func TestOwnAddressChanges(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.follower()
	s.byRoute(n)
	s.route(n)
	s.Must(n.Terminate(s.Wait()))
	s.Must(n.Restart(s.Wait()))
	s.move("web", n)

	t.Log("the address goes, and comes back")
	was := n.Host.IPv4.Addr()
	s.loseAddresses(n)
	s.awaitStartupBlocked(n, was.String())
	s.address(n, int(was.As4()[3]))
	s.ip(n, "addr", "add", n.Host.IPv6.String(), "dev", "eth0", "nodad")
	s.route(n)
	s.awaitStartupBlocked(n, "")
	s.awaitHealthy()

	t.Log("another one comes in its place")
	at := time.Now()
	s.loseAddresses(n)
	now := s.address(n, 77)
	s.route(n)
	s.Await("all know "+n.Name+" at its new address", func(ctx context.Context) error {
		for _, of := range s.Nodes {
			status, err := of.Status(ctx)
			if err != nil {
				return err
			}
			for _, seen := range status.Nodes {
				if seen.Name == n.Name && (seen.State != "alive" || !strings.HasPrefix(seen.Address, now.String()+":")) {
					return fmt.Errorf("%s knows it at %s, %s", of, seen.Address, seen.State)
				}
			}
		}
		return nil
	})
	t.Logf("known after %v", time.Since(at))
	s.move("web", n)
}

// byRoutes creates a cluster whose nodes use the address of the default route.
func byRoutes(t *testing.T) *scenario {
	t.Helper()
	s := formCluster(t, 3)
	for _, n := range s.Nodes {
		s.byRoute(n)
		s.route(n)
		s.Must(n.Terminate(s.Wait()))
	}
	for _, n := range s.Nodes {
		s.Must(n.Start(s.Wait()))
	}
	s.awaitHealthy()
	return s
}

// renumber gives new addresses to all hosts, starting with a number.
func (s *scenario) renumber(from int) {
	s.Helper()
	for _, n := range s.Nodes {
		s.ip(n, "addr", "flush", "dev", "eth0", "scope", "global")
	}
	for i, n := range s.Nodes {
		s.address(n, from+i)
		s.route(n)
	}
}

// A new DHCP server may change the addresses of all hosts at once. The members find each other in their common network.
func TestAllHostsRenumbered(t *testing.T) {
	t.Parallel()
	s := byRoutes(t)
	s.apply(web)
	at := time.Now()
	s.renumber(31)
	s.awaitHealthy()
	t.Logf("together again after %v", time.Since(at))
	s.watch(web4)

	t.Log("and once more, by a power failure")
	for _, n := range s.Nodes {
		s.Must(n.Kill())
	}
	at = time.Now()
	s.renumber(61)
	for _, n := range s.Nodes {
		s.Must(n.Start(s.Wait()))
	}
	s.awaitHealthy()
	t.Logf("together again after %v", time.Since(at))
	s.watch(web4)
}

// If broadcasts are blocked, status shows the remedy: joining with a token.
func TestLongRenumberedAcrossNetworks(t *testing.T) {
	s := byRoutes(t)
	for _, n := range s.Nodes {
		for _, command := range []string{"add table ip t", "add chain ip t out { type filter hook output priority 0; }", "add rule ip t out ip daddr 255.255.255.255 drop"} {
			if out, err := n.Host.Command(t.Context(), "nft", command).CombinedOutput(); err != nil {
				t.Fatalf("nft %s: %v: %s", command, err, out)
			}
		}
	}
	s.renumber(31)
	for _, n := range s.Nodes {
		s.Await(n.Name+" says what to do", func(ctx context.Context) error {
			status, err := n.Status(ctx)
			if err == nil && !harness.HasCondition(status, condition.NoQuorum, "vipctl token") {
				err = fmt.Errorf("it warns of %q", status.Conditions)
			}
			return err
		})
	}
	token, err := api.Call(s.Wait(), s.Nodes[0].Client, api.TokenRequest{})
	s.Must(err)
	for _, n := range s.Nodes[1:] {
		_, err := api.Call(s.Wait(), n.Client, api.JoinRequest{Token: token.Token})
		if err != nil && !strings.Contains(err.Error(), "continues by itself") { // until a majority is together, nobody is let in
			t.Error(err)
		}
	}
	s.awaitHealthy()
}
