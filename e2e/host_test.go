package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// Other programs change a host's addresses. vipd restores its own and does not touch the others.
func TestAddressesChangedByOthers(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	foreign := netip.MustParseAddr("10.9.0.77")
	w := s.watch(web4, web6)
	s.ip(n, "addr", "add", foreign.String()+"/24", "dev", "eth0")

	for _, prefix := range []string{web4.String() + "/24", web6.String() + "/64"} {
		w.step("another program removes %s from %s", prefix, n)
		at := time.Now()
		s.ip(n, "addr", "del", prefix, "dev", "eth0")
		w.awaitHeld("web", n, web4, web6)
		w.checkDowntime(web4, at, failoverLimit)
		w.checkDowntime(web6, at, failoverLimit)
	}

	w.step("%s is killed and restarted; it must remove only its own stale addresses", n)
	s.Must(n.Kill())
	next := w.awaitTakeover("web", n, web4, web6)
	if !s.hasAddress(n, web4) {
		t.Logf("the stale addresses have already expired")
	}
	s.Must(n.Start(s.Wait()))
	s.Await("the stale addresses are gone", func(context.Context) error {
		if out := s.ip(n, "-o", "addr"); strings.Contains(out, web4.String()) || strings.Contains(out, web6.String()) {
			return fmt.Errorf("%s has\n%s", n, out)
		}
		return nil
	})
	s.awaitHealthy()
	w.awaitHeld("web", next, web4, web6)

	w.step("the group moves back to %s and is deleted", n)
	s.move("web", n)
	w.awaitHeld("web", n, web4, web6)
	s.apply()
	w.awaitUnserved(web4, downAfter)
	w.awaitUnserved(web6, downAfter)
	if out := s.ip(n, "-o", "addr"); !strings.Contains(out, foreign.String()+"/24") ||
		!strings.Contains(out, n.Host.IPv4.String()) {
		t.Errorf("vipd removed addresses of %s that it does not own:\n%s", n, out)
	}
}

// The holder's own address is removed and added again, as by DHCP or `ifdown` and `ifup`. The host's own connections
// still use it, and it remains when the group moves, regardless of the sysctls.
func TestOwnAddressReturns(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	next := s.Except(n)[0]
	w := s.watch(web4, web6)
	own := n.Host.IPv4
	peer := next.Host.IPv4.Addr()
	w.step("the addresses of %s are flushed, and its own are restored", n)
	// The host's own address must return before the lease expires. Starting ip(8) can take too long for that on a busy machine.
	s.Must(n.Host.Do(func() error { return flushGlobalAddresses(n.Host.Interface) }))
	w.observe(20 * time.Millisecond) // Let vipd restore the VIPs first.
	s.Must(n.Host.Configure(n.Host.Port))
	checkSource := func(context.Context) error {
		if out := s.ip(n, "route", "get", peer.String()); !strings.Contains(out, " src "+own.Addr().String()+" ") {
			return fmt.Errorf("route = %s\n%s", out, s.ip(n, "addr", "show", "dev", "eth0"))
		}
		return nil
	}
	s.Await("outgoing connections use the host's own address", checkSource)
	w.awaitHeld("web", n, web4, web6)

	w.step("web moves to %s", next)
	for _, conf := range []string{"all", "eth0"} {
		out, err := n.Host.Command(s.Context(), "sysctl", "-qw",
			"net.ipv4.conf."+conf+".promote_secondaries=0").CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	s.move("web", next)
	w.awaitHeld("web", next, web4, web6)
	s.Must(checkSource(s.Wait()))
}

// flushGlobalAddresses removes the addresses with global scope from the named interface.
func flushGlobalAddresses(name string) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	addresses, err := netlink.AddrList(link, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		if address.Scope != unix.RT_SCOPE_UNIVERSE {
			continue
		}
		// The kernel may have removed a secondary address together with its primary.
		if err := netlink.AddrDel(link, &address); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return err
		}
	}
	return nil
}

// A machine outside the cluster also uses a VIP. The holder defends the address within the rate limit, so neighbours find
// the holder again, and every node's status reports the conflict.
func TestAddressConflict(t *testing.T) {
	s := formCluster(t, 3)
	s.apply(web)
	n, other := s.holder("web"), s.Lab.Client
	neighbour := s.Except(n)[0]
	mac := func() string {
		fields := strings.Fields(s.ip(neighbour, "neigh", "show", web4.String(), "dev", "eth0"))
		if i := slices.Index(fields, "lladdr"); i >= 0 {
			return fields[i+1]
		}
		return ""
	}
	_ = neighbour.Host.Command(s.Wait(), "ping", "-c", "1", "-W", "1", web4.String()).Run()
	out, err := other.Command(s.Wait(), "ip", "addr", "add", web4.String()+"/24", "dev", "eth0").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	// An ARP request also updates the neighbours that already know the address.
	_ = other.Command(s.Wait(), "ping", "-c", "1", "-W", "1", "-I", web4.String(), "10.9.0.200").Run()
	for _, by := range s.Nodes {
		s.Await(by.Name+" reports the conflict", func(context.Context) error {
			want := fmt.Sprintf("which %s holds: %s also claims %s on eth0", n, other.MAC, web4)
			if status := s.status(by); !harness.HasCondition(status, condition.AddressConflict, want) {
				return fmt.Errorf("no %q in %v", want, status.Conditions)
			}
			return nil
		})
	}
	s.Await(neighbour.Name+" resolves the VIP to the holder again", func(context.Context) error {
		if found := mac(); found != n.Host.MAC.String() {
			return fmt.Errorf("%s resolves to %s, but %s has %s", web4, found, n, n.Host.MAC)
		}
		return nil
	})
}

// Another program has already added a VIP to a host. The host can still hold the group, and reports the address. When the
// group moves away, vipd leaves the address in place but blocks it.
func TestAddressIsForeign(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	n := s.Nodes[0]
	foreign := web4.String() + "/24"
	s.ip(n, "addr", "add", foreign, "dev", "eth0")
	t.Logf("%s is already configured on %s, the preferred node of web", foreign, n)
	preferred := web
	preferred.Priorities = map[string]int{n.Name: 200}
	s.apply(preferred)
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	s.Await("the status reports the foreign address", func(context.Context) error {
		warnings := s.status(s.leader()).Conditions
		if c, _ := warnings.Find(condition.ForeignAddress, n.Name); !strings.Contains(c.Detail, web4.String()+" on eth0") {
			return fmt.Errorf("the warnings are %q", warnings)
		}
		return nil
	})
	s.drain(n, true)
	w.awaitTakeover("web", n, web4, web6)
	if out := s.ip(n, "-o", "addr", "show", "dev", "eth0"); !strings.Contains(out, foreign) {
		t.Errorf("the foreign address is gone from %s: %s", n, out)
	}
	w.step("%s must not leave, because that would unblock the foreign address", n)
	if err := api.Do(s.Wait(), n.Client, api.LeaveRequest{}); err == nil ||
		!strings.Contains(err.Error(), "ip address delete "+foreign) {
		t.Errorf("leave = %v, want an error with the remedy", err)
	}
	s.ip(n, "addr", "del", foreign, "dev", "eth0")
	s.Must(api.Do(s.Wait(), n.Client, api.LeaveRequest{}))
}
