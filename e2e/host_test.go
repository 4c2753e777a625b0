package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// Other programs change a host's addresses. vipd restores its own and does not touch the others.
func TestOtherHands(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	foreign := netip.MustParseAddr("10.9.0.77")
	w := s.watch(web4, web6)
	s.ip(n, "addr", "add", foreign.String()+"/24", "dev", "eth0")

	for _, prefix := range []string{web4.String() + "/24", web6.String() + "/64"} {
		w.step("somebody removes %s from %s", prefix, n)
		at := time.Now()
		s.ip(n, "addr", "del", prefix, "dev", "eth0")
		w.held("web", n, web4, web6)
		w.shorter(web4, at, failoverLimit)
		w.shorter(web6, at, failoverLimit)
	}

	w.step("%s is killed and starts again: its leftovers go, others stay", n)
	s.Must(n.Kill())
	next := w.taken("web", n, web4, web6)
	if !s.hasAddress(n, web4) {
		t.Logf("the kernel has removed the leftovers already")
	}
	s.Must(n.Start(s.Wait()))
	s.Await("the leftovers are gone", func(context.Context) error {
		if out := s.ip(n, "-o", "addr"); strings.Contains(out, web4.String()) || strings.Contains(out, web6.String()) {
			return fmt.Errorf("%s has\n%s", n, out)
		}
		return nil
	})
	s.awaitHealthy()
	w.held("web", next, web4, web6)

	w.step("the group goes back to %s and is taken away", n)
	s.move("web", n)
	w.held("web", n, web4, web6)
	s.apply()
	w.silent(web4, quietFor)
	w.silent(web6, quietFor)
	if out := s.ip(n, "-o", "addr"); !strings.Contains(out, foreign.String()+"/24") || !strings.Contains(out, n.Host.IPv4.String()) {
		t.Errorf("what was not vipd's is gone from %s:\n%s", n, out)
	}
}

// The holder's own address is removed and added again, as by DHCP or `ifdown` and `ifup`. The host's own connections
// still use it, and it remains when the group moves, regardless of the sysctls.
func TestOwnAddressReturns(t *testing.T) {
	t.Parallel()
	s := formLANCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	next := s.Except(n)[0]
	w := s.watch(web4, web6)
	own, own6, peer := n.Host.IPv4, n.Host.IPv6, next.Host.IPv4.Addr()
	w.step("the addresses of %s are flushed, and its own come back", n)
	s.ip(n, "addr", "flush", "dev", "eth0", "scope", "global")
	w.dwell(20 * time.Millisecond) // vipd is faster
	s.ip(n, "addr", "add", own.String(), "dev", "eth0")
	s.ip(n, "addr", "add", own6.String(), "dev", "eth0", "nodad")
	from := func(context.Context) error {
		if out := s.ip(n, "route", "get", peer.String()); !strings.Contains(out, " src "+own.Addr().String()+" ") {
			return fmt.Errorf("it says %s\n%s", out, s.ip(n, "addr", "show", "dev", "eth0"))
		}
		return nil
	}
	s.Await("connections of the host leave from its own address", from)
	w.held("web", n, web4, web6)

	w.step("web moves to %s", next)
	for _, conf := range []string{"all", "eth0"} {
		out, err := n.Host.Command(s.Context(), "sysctl", "-qw", "net.ipv4.conf."+conf+".promote_secondaries=0").CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	s.move("web", next)
	w.held("web", next, web4, web6)
	s.Must(from(s.Wait()))
}

// A machine outside the cluster also uses a VIP. The holder defends the address within the rate limit, so neighbours find
// the holder again, and every node's status reports the conflict.
func TestSomebodyElseClaimsTheAddress(t *testing.T) {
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
		s.Await(by.Name+" says who claims it", func(context.Context) error {
			want := fmt.Sprintf("which %s holds: %s also claims %s on eth0", n, other.MAC, web4)
			if status := s.status(by); !harness.HasCondition(status, condition.AddressConflict, want) {
				return fmt.Errorf("no %q in %v", want, status.Conditions)
			}
			return nil
		})
	}
	s.Await(neighbour.Name+" finds it at its holder again", func(context.Context) error {
		if found := mac(); found != n.Host.MAC.String() {
			return fmt.Errorf("it finds %s at %s, and %s has %s", web4, found, n, n.Host.MAC)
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
	t.Logf("somebody gave %s to %s already; web is to go there", foreign, n)
	preferred := web
	preferred.Priorities = map[string]int{n.Name: 200}
	s.apply(preferred)
	w := s.watch(web4, web6)
	w.held("web", n, web4, web6)
	s.Await("status says where the address is", func(context.Context) error {
		warnings := s.status(s.leader()).Conditions
		if c, _ := warnings.Find(condition.ForeignAddress, n.Name); !strings.Contains(c.Detail, web4.String()+" on eth0") {
			return fmt.Errorf("the warnings are %q", warnings)
		}
		return nil
	})
	s.drain(n, true)
	w.taken("web", n, web4, web6)
	if out := s.ip(n, "-o", "addr", "show", "dev", "eth0"); !strings.Contains(out, foreign) {
		t.Errorf("the foreign address is gone from %s: %s", n, out)
	}
	w.step("%s is to leave, and nothing would keep its host silent", n)
	if err := api.Do(s.Wait(), n.Client, api.LeaveRequest{}); err == nil || !strings.Contains(err.Error(), "ip address delete "+foreign) {
		t.Errorf("leave says %v", err)
	}
	s.ip(n, "addr", "del", foreign, "dev", "eth0")
	s.Must(api.Do(s.Wait(), n.Client, api.LeaveRequest{}))
}
