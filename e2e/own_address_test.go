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

// removeOwnAddresses removes the host's own addresses, as if it had started before its network.
func (s *scenario) removeOwnAddresses(n *harness.Node) {
	s.Helper()
	for _, own := range []netip.Prefix{n.Host.IPv4, n.Host.IPv6} {
		s.ip(n, "addr", "del", own.String(), "dev", "eth0")
	}
}

// addAddress adds the address with the given host number in the lab's subnet to a node's host.
func (s *scenario) addAddress(n *harness.Node, number int) netip.Addr {
	s.Helper()
	ip := netip.AddrFrom4([4]byte{10, 9, 0, byte(number)})
	s.ip(n, "addr", "add", ip.String()+"/24", "dev", "eth0")
	return ip
}

// useDefaultRouteAddress makes a node use the address of the default route from its next start on.
func (s *scenario) useDefaultRouteAddress(n *harness.Node) {
	s.Helper()
	text, err := os.ReadFile(n.NodeFile)
	s.Must(err)
	s.Must(os.WriteFile(n.NodeFile, regexp.MustCompile(`(?m)^listen:.*$`).ReplaceAll(text, nil), 0o644))
}

func (s *scenario) addDefaultRoute(n *harness.Node) {
	s.Helper()
	s.ip(n, "route", "replace", "default", "via", s.Lab.Client.IPv4.Addr().String())
}

// awaitStartupBlocked waits until a node reports that its startup is blocked for a reason that contains text. If text
// is empty, it waits until startup is not blocked.
func (s *scenario) awaitStartupBlocked(n *harness.Node, text string) {
	s.Helper()
	s.Await(fmt.Sprintf("%s waits for %q", n, text), func(ctx context.Context) error {
		status, err := n.Status(ctx)
		if err == nil && harness.HasCondition(status, condition.StartupBlocked, text) != (text != "") {
			err = fmt.Errorf("conditions = %v", status.Conditions)
		}
		return err
	})
}

// After a power failure, the switch or the DHCP server may start later than the hosts. The daemons wait, report that,
// and continue when the network is available.
func TestNetworkStartsLate(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	for _, n := range s.Nodes {
		s.Must(n.Kill())
	}
	for _, n := range s.Nodes {
		s.removeOwnAddresses(n)
		s.Must(n.Host.Cut())
	}
	for _, n := range s.Nodes {
		s.Must(n.Start(s.Wait()))
		s.awaitStartupBlocked(n, n.Host.IPv4.Addr().String())
	}
	at := time.Now()
	for i, n := range s.Nodes {
		s.Must(n.Host.Repair())
		s.addAddress(n, i+1)
	}
	s.watch(web4) // watch returns once the VIP is served.
	if took := time.Since(at); took > networkLimit {
		t.Errorf("web was served %v after the network came up", took)
	} else {
		t.Logf("web was served %v after the network came up", took)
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
	s.useDefaultRouteAddress(n)
	s.addDefaultRoute(n)
	s.Must(n.Terminate(s.Wait()))
	s.Must(n.Restart(s.Wait()))
	s.move("web", n)

	t.Log("the address is removed and restored")
	previous := n.Host.IPv4.Addr()
	s.removeOwnAddresses(n)
	s.awaitStartupBlocked(n, previous.String())
	s.addAddress(n, int(previous.As4()[3]))
	s.ip(n, "addr", "add", n.Host.IPv6.String(), "dev", "eth0", "nodad")
	s.addDefaultRoute(n)
	s.awaitStartupBlocked(n, "")
	s.awaitHealthy()

	t.Log("the address is replaced")
	at := time.Now()
	s.removeOwnAddresses(n)
	current := s.addAddress(n, 77)
	s.addDefaultRoute(n)
	s.Await("all nodes know the new address of "+n.Name, func(ctx context.Context) error {
		for _, observer := range s.Nodes {
			status, err := observer.Status(ctx)
			if err != nil {
				return err
			}
			for _, seen := range status.Nodes {
				if seen.Name == n.Name && (seen.State != "alive" || !strings.HasPrefix(seen.Address, current.String()+":")) {
					return fmt.Errorf("%s reports address %s and state %s", observer, seen.Address, seen.State)
				}
			}
		}
		return nil
	})
	t.Logf("the new address was known after %v", time.Since(at))
	s.move("web", n)
}

// formDHCPCluster creates a cluster whose nodes use the address of the default route.
func formDHCPCluster(t *testing.T) *scenario {
	t.Helper()
	s := formCluster(t, 3)
	for _, n := range s.Nodes {
		s.useDefaultRouteAddress(n)
		s.addDefaultRoute(n)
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
		s.addAddress(n, from+i)
		s.addDefaultRoute(n)
	}
}

// A new DHCP server may change the addresses of all hosts at once. The members find each other in their common network.
func TestLongAllHostsRenumbered(t *testing.T) {
	t.Parallel()
	s := formDHCPCluster(t)
	s.apply(web)
	at := time.Now()
	s.renumber(31)
	s.awaitHealthy()
	t.Logf("the cluster recovered after %v", time.Since(at))
	s.watch(web4)

	t.Log("the addresses change again during a power failure")
	for _, n := range s.Nodes {
		s.Must(n.Kill())
	}
	at = time.Now()
	s.renumber(61)
	for _, n := range s.Nodes {
		s.Must(n.Start(s.Wait()))
	}
	s.awaitHealthy()
	t.Logf("the cluster recovered after %v", time.Since(at))
	s.watch(web4)
}

// If broadcasts are blocked, status shows the remedy: joining with a token.
func TestLongRenumberedAcrossNetworks(t *testing.T) {
	s := formDHCPCluster(t)
	for _, n := range s.Nodes {
		for _, command := range []string{
			"add table ip t", "add chain ip t out { type filter hook output priority 0; }",
			"add rule ip t out ip daddr 255.255.255.255 drop",
		} {
			if out, err := n.Host.Command(t.Context(), "nft", command).CombinedOutput(); err != nil {
				t.Fatalf("nft %s: %v: %s", command, err, out)
			}
		}
	}
	s.renumber(31)
	for _, n := range s.Nodes {
		s.Await(n.Name+" shows the remedy", func(ctx context.Context) error {
			status, err := n.Status(ctx)
			if err == nil && !harness.HasCondition(status, condition.NoQuorum, "vipctl token") {
				err = fmt.Errorf("conditions = %q", status.Conditions)
			}
			return err
		})
	}
	token, err := api.Call(s.Wait(), s.Nodes[0].Client, api.TokenRequest{})
	s.Must(err)
	for _, n := range s.Nodes[1:] {
		_, err := api.Call(s.Wait(), n.Client, api.JoinRequest{Token: token.Token})
		if err != nil && !strings.Contains(err.Error(), "continues by itself") {
			// Joins cannot complete until there is a quorum, so that error is expected.
			t.Error(err)
		}
	}
	s.awaitHealthy()
}
